// Runs a command five times through the Java driver, and continues through failovers. See docs/mesos/frameworks.md.
//
//     java -cp "$(mesarch classpath):mesos.jar:protobuf-java.jar" examples/HelloFramework.java [COMMAND]
//
// MESARCH_MASTERS names masters other than those of `mesarch dev`.

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.mesos.MesosSchedulerDriver;
import org.apache.mesos.Protos.*;
import org.apache.mesos.Scheduler;
import org.apache.mesos.SchedulerDriver;

public class HelloFramework implements Scheduler {
  private static final double CPUS = 0.1;
  private static final double MEM = 32;

  private final String command;
  private final Set<TaskID> launched = new HashSet<>();
  private int waiting = 5;
  private int lastNumber;

  HelloFramework(String command) {
    this.command = command;
  }

  public static void main(String[] args) {
    String masters = System.getenv().getOrDefault("MESARCH_MASTERS", "127.0.0.1:5050,127.0.0.1:5051,127.0.0.1:5052").replace("http://", "");
    FrameworkInfo.Builder info = FrameworkInfo.newBuilder().setName("hello").setUser("").setFailoverTimeout(600);
    info.addCapabilitiesBuilder().setType(FrameworkInfo.Capability.Type.PARTITION_AWARE);
    Scheduler scheduler = new HelloFramework(args.length > 0 ? args[0] : "echo hello; sleep 1");
    System.exit(new MesosSchedulerDriver(scheduler, info.build(), masters).run() == Status.DRIVER_STOPPED ? 0 : 1);
  }

  @Override
  public void resourceOffers(SchedulerDriver driver, List<Offer> offers) {
    for (Offer offer : offers) {
      List<TaskInfo> tasks = new ArrayList<>();
      while (waiting > 0 && fits(offer, tasks.size() + 1)) tasks.add(newTask(offer));
      driver.launchTasks(Collections.singleton(offer.getId()), tasks); // no tasks: declines the offer
    }
  }

  @Override
  public void statusUpdate(SchedulerDriver driver, TaskStatus status) {
    System.out.println(status.getTaskId().getValue() + " " + status.getState() + " " + status.getMessage());
    switch (status.getState()) {
      case TASK_DROPPED: // it never started
        if (launched.remove(status.getTaskId())) waiting++;
        break;
      case TASK_FINISHED: case TASK_FAILED: case TASK_KILLED: case TASK_ERROR: case TASK_GONE: case TASK_GONE_BY_OPERATOR:
        launched.remove(status.getTaskId());
        break;
      default:
    }
    if (waiting == 0 && launched.isEmpty()) driver.stop(); // tears the framework down
  }

  private TaskInfo newTask(Offer offer) {
    TaskID id = TaskID.newBuilder().setValue("hello-" + ++lastNumber).build();
    waiting--;
    launched.add(id);
    return TaskInfo.newBuilder()
        .setName(id.getValue())
        .setTaskId(id)
        .setSlaveId(offer.getSlaveId())
        .setCommand(CommandInfo.newBuilder().setValue(command))
        .addResources(scalar("cpus", CPUS))
        .addResources(scalar("mem", MEM))
        .build();
  }

  private static Resource scalar(String name, double value) {
    return Resource.newBuilder().setName(name).setType(Value.Type.SCALAR).setScalar(Value.Scalar.newBuilder().setValue(value)).build();
  }

  private static boolean fits(Offer offer, int tasks) {
    return total(offer, "cpus") >= tasks * CPUS && total(offer, "mem") >= tasks * MEM;
  }

  private static double total(Offer offer, String name) {
    return offer.getResourcesList().stream().filter(r -> r.getName().equals(name)).mapToDouble(r -> r.getScalar().getValue()).sum();
  }

  @Override
  public void registered(SchedulerDriver driver, FrameworkID id, MasterInfo master) {
    System.out.println("subscribed as " + id.getValue());
  }

  @Override
  public void error(SchedulerDriver driver, String message) {
    System.err.println(message);
  }

  @Override
  public void reregistered(SchedulerDriver driver, MasterInfo master) {
    System.out.println("subscribed again, to port " + master.getPort());
  }

  @Override
  public void disconnected(SchedulerDriver driver) {}

  @Override
  public void offerRescinded(SchedulerDriver driver, OfferID offer) {}

  @Override
  public void frameworkMessage(SchedulerDriver driver, ExecutorID executor, SlaveID agent, byte[] data) {}

  @Override
  public void slaveLost(SchedulerDriver driver, SlaveID agent) {}

  @Override
  public void executorLost(SchedulerDriver driver, ExecutorID executor, SlaveID agent, int status) {}
}
