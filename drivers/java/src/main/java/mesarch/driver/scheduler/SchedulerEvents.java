package mesarch.driver.scheduler;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import mesarch.driver.runtime.Callbacks;
import mesarch.driver.runtime.Threads;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;
import org.apache.mesos.Protos.ExecutorID;
import org.apache.mesos.Protos.FrameworkID;
import org.apache.mesos.Protos.MasterInfo;
import org.apache.mesos.Protos.Offer;
import org.apache.mesos.Protos.OfferID;
import org.apache.mesos.Protos.SlaveID;
import org.apache.mesos.Protos.TaskStatus;
import org.apache.mesos.Scheduler;
import org.apache.mesos.SchedulerDriver;

/** Translates events of the v1 scheduler API into callbacks of a Scheduler. */
public final class SchedulerEvents {
  private static final int OFFERS = 2;
  private static final int RESCIND = 3;
  private static final int UPDATE = 4;
  private static final int MESSAGE = 5;
  private static final int FAILURE = 6;
  /** Long enough to replace a leader that hangs. Apache Mesos takes this long only to notice a failed leader. */
  private static final long QUIET_OUTAGE_MS = 10_000;

  private final Scheduler scheduler;
  private final SchedulerDriver driver;
  private final Callbacks callbacks;
  private final Consumer<byte[]> afterUpdate;
  private final FailoverCallbacks mode;
  /** The ids of the offers that the scheduler has received, and that are neither answered nor rescinded. */
  private final Set<String> openOffers = ConcurrentHashMap.newKeySet();
  /** The MasterInfo.id of the last subscription, which differs for each leadership. Null before the first. */
  private String masterId;
  private long subscriptions;

  /** `afterUpdate` receives each encoded TaskStatus once its callback has returned. */
  public SchedulerEvents(Scheduler scheduler, SchedulerDriver driver, Callbacks callbacks, FailoverCallbacks mode, Consumer<byte[]> afterUpdate) {
    this.mode = mode;
    this.scheduler = scheduler;
    this.driver = driver;
    this.callbacks = callbacks;
    this.afterUpdate = afterUpdate;
  }

  synchronized void subscribed(Fields subscribed) {
    String id = subscribed.message(3).string(1);
    boolean isRegistration = mode == FailoverCallbacks.REREGISTERED ? masterId == null : !id.equals(masterId);
    masterId = id;
    subscriptions++;
    notifyAll();
    callbacks.post(0, () -> {
      MasterInfo master = MasterInfo.parseFrom(subscribed.bytesOrEmpty(3));
      if (isRegistration) scheduler.registered(driver, FrameworkID.parseFrom(subscribed.bytes(1)), master);
      else scheduler.reregistered(driver, master);
    });
  }

  /** The offers end with the subscription. A scheduler that gets no `disconnected` learns that from `offerRescinded`. */
  synchronized void disconnected() {
    if (mode != FailoverCallbacks.QUIET) {
      callbacks.post(0, () -> {
        openOffers.clear();
        scheduler.disconnected(driver);
      });
      return;
    }
    callbacks.post(0, this::rescindOpenOffers);
    long ended = subscriptions;
    Threads.start("outage", () -> reportLongOutage(ended));
  }

  /** Any thread may call it. It never blocks. */
  void answered(List<String> offerIds) {
    offerIds.forEach(openOffers::remove);
  }

  void update(byte[] status) {
    callbacks.post(status.length, () -> {
      scheduler.statusUpdate(driver, TaskStatus.parseFrom(status));
      afterUpdate.accept(status);
    });
  }

  void dispatch(Fields event, int bytes) {
    switch ((int) event.number(1)) {
      case OFFERS:
        callbacks.post(bytes, () -> offers(event.message(3)));
        break;
      case RESCIND:
        callbacks.post(bytes, () -> rescind(event.message(4).id(1)));
        break;
      case UPDATE:
        update(event.message(5).bytesOrEmpty(1));
        break;
      case MESSAGE:
        callbacks.post(bytes, () -> message(event.message(6)));
        break;
      case FAILURE:
        callbacks.post(bytes, () -> failure(event.message(7)));
        break;
      default:
        // Heartbeats and inverse offers have no callback.
    }
  }

  /** It posts while it holds the lock, so `disconnected` cannot follow the callback of the next subscription. */
  private synchronized void reportLongOutage(long ended) {
    if (!Threads.await(this, QUIET_OUTAGE_MS, () -> subscriptions != ended)) callbacks.post(0, () -> scheduler.disconnected(driver));
  }

  private void rescindOpenOffers() throws IOException {
    for (String id : openOffers) if (callbacks.isRunning()) rescind(id);
  }

  private void rescind(String offerId) throws IOException {
    openOffers.remove(offerId);
    scheduler.offerRescinded(driver, OfferID.parseFrom(new Encoder().string(1, offerId).toBytes()));
  }

  private void offers(Fields event) throws IOException {
    List<Offer> offers = new ArrayList<>();
    for (byte[] offer : event.repeated(1)) offers.add(Offer.parseFrom(offer));
    for (Offer offer : offers) openOffers.add(offer.getId().getValue());
    if (!offers.isEmpty()) scheduler.resourceOffers(driver, offers);
  }

  private void message(Fields event) throws IOException {
    scheduler.frameworkMessage(driver, ExecutorID.parseFrom(event.bytes(2)), SlaveID.parseFrom(event.bytes(1)), event.bytesOrEmpty(3));
  }

  private void failure(Fields event) throws IOException {
    if (!event.has(1)) return;
    SlaveID agent = SlaveID.parseFrom(event.bytes(1));
    if (event.has(2)) scheduler.executorLost(driver, ExecutorID.parseFrom(event.bytes(2)), agent, event.has(3) ? (int) event.number(3) : -1);
    else scheduler.slaveLost(driver, agent);
  }
}
