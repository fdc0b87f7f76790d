package org.apache.mesos;

import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import mesarch.driver.executor.ExecutorEvents;
import mesarch.driver.executor.ExecutorSession;
import mesarch.driver.executor.ExecutorSettings;
import mesarch.driver.http.Security;
import mesarch.driver.runtime.Callbacks;
import mesarch.driver.runtime.Lifecycle;
import mesarch.driver.runtime.Log;
import org.apache.mesos.Protos.Status;
import org.apache.mesos.Protos.TaskState;
import org.apache.mesos.Protos.TaskStatus;

/** Replaces the native executor driver with a client of the agent's HTTP API. See docs/java.md. */
public class MesosExecutorDriver implements ExecutorDriver {
  private static final String OUTBOX_FULL = "More than 64 MiB of updates and messages are waiting for the agent";

  private final Lifecycle lifecycle = new Lifecycle();
  private final Callbacks callbacks = new Callbacks(lifecycle, this::abort);
  private final Object lock = new Object();
  private final Executor executor;
  private ExecutorSession session;

  public MesosExecutorDriver(Executor executor) {
    this.executor = Objects.requireNonNull(executor, "executor");
  }

  @Override
  public Status start() {
    synchronized (lock) {
      if (!lifecycle.start()) return lifecycle.status();
      try {
        Map<String, String> env = System.getenv();
        session = new ExecutorSession(new ExecutorSettings(env), Security.forExecutor(env), new ExecutorEvents(executor, this, callbacks), this::fail);
      } catch (IOException | IllegalArgumentException e) {
        fail("Cannot start the executor driver: " + Log.describe(e));
        return Status.DRIVER_ABORTED;
      }
      session.start();
      return Status.DRIVER_RUNNING;
    }
  }

  @Override
  public Status stop() {
    return lifecycle.stop(this::flushAndClose);
  }

  @Override
  public Status abort() {
    if (!lifecycle.abort()) return lifecycle.status();
    flushAndClose();
    lifecycle.finish();
    return Status.DRIVER_ABORTED;
  }

  @Override
  public Status join() {
    return lifecycle.join();
  }

  @Override
  public Status run() {
    start();
    return join();
  }

  @Override
  public Status sendStatusUpdate(TaskStatus status) {
    if (status.getState() == TaskState.TASK_STAGING) fail("An executor must not send TASK_STAGING");
    withRunningSession(running -> running.update(status.toByteArray()));
    return lifecycle.status();
  }

  @Override
  public Status sendFrameworkMessage(byte[] data) {
    withRunningSession(running -> running.message(data));
    return lifecycle.status();
  }

  private void withRunningSession(Function<ExecutorSession, Boolean> enqueue) {
    synchronized (lock) {
      if (lifecycle.isRunning() && !enqueue.apply(session)) fail(OUTBOX_FULL);
    }
  }

  private void flushAndClose() {
    ExecutorSession started = session();
    if (started == null) return;
    started.flush();
    started.close();
  }

  private void fail(String message) {
    ExecutorSession started = session();
    // Closing also ends a stop() that is waiting for acknowledgements.
    if (started != null) started.close();
    if (!lifecycle.abort()) return;
    Log.print("aborting: " + message);
    callbacks.postLast(() -> executor.error(this, message));
  }

  /** Waits for a concurrent start(). Returns null if that failed. */
  private ExecutorSession session() {
    synchronized (lock) {
      return session;
    }
  }
}
