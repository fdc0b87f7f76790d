package mesarch.driver.scheduler;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;

/** The calls that have no final response yet, in order. They stay queued across leaders. It does no I/O and is not thread-safe. */
final class CallQueue {
  private static final long MAX_BYTES = 64 << 20;
  private static final int OVERHEAD_BYTES = 256;
  /** Masters close a connection that has more than 100 pending requests. */
  private static final int MAX_BATCH_CALLS = 64;
  /** A larger call is sent alone, so that its rejection cannot affect other calls. */
  private static final int MAX_BATCH_BYTES = 256 << 10;

  private final Deque<Call> calls = new ArrayDeque<>();
  private long bytes;

  /** Returns false if the queue is full. */
  boolean add(Call call) {
    if (bytes >= MAX_BYTES) return false;
    calls.add(call);
    bytes += call.arguments.length + OVERHEAD_BYTES;
    return true;
  }

  boolean isEmpty() {
    return calls.isEmpty();
  }

  /** Returns the oldest calls, without removing them. TEARDOWN is sent alone, so that it cannot overtake a call that is retried. */
  List<Call> nextBatch() {
    List<Call> batch = new ArrayList<>();
    long size = 0;
    for (Call call : calls) {
      size += call.arguments.length;
      if (!batch.isEmpty() && (batch.size() == MAX_BATCH_CALLS || size > MAX_BATCH_BYTES || call.type == Call.Type.TEARDOWN)) break;
      batch.add(call);
    }
    return batch;
  }

  /** Removes the calls of a batch that are complete. Returns true if none has to be repeated. */
  boolean settle(List<Call> batch, List<Outcome> outcomes) {
    boolean isComplete = true;
    for (int i = 0; i < batch.size(); i++) {
      Call call = batch.get(i);
      Outcome outcome = outcomes.get(i);
      call.mayBeApplied |= outcome == Outcome.UNKNOWN;
      // Calls after a repeated one are repeated too, to preserve their order. An ACCEPT has used up its offers (10.8).
      boolean keepsOrder = isComplete || outcome == Outcome.REJECTED || call.type == Call.Type.ACCEPT || call.type == Call.Type.MESSAGE;
      // Messages are delivered at most once. Repeating any other call is harmless (10.3).
      boolean isDropped = call.type == Call.Type.MESSAGE && outcome == Outcome.UNKNOWN;
      if ((outcome.isFinal() && keepsOrder) || isDropped) {
        calls.removeFirstOccurrence(call);
        bytes -= call.arguments.length + OVERHEAD_BYTES;
      } else {
        isComplete = false;
      }
    }
    return isComplete;
  }
}
