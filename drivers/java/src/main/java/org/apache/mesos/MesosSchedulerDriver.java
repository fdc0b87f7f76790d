package org.apache.mesos;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Collection;
import java.util.Collections;
import java.util.Objects;
import java.util.function.Supplier;
import mesarch.driver.discovery.MasterSpec;
import mesarch.driver.http.Security;
import mesarch.driver.runtime.DriverCore;
import mesarch.driver.scheduler.Call;
import mesarch.driver.scheduler.FailoverCallbacks;
import mesarch.driver.scheduler.Registration;
import mesarch.driver.scheduler.SchedulerEvents;
import mesarch.driver.scheduler.SchedulerSession;
import mesarch.driver.wire.Fields;
import org.apache.mesos.Protos.Credential;
import org.apache.mesos.Protos.ExecutorID;
import org.apache.mesos.Protos.Filters;
import org.apache.mesos.Protos.FrameworkInfo;
import org.apache.mesos.Protos.Offer;
import org.apache.mesos.Protos.OfferID;
import org.apache.mesos.Protos.Request;
import org.apache.mesos.Protos.SlaveID;
import org.apache.mesos.Protos.Status;
import org.apache.mesos.Protos.TaskID;
import org.apache.mesos.Protos.TaskInfo;
import org.apache.mesos.Protos.TaskStatus;
import org.apache.mesos.scheduler.OfferConstraintsPlaceholder;
import org.apache.mesos.scheduler.Protos.OfferConstraints;

/** Replaces the native scheduler driver with a client of mesarch's HTTP API. See docs/mesos/java.md. */
public class MesosSchedulerDriver implements SchedulerDriver {
  static {
    OfferConstraintsPlaceholder.defineIfMissing();
  }

  private final DriverCore<SchedulerSession> core;
  private final Scheduler scheduler;
  private final Registration registration;
  private final String master;
  private final boolean implicitAcknowledgements;
  private final String password;

  public MesosSchedulerDriver(Scheduler scheduler, FrameworkInfo framework, String master) {
    this(scheduler, framework, master, true);
  }

  public MesosSchedulerDriver(Scheduler scheduler, FrameworkInfo framework, String master, Credential credential) {
    this(scheduler, framework, master, true, credential);
  }

  public MesosSchedulerDriver(Scheduler scheduler, FrameworkInfo framework, String master, boolean implicitAcknowledgements) {
    this(scheduler, framework, master, implicitAcknowledgements, null);
  }

  public MesosSchedulerDriver(
      Scheduler scheduler, FrameworkInfo framework, String master, boolean implicitAcknowledgements, Credential credential) {
    this(scheduler, framework, Collections.emptyList(), master, implicitAcknowledgements, credential);
  }

  public MesosSchedulerDriver(
      Scheduler scheduler, FrameworkInfo framework, Collection<String> suppressedRoles, String master, boolean implicitAcknowledgements) {
    this(scheduler, framework, suppressedRoles, master, implicitAcknowledgements, null);
  }

  public MesosSchedulerDriver(
      Scheduler scheduler,
      FrameworkInfo framework,
      Collection<String> suppressedRoles,
      String master,
      boolean implicitAcknowledgements,
      Credential credential) {
    this.scheduler = Objects.requireNonNull(scheduler, "scheduler");
    this.core = new DriverCore<>(message -> scheduler.error(this, message));
    this.master = Objects.requireNonNull(master, "master");
    this.registration = new Registration(Objects.requireNonNull(framework, "framework").toByteArray(), suppressedRoles, hostname());
    this.implicitAcknowledgements = implicitAcknowledgements;
    // The type of the secret differs between Mesos versions, so it is read from the encoded message.
    Fields fields = credential == null ? null : Fields.of(credential.toByteArray());
    this.password = fields == null ? null : fields.string(1) + ":" + fields.string(2);
  }

  @Override
  public Status start() {
    return core.start(callbacks -> {
      SchedulerEvents events = new SchedulerEvents(scheduler, this, callbacks, FailoverCallbacks.of(System.getenv()), this::afterUpdate);
      return new SchedulerSession(MasterSpec.resolve(master), Security.forScheduler(System.getenv(), password), registration, events, core::fail);
    });
  }

