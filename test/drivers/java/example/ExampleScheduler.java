package example;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import org.apache.mesos.MesosNativeLibrary;
import org.apache.mesos.MesosSchedulerDriver;
import org.apache.mesos.Protos.CommandInfo;
import org.apache.mesos.Protos.Credential;
import org.apache.mesos.Protos.ExecutorID;
import org.apache.mesos.Protos.ExecutorInfo;
import org.apache.mesos.Protos.Filters;
import org.apache.mesos.Protos.FrameworkID;
import org.apache.mesos.Protos.FrameworkInfo;
import org.apache.mesos.Protos.MasterInfo;
import org.apache.mesos.Protos.Offer;
import org.apache.mesos.Protos.OfferID;
import org.apache.mesos.Protos.Resource;
import org.apache.mesos.Protos.SlaveID;
import org.apache.mesos.Protos.TaskID;
import org.apache.mesos.Protos.TaskInfo;
import org.apache.mesos.Protos.TaskStatus;
import org.apache.mesos.Protos.Value;
import org.apache.mesos.Scheduler;
import org.apache.mesos.SchedulerDriver;

/** A framework that takes commands from standard input and prints its callbacks. Arguments: master, then optionally principal and secret. */
public final class ExampleScheduler implements Scheduler {
  private static final boolean EXPLICIT_ACKNOWLEDGEMENTS = Boolean.getBoolean("explicit");
  private final Deque<String> pending = new ArrayDeque<>();
  private volatile SlaveID agent;

  public static void main(String[] args) {
    MesosNativeLibrary.load();
    ExampleScheduler scheduler = new ExampleScheduler();
    FrameworkInfo info = info("java-example");
    SchedulerDriver driver = args.length == 1
        ? new MesosSchedulerDriver(scheduler, info, args[0], !EXPLICIT_ACKNOWLEDGEMENTS)
        : new MesosSchedulerDriver(scheduler, info, args[0], Credential.newBuilder().setPrincipal(args[1]).setSecret(args[2]).build());
    // Dynamic languages list the methods of a class before they call one.
    driver.getClass().getMethods();
    Thread commands = new Thread(() -> {
      for (java.util.Scanner in = new java.util.Scanner(System.in); in.hasNextLine(); ) scheduler.execute(driver, in.nextLine().split(" "));
      driver.stop();
    });
    commands.setDaemon(true);
    commands.start();
    System.out.println("exit " + driver.run());
    System.exit(0);
  }

  private static FrameworkInfo info(String name) {
    FrameworkInfo.Builder info = FrameworkInfo.newBuilder().setUser("").setName(name);
    if (System.getProperty("id") != null) {
      info.setId(FrameworkID.newBuilder().setValue(System.getProperty("id"))).setFailoverTimeout(600).addRoles("web");
      info.addCapabilities(FrameworkInfo.Capability.newBuilder().setType(FrameworkInfo.Capability.Type.MULTI_ROLE));
    }
    return info.build();
  }

  private void execute(SchedulerDriver driver, String[] command) {
    if (command[0].equals("launch")) {
      synchronized (pending) {
        pending.add(command[1]);
      }
      driver.reviveOffers();
    } else if (command[0].equals("kill")) {
      driver.killTask(TaskID.newBuilder().setValue(command[1]).build());
    } else if (command[0].equals("message")) {
      driver.sendFrameworkMessage(ExecutorID.newBuilder().setValue("java").build(), agent, command[1].getBytes());
    } else if (command[0].equals("suppress")) {
      driver.suppressOffers();
    } else if (command[0].equals("rename")) {
      driver.updateFramework(info(command[1]), Collections.emptyList());
    } else if (command[0].equals("leave")) {
      driver.stop(true);
    } else {
      driver.reconcileTasks(Collections.emptyList());
    }
  }

  private static Resource scalar(String name, double value) {
    return Resource.newBuilder().setName(name).setType(Value.Type.SCALAR).setScalar(Value.Scalar.newBuilder().setValue(value)).build();
  }

  private static TaskInfo task(String id, Offer offer) {
    String command = "exec " + System.getProperty("java.home") + "/bin/java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx64m -cp '"
        + System.getProperty("java.class.path") + "' example.ExampleExecutor";
    ExecutorInfo executor = ExecutorInfo.newBuilder()
        .setExecutorId(ExecutorID.newBuilder().setValue("java"))
        .setCommand(CommandInfo.newBuilder().setValue(command))
        .addResources(scalar("cpus", 1))
        .addResources(scalar("mem", 256))
        .build();
    return TaskInfo.newBuilder()
        .setName(id.equals("oversized") ? new String(new char[20 << 20]) : id)
        .setTaskId(TaskID.newBuilder().setValue(id))
        .setSlaveId(offer.getSlaveId())
        .addResources(scalar("cpus", 0.1))
        .setExecutor(executor)
        .build();
  }

  public void resourceOffers(SchedulerDriver driver, List<Offer> offers) {
    for (Offer offer : offers) {
      agent = offer.getSlaveId();
      List<TaskInfo> tasks = new ArrayList<>();
      synchronized (pending) {
        while (!pending.isEmpty()) tasks.add(task(pending.remove(), offer));
      }
      driver.launchTasks(Collections.singleton(offer.getId()), tasks, Filters.newBuilder().setRefuseSeconds(1).build());
    }
  }

  public void statusUpdate(SchedulerDriver driver, TaskStatus status) {
    System.out.println("update " + status.getTaskId().getValue() + " " + status.getState() + " " + status.getMessage());
    if (EXPLICIT_ACKNOWLEDGEMENTS) driver.acknowledgeStatusUpdate(status);
  }

  public void registered(SchedulerDriver driver, FrameworkID id, MasterInfo master) {
    System.out.println("registered " + id.getValue());
    System.out.println("leader " + master.getPort());
  }

  public void reregistered(SchedulerDriver driver, MasterInfo master) {
    System.out.println("reregistered " + master.getPort());
  }

  public void frameworkMessage(SchedulerDriver driver, ExecutorID executor, SlaveID agent, byte[] data) {
    System.out.println("message " + new String(data));
  }

  public void disconnected(SchedulerDriver driver) {
    System.out.println("disconnected");
  }

  public void error(SchedulerDriver driver, String message) {
    System.out.println("error " + message);
  }

  public void offerRescinded(SchedulerDriver driver, OfferID offer) {}

  public void slaveLost(SchedulerDriver driver, SlaveID agent) {
    System.out.println("slaveLost");
  }

  public void executorLost(SchedulerDriver driver, ExecutorID executor, SlaveID agent, int status) {
    System.out.println("executorLost " + status);
  }
}
