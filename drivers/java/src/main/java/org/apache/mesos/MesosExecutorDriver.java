package org.apache.mesos;

import java.util.Map;
import java.util.Objects;
import mesarch.driver.executor.ExecutorEvents;
import mesarch.driver.executor.ExecutorSession;
import mesarch.driver.executor.ExecutorSettings;
import mesarch.driver.http.Security;
import mesarch.driver.runtime.DriverCore;
import org.apache.mesos.Protos.Status;
import org.apache.mesos.Protos.TaskState;
import org.apache.mesos.Protos.TaskStatus;

/** Replaces the native executor driver with a client of the agent's HTTP API. See docs/mesos/java.md. */
public class MesosExecutorDriver implements ExecutorDriver {
  private static final String OUTBOX_FULL = "More than 64 MiB of updates and messages are waiting for the agent";

  private final Executor executor;
  private final DriverCore<ExecutorSession> core;

  public MesosExecutorDriver(Executor executor) {
    this.executor = Objects.requireNonNull(executor, "executor");
    this.core = new DriverCore<>(message -> executor.error(this, message));
  }

  @Override
  public Status start() {
    Map<String, String> env = System.getenv();
    return core.start(callbacks ->
        new ExecutorSession(new ExecutorSettings(env), Security.forExecutor(env), new ExecutorEvents(executor, this, callbacks), core::fail));
  }

  @Override
  public Status stop() {
    return core.stop(ExecutorSession::leave);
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
  public Status sendStatusUpdate(TaskStatus status) {
    return core.call(session -> {
      if (status.getState() == TaskState.TASK_STAGING) core.fail("An executor must not send TASK_STAGING");
      else if (!session.update(status.toByteArray())) core.fail(OUTBOX_FULL);
    });
  }

  @Override
  public Status sendFrameworkMessage(byte[] data) {
    return core.call(session -> {
      if (!session.message(data)) core.fail(OUTBOX_FULL);
    });
  }
}