  @Override
  public Status stop(boolean failover) {
    return core.stop(failover ? SchedulerSession::leave : SchedulerSession::teardown);
  }

  @Override
  public Status stop() {
    return stop(false);
  }

  @Override
  public Status abort() {
    return core.abort();
  }

  @Override
  public Status join() {
    return core.join();
  }

  @Override
  public Status run() {
    start();
    return join();
  }

  @Override
  public Status requestResources(Collection<Request> requests) {
    return send(() -> Call.request(requests));
  }

  @Override
  public Status launchTasks(Collection<OfferID> offerIds, Collection<TaskInfo> tasks, Filters filters) {
    return send(() -> Call.launch(offerIds, tasks, filters));
  }

  @Override
  public Status launchTasks(Collection<OfferID> offerIds, Collection<TaskInfo> tasks) {
    return launchTasks(offerIds, tasks, null);
  }

  @Override
  @SuppressWarnings("deprecation")
  public Status launchTasks(OfferID offerId, Collection<TaskInfo> tasks, Filters filters) {
    return launchTasks(Collections.singletonList(offerId), tasks, filters);
  }

  @Override
  @SuppressWarnings("deprecation")
  public Status launchTasks(OfferID offerId, Collection<TaskInfo> tasks) {
    return launchTasks(Collections.singletonList(offerId), tasks, null);
  }

  @Override
  public Status killTask(TaskID taskId) {
    return send(() -> Call.kill(taskId));
  }

  @Override
  public Status acceptOffers(Collection<OfferID> offerIds, Collection<Offer.Operation> operations, Filters filters) {
    return send(() -> Call.accept(offerIds, operations, filters));
  }

  @Override
  public Status declineOffer(OfferID offerId, Filters filters) {
    return send(() -> Call.decline(Collections.singletonList(offerId), filters));
  }

  @Override
  public Status declineOffer(OfferID offerId) {
    return declineOffer(offerId, null);
  }

  @Override
  public Status reviveOffers() {
    return send(() -> registration.revive(Collections.emptyList()));
  }

  @Override
  public Status reviveOffers(Collection<String> roles) {
    return send(() -> roles.isEmpty() ? null : registration.revive(roles));
  }

  @Override
  public Status suppressOffers() {
    return send(() -> registration.suppress(Collections.emptyList()));
  }

  @Override
  public Status suppressOffers(Collection<String> roles) {
    return send(() -> roles.isEmpty() ? null : registration.suppress(roles));
  }

  @Override
  public Status acknowledgeStatusUpdate(TaskStatus status) {
    if (implicitAcknowledgements) core.fail("acknowledgeStatusUpdate requires a driver with implicitAcknowledgements set to false");
    return send(() -> Call.acknowledge(status.toByteArray()));
  }

  @Override
  public Status sendFrameworkMessage(ExecutorID executorId, SlaveID slaveId, byte[] data) {
    return send(() -> Call.message(executorId, slaveId, data));
  }

  @Override
  public Status reconcileTasks(Collection<TaskStatus> statuses) {
    return send(() -> Call.reconcile(statuses));
  }

  @Override
  public Status updateFramework(FrameworkInfo framework, Collection<String> suppressedRoles, OfferConstraints constraints) {
    return update(framework, suppressedRoles, constraints.toByteArray());
  }

  @Override
  public Status updateFramework(FrameworkInfo framework, Collection<String> suppressedRoles) {
    return update(framework, suppressedRoles, null);
  }

  private Status update(FrameworkInfo framework, Collection<String> suppressedRoles, byte[] constraints) {
    return core.call(session -> {
      try {
        session.send(registration.update(framework.toByteArray(), suppressedRoles, constraints));
      } catch (IllegalArgumentException e) {
        core.fail(e.getMessage());
      }
    });
  }

  /** Builds the call only if the driver is running, so that the registration changes in the order of the calls. A null call is skipped. */
  private Status send(Supplier<Call> build) {
    return core.call(session -> {
      Call call = build.get();
      if (call != null) session.send(call);
    });
  }

  private void afterUpdate(byte[] status) {
    if (implicitAcknowledgements) send(() -> Call.acknowledge(status));
  }

  private static String hostname() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      return "";
    }
  }
}
