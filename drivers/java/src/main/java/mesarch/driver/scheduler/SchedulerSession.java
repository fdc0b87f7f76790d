package mesarch.driver.scheduler;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import mesarch.driver.discovery.Leader;
import mesarch.driver.discovery.LeaderTracker;
import mesarch.driver.discovery.MasterSpec;
import mesarch.driver.http.Response;
import mesarch.driver.http.Security;
import mesarch.driver.identity.IdentityRenewal;
import mesarch.driver.runtime.Backoff;
import mesarch.driver.runtime.DriverCore;
import mesarch.driver.runtime.Log;
import mesarch.driver.runtime.Threads;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** Keeps a framework subscribed to whichever master leads. */
public final class SchedulerSession implements DriverCore.Session, LeaderTracker.Listener {
  private static final int SUBSCRIBED = 1;
  private static final int ERROR = 7;
  private static final int UPDATE_OPERATION_STATUS = 11;
  private static final int OPERATION_FINISHED = 2;
  private static final int MISSED_HEARTBEATS = 3;
  private static final long TEARDOWN_TIMEOUT_MS = 10_000;
  private static final long FLUSH_TIMEOUT_MS = 2_000;
  private static final long REPORT_AFTER_NANOS = TimeUnit.SECONDS.toNanos(2);

  private final Registration registration;
  private final Security security;
  private final SchedulerEvents events;
  private final Consumer<String> onFatal;
  private final LeaderTracker tracker;
  private final CallSender sender = new CallSender(this::onRejected);
  private final AtomicReference<byte[]> mark = new AtomicReference<>();
  private final IdentityRenewal renewal;
  private volatile Subscription subscription;
  private volatile boolean isSubscribed;
  private volatile boolean wasSubscribed;
  private volatile boolean isClosed;

  /** `onFatal` receives the reason why the session cannot continue. */
  public SchedulerSession(MasterSpec masters, Security security, Registration registration, SchedulerEvents events, Consumer<String> onFatal) {
    this.registration = registration;
    this.security = security;
    this.events = events;
    this.onFatal = onFatal;
    this.tracker = new LeaderTracker(masters, security, this);
    this.renewal = new IdentityRenewal(security, () -> subscription.leader.address);
  }

  @Override
  public void start() {
    tracker.start();
    sender.start();
    Threads.start("events", this::run);
  }

  /** Never blocks. */
  public void send(Call call) {
    events.answered(call.answeredOffers());
    if (!sender.enqueue(call)) fail("More than 64 MiB of calls are waiting for a master: " + tracker.describe());
  }

  /** Removes the framework and closes the session. Waits for a failover that is in progress. */
  public void teardown() {
    if (wasSubscribed && !(sender.enqueue(new Call(Call.Type.TEARDOWN, new Encoder())) && sender.flush(TEARDOWN_TIMEOUT_MS))) {
      Log.print("no master confirmed the teardown; the framework remains until its failover timeout");
    }
    close();
  }

  /** Sends the queued calls and closes the session, leaving the framework to its failover timeout. */
  @Override
  public void leave() {
    if (isSubscribed) sender.flush(FLUSH_TIMEOUT_MS);
    isClosed = true;
    if (isSubscribed) subscription.announceClose();
    close();
  }

  @Override
  public void close() {
    isClosed = true;
    tracker.close();
    sender.close();
    renewal.close();
    if (subscription != null) subscription.close();
  }

  @Override
  public void onLeader(Leader leader) {
    Subscription current = subscription;
    if (current != null && leader.isNewerThan(current.leader)) current.close();
  }

  @Override
  public void onRefused(String reason) {
    // Names and credentials that worked before may work again, for example once a file is renewed.
    if (!wasSubscribed) fail("Cannot connect to the masters: " + reason);
  }

  private void run() {
    Backoff backoff = new Backoff();
    Leader leader = null;
    long searchStart = System.nanoTime();
    String reported = "";
    while (true) {
      leader = tracker.await(leader, backoff.nextMs());
      if (isClosed) return;
      String failure = leader == null ? "no leader is known" : leader.address + ": " + subscribe(leader);
      if (isClosed) return;
      if (isSubscribed) {
        onDisconnected(failure);
        backoff.reset();
        searchStart = System.nanoTime();
        reported = "";
      } else if (System.nanoTime() - searchStart > REPORT_AFTER_NANOS) {
        String report = "cannot subscribe, retrying: " + failure + " (" + tracker.describe() + ")";
        if (!report.equals(reported)) Log.print(report);
        reported = report;
      }
    }
  }

  /** Returns when the subscription has failed or ended, with the reason. */
  private String subscribe(Leader leader) {
    try (Subscription attempt = new Subscription(leader, security, registration.frameworkId, mark)) {
      subscription = attempt;
      // A close or a new leader may have missed the assignment above.
      if (isClosed || tracker.await(null, 0).isNewerThan(leader)) return "superseded";
      Response response = attempt.open(registration.subscribe());
      while (response.status == 200) onEvent(attempt, response.nextRecord());
      String text = response.text();
      if (response.redirect() != null) tracker.learn(response.redirect());
      if (Outcome.of(response.status, text) == Outcome.REJECTED) fail(text);
      else if (response.status == 401) onRefused(text);
      return text;
    } catch (IOException | IllegalArgumentException e) {
      return Log.describe(e);
    }
  }

  private void onEvent(Subscription current, byte[] record) throws IOException {
    Fields event = Fields.of(record);
    if (event.number(1) == ERROR) {
      fail(event.message(8).string(1));
    } else if (event.number(1) == SUBSCRIBED) {
      Fields subscribed = event.message(2);
      current.events.setReadTimeout((int) (MISSED_HEARTBEATS * 1_000 * subscribed.real(2)));
      boolean isFirst = !wasSubscribed;
      wasSubscribed = true;
      isSubscribed = true;
      tracker.setSearching(false);
      sender.use(current);
      Log.print("framework " + registration.frameworkId + " subscribed to " + current.leader.address);
      if (isFirst) renewal.start();
      events.subscribed(subscribed);
    } else if (event.number(1) == UPDATE_OPERATION_STATUS) {
      onOperationStatus(event.message(11).message(1));
    } else {
      events.dispatch(event, record.length);
    }
  }

  /** A Scheduler has no callback for these, and an agent would repeat them forever. */
  private void onOperationStatus(Fields status) {
    if (status.number(2) != OPERATION_FINISHED) Log.print("operation " + status.id(1) + " did not finish: " + status.string(3));
    Call acknowledgement = Call.acknowledgeOperation(status);
    if (acknowledgement != null) send(acknowledgement);
  }

  private void onDisconnected(String reason) {
    isSubscribed = false;
    sender.use(null);
    tracker.setSearching(true);
    Log.print("disconnected from " + reason);
    events.disconnected();
  }

  private void onRejected(Call call, String reason) {
    Log.print("the master rejected " + call.type + ": " + reason);
    // Every later SUBSCRIBE would carry the rejected description.
    if (call.type == Call.Type.UPDATE_FRAMEWORK) fail(reason);
    if (call.type != Call.Type.ACCEPT) return;
    RejectedAccept rejected = new RejectedAccept(call, reason, System.currentTimeMillis() / 1_000.0);
    rejected.calls.forEach(this::send);
    rejected.statuses.forEach(events::update);
  }

  private void fail(String reason) {
    onFatal.accept(reason);
    close();
  }
}
