package mesarch.driver.executor;

import java.io.IOException;
import mesarch.driver.runtime.Callbacks;
import mesarch.driver.runtime.Log;
import mesarch.driver.runtime.Threads;
import mesarch.driver.wire.Fields;
import org.apache.mesos.Executor;
import org.apache.mesos.ExecutorDriver;
import org.apache.mesos.Protos.ExecutorInfo;
import org.apache.mesos.Protos.FrameworkInfo;
import org.apache.mesos.Protos.SlaveInfo;
import org.apache.mesos.Protos.TaskID;
import org.apache.mesos.Protos.TaskInfo;

/** Translates events of the v1 executor API into callbacks of an Executor. */
public final class ExecutorEvents {
  static final int SUBSCRIBED = 1;
  static final int LAUNCH = 2;
  static final int KILL = 3;
  static final int ACKNOWLEDGED = 4;
  static final int MESSAGE = 5;
  static final int ERROR = 6;
  static final int SHUTDOWN = 7;
  static final int LAUNCH_GROUP = 8;

  private final Executor executor;
  private final ExecutorDriver driver;
  private final Callbacks callbacks;
  private boolean isRegistered;
  private volatile boolean isShuttingDown;

  public ExecutorEvents(Executor executor, ExecutorDriver driver, Callbacks callbacks) {
    this.executor = executor;
    this.driver = driver;
    this.callbacks = callbacks;
  }

  boolean isShuttingDown() {
    return isShuttingDown;
  }

  void dispatch(Fields event, int bytes) {
    if (!isShuttingDown) callbacks.post(bytes, () -> invoke(event));
  }

  /** Calls Executor.shutdown once. As with libmesos, the process ends after the grace period even if the executor ignores it. */
  void shutDown(long graceMs) {
    if (isShuttingDown) return;
    isShuttingDown = true;
    Threads.start("shutdown", () -> {
      Thread.sleep(graceMs);
      Log.print("the shutdown grace period has ended; exiting");
      Runtime.getRuntime().halt(1);
    });
    callbacks.post(0, () -> executor.shutdown(driver));
  }

  private void invoke(Fields event) throws IOException {
    switch ((int) event.number(1)) {
      case SUBSCRIBED:
        subscribed(event.message(2));
        break;
      case LAUNCH:
        executor.launchTask(driver, TaskInfo.parseFrom(event.message(4).bytes(1)));
        break;
      case KILL:
        executor.killTask(driver, TaskID.parseFrom(event.message(5).bytes(1)));
        break;
      case MESSAGE:
        executor.frameworkMessage(driver, event.message(6).bytesOrEmpty(1));
        break;
      default:
        // Heartbeats and acknowledgements have no callback.
    }
  }

  private void subscribed(Fields event) throws IOException {
    SlaveInfo agent = SlaveInfo.parseFrom(event.bytes(3));
    if (isRegistered) executor.reregistered(driver, agent);
    else executor.registered(driver, ExecutorInfo.parseFrom(event.bytes(1)), FrameworkInfo.parseFrom(event.bytes(2)), agent);
    isRegistered = true;
  }
}
