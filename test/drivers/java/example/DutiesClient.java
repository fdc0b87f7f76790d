package example;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import org.apache.mesos.MesosSchedulerDriver;
import org.apache.mesos.Protos.CommandInfo;
import org.apache.mesos.Protos.ExecutorID;
import org.apache.mesos.Protos.Filters;
import org.apache.mesos.Protos.FrameworkID;
import org.apache.mesos.Protos.FrameworkInfo;
import org.apache.mesos.Protos.MasterInfo;
import org.apache.mesos.Protos.Offer;
import org.apache.mesos.Protos.OfferID;
import org.apache.mesos.Protos.SlaveID;
import org.apache.mesos.Protos.Status;
import org.apache.mesos.Protos.TaskID;
import org.apache.mesos.Protos.TaskInfo;
import org.apache.mesos.Protos.TaskStatus;
import org.apache.mesos.Scheduler;
import org.apache.mesos.SchedulerDriver;

/** The client that test/drivers/duties/client.ts describes, which also prints offers. The argument is the master. */
public final class DutiesClient implements Scheduler {
  private static final SlaveID AGENT = SlaveID.newBuilder().setValue("agent").build();
  private static final ExecutorID EXECUTOR = ExecutorID.newBuilder().setValue("executor").build();
  private static final boolean NAMES_CALLBACKS = Boolean.getBoolean("namesCallbacks");
  private String frameworkId;

  public static void main(String[] args) throws IOException {
    FrameworkInfo.Builder info = FrameworkInfo.newBuilder().setUser("").setName("duties").setFailoverTimeout(600).addRoles("web");
    info.addCapabilities(FrameworkInfo.Capability.newBuilder().setType(FrameworkInfo.Capability.Type.MULTI_ROLE));
    SchedulerDriver driver = new MesosSchedulerDriver(new DutiesClient(), info.build(), args[0]);
    driver.start();
    new Thread(() -> System.out.println("closed " + driver.join())).start();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    for (String line = in.readLine(); line != null; line = in.readLine()) execute(driver, line.split(" "));
    driver.stop();
  }

  private static void execute(SchedulerDriver driver, String[] command) throws IOException {
    String first = command.length > 1 ? command[1] : "";
    List<OfferID> offers = Collections.singletonList(OfferID.newBuilder().setValue(first).build());
    switch (command[0]) {
      case "launch":
        TaskInfo.Builder task = TaskInfo.newBuilder().setName(command[2]).setTaskId(TaskID.newBuilder().setValue(command[2]));
        driver.launchTasks(offers, Collections.singletonList(task.setSlaveId(AGENT).setCommand(CommandInfo.newBuilder().setValue("true")).build()));
        break;
      case "accept":
        List<Offer.Operation> operations = new ArrayList<>();
        for (int i = 2; i < command.length; i++) operations.add(Offer.Operation.parseFrom(Base64.getDecoder().decode(command[i])));
        driver.acceptOffers(offers, operations, Filters.getDefaultInstance());
        break;
      case "kill":
        driver.killTask(TaskID.newBuilder().setValue(first).build());
        break;
      case "message":
        driver.sendFrameworkMessage(EXECUTOR, AGENT, first.getBytes());
        break;
      case "suppress":
        driver.suppressOffers();
        break;
      case "flood":
        // Sends messages of 1 MiB until the driver refuses them.
        int count = 0;
        while (driver.sendFrameworkMessage(EXECUTOR, AGENT, new byte[1 << 20]) == Status.DRIVER_RUNNING) count++;
        System.out.println("queued " + count);
        break;
      default:
        driver.stop();
    }
  }

  public void registered(SchedulerDriver driver, FrameworkID id, MasterInfo master) {
    frameworkId = id.getValue();
    System.out.println("subscribed " + frameworkId + (NAMES_CALLBACKS ? " registered" : ""));
  }

  public void reregistered(SchedulerDriver driver, MasterInfo master) {
    System.out.println("subscribed " + frameworkId + (NAMES_CALLBACKS ? " reregistered" : ""));
  }

  public void disconnected(SchedulerDriver driver) {
    System.out.println("disconnected");
  }

  public void statusUpdate(SchedulerDriver driver, TaskStatus status) {
    if (status.getTaskId().getValue().equals("throw")) throw new IllegalStateException("the callback fails");
    System.out.println("update " + status.getTaskId().getValue() + " " + status.getState());
  }

  public void error(SchedulerDriver driver, String message) {
    System.out.println("error " + message);
  }

  public void resourceOffers(SchedulerDriver driver, List<Offer> offers) {
    for (Offer offer : offers) System.out.println("offer " + Base64.getEncoder().encodeToString(offer.toByteArray()));
  }

  public void offerRescinded(SchedulerDriver driver, OfferID offer) {
    System.out.println("rescinded " + offer.getValue());
  }

  public void frameworkMessage(SchedulerDriver driver, ExecutorID executor, SlaveID agent, byte[] data) {}

  public void slaveLost(SchedulerDriver driver, SlaveID agent) {}

  public void executorLost(SchedulerDriver driver, ExecutorID executor, SlaveID agent, int status) {}
}
