package mesarch.driver.scheduler;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import mesarch.driver.wire.Encoder;

/** Checks of the scheduler's package-private classes. Each returns true if it passes. */
public final class SchedulerChecks {
  public static boolean partialAccept() {
    return Outcome.of(409, "any text") == Outcome.UNKNOWN
        && Outcome.of(400, "Expecting 'accept' to be present") == Outcome.REJECTED;
  }

  public static boolean acceptEndsBatch() {
    for (Call later : Arrays.asList(new Call(Call.Type.RECONCILE, new Encoder()), kill("new"))) {
      CallQueue queue = new CallQueue();
      queue.add(launch("new"));
      queue.add(later);
      if (queue.nextBatch().contains(later)) return false;
    }
    return true;
  }

  public static boolean independentCallsPass() {
    CallQueue queue = new CallQueue();
    queue.add(launch("new"));
    queue.add(kill("new"));
    for (int i = 0; i < 100; i++) queue.add(new Call(Call.Type.DECLINE, new Encoder()));
    List<Call> independent = new ArrayList<>();
    for (int i = 0; i < 100; i++) independent.add(new Call(Call.Type.ACKNOWLEDGE, new Encoder()));
    independent.add(kill("old"));
    independent.forEach(queue::add);
    return appliedWhileRefusing(queue, Call.Type.ACCEPT).equals(independent);
  }

  public static boolean refusedKills() {
    CallQueue queue = new CallQueue();
    for (int i = 0; i < 100; i++) queue.add(kill("task" + i));
    Call decline = new Call(Call.Type.DECLINE, new Encoder());
    queue.add(decline);
    queue.add(new Call(Call.Type.TEARDOWN, new Encoder()));
    return appliedWhileRefusing(queue, Call.Type.KILL).equals(Collections.singletonList(decline));
  }

  public static boolean interruptedFlush() {
    CallSender sender = new CallSender((call, reason) -> {});
    sender.enqueue(kill("task"));
    long start = System.nanoTime();
    Thread.currentThread().interrupt();
    return !sender.flush(300) && Thread.interrupted() && System.nanoTime() - start > TimeUnit.MILLISECONDS.toNanos(250);
  }

  /** Sends ten batches to a master that responds to one type of call with 503. Returns the calls that it applied. */
  private static List<Call> appliedWhileRefusing(CallQueue queue, Call.Type refused) {
    List<Call> applied = new ArrayList<>();
    for (int i = 0; i < 10; i++) {
      List<Call> batch = queue.nextBatch();
      List<Outcome> outcomes = new ArrayList<>();
      for (Call call : batch) {
        outcomes.add(call.type == refused ? Outcome.RETRY : Outcome.APPLIED);
        if (call.type != refused) applied.add(call);
      }
      queue.settle(batch, outcomes);
    }
    return applied;
  }

  private static Call launch(String task) {
    Encoder launch = new Encoder().message(1, new Encoder().id(2, task));
    return new Call(Call.Type.ACCEPT, new Encoder().message(2, new Encoder().number(1, 1).message(2, launch)));
  }

  private static Call kill(String task) {
    return new Call(Call.Type.KILL, new Encoder().id(1, task));
  }
}
