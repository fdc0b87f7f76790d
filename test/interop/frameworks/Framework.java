import com.google.protobuf.ByteString;
import com.mesosphere.mesos.rx.java.SinkOperation;
import com.mesosphere.mesos.rx.java.SinkOperations;
import com.mesosphere.mesos.rx.java.protobuf.ProtobufMesosClientBuilder;
import com.mesosphere.mesos.rx.java.protobuf.SchedulerCalls;
import com.mesosphere.mesos.rx.java.util.UserAgentEntries;
import java.net.URI;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.apache.mesos.v1.Protos.*;
import org.apache.mesos.v1.scheduler.Protos.Call;
import org.apache.mesos.v1.scheduler.Protos.Event;
import rx.Observable;

/**
 * A mesos-rxjava framework that runs each command once as a task, prints the events that it receives, and exits when all tasks have ended.
 *
 * <p>Framework.java MASTER ID COMMAND [ID COMMAND ...]
 */
final class Framework {
  /** This client requires the framework to choose its own id. */
  private static final FrameworkID ID = FrameworkID.newBuilder().setValue("rxjava-" + UUID.randomUUID()).build();

  /** Reconciliation may report a task before its agent does. */
  private static final Set<TaskState> LIVE = Set.of(TaskState.TASK_STAGING, TaskState.TASK_STARTING, TaskState.TASK_RUNNING);

  private static final Map<String, String> waiting = new LinkedHashMap<>();
  private static final Set<String> left = new HashSet<>();

  public static void main(String[] args) throws Throwable {
    for (int i = 1; i < args.length; i += 2) waiting.put(args[i], args[i + 1]);
    left.addAll(waiting.keySet());
    while (!left.isEmpty()) {
      try {
        ProtobufMesosClientBuilder.schedulerUsingProtos()
            .mesosUri(URI.create("http://" + args[0] + "/api/v1/scheduler"))
            .applicationUserAgentEntry(UserAgentEntries.literal("framework", "1"))
            .subscribe(SchedulerCalls.subscribe(ID, System.getProperty("user.name"), "rxjava", 60))
            .processStream(events -> events.flatMap(event -> Observable.from(answers(event))))
            .build()
            .openStream()
            .await();
      } catch (Throwable broken) {
        System.err.println(broken);
        Thread.sleep(250);
      }
    }
    System.exit(0);
  }

  private static List<Optional<SinkOperation<Call>>> answers(Event event) {
    List<Optional<SinkOperation<Call>>> calls = new ArrayList<>();
    switch (event.getType()) {
      case SUBSCRIBED -> {
        System.out.println("SUBSCRIBED");
        calls.add(call(Call.Type.RECONCILE, Call.newBuilder().setReconcile(Call.Reconcile.getDefaultInstance())));
      }
      case OFFERS -> event.getOffers().getOffersList().forEach(offer -> calls.add(launch(offer)));
      case UPDATE -> {
        TaskStatus status = event.getUpdate().getStatus();
        System.out.println(status.getTaskId().getValue() + " " + status.getState());
        ByteString uuid = status.getUuid();
        if (!uuid.isEmpty()) calls.add(operation(SchedulerCalls.ackUpdate(ID, uuid, status.getAgentId(), status.getTaskId())));
        if (!LIVE.contains(status.getState())) left.remove(status.getTaskId().getValue());
        if (left.isEmpty()) calls.add(call(Call.Type.TEARDOWN, Call.newBuilder()));
      }
      default -> {}
    }
    return calls;
  }

  /** A launch without tasks declines the offer. */
  private static Optional<SinkOperation<Call>> launch(Offer offer) {
    Offer.Operation.Launch.Builder launch = Offer.Operation.Launch.newBuilder();
    waiting.forEach((id, command) -> launch.addTaskInfos(
        TaskInfo.newBuilder()
            .setName(id)
            .setTaskId(TaskID.newBuilder().setValue(id))
            .setAgentId(offer.getAgentId())
            .addResources(scalar("cpus", 0.1))
            .addResources(scalar("mem", 32))
            .setCommand(CommandInfo.newBuilder().setValue(command))));
    waiting.clear();
    Offer.Operation operation = Offer.Operation.newBuilder().setType(Offer.Operation.Type.LAUNCH).setLaunch(launch).build();
    return call(Call.Type.ACCEPT, Call.newBuilder().setAccept(Call.Accept.newBuilder().addOfferIds(offer.getId()).addOperations(operation)));
  }

  private static Resource scalar(String name, double amount) {
    return Resource.newBuilder().setName(name).setType(Value.Type.SCALAR).setScalar(Value.Scalar.newBuilder().setValue(amount)).build();
  }

  private static Optional<SinkOperation<Call>> call(Call.Type type, Call.Builder call) {
    return operation(call.setFrameworkId(ID).setType(type).build());
  }

  private static Optional<SinkOperation<Call>> operation(Call call) {
    return Optional.of(SinkOperations.create(call));
  }
}
