package mesarch.driver.runtime;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.mesos.Protos.Status;

/** The status of a driver. {@link #join} waits for {@link #finish}, so that the last calls are sent before the JVM exits. */
public final class Lifecycle {
  private final CountDownLatch finished = new CountDownLatch(1);
  private Status status = Status.DRIVER_NOT_STARTED;
  /** True if the driver has failed, and has nothing left to send. */
  private volatile boolean hasFailed;

  public synchronized Status status() {
    return status;
  }

  public boolean isRunning() {
    return status() == Status.DRIVER_RUNNING;
  }

  /** Returns false if the driver was started before. */
  public synchronized boolean start() {
    if (status != Status.DRIVER_NOT_STARTED) return false;
    status = Status.DRIVER_RUNNING;
    return true;
  }

  /** Returns false if the driver was not running. */
  public synchronized boolean abort() {
    if (status != Status.DRIVER_RUNNING) return false;
    status = Status.DRIVER_ABORTED;
    return true;
  }

  /** Runs `close` if the driver was running. Returns the result of the driver's stop(), which reports an earlier abort. */
  public Status stop(Runnable close) {
    Status before;
    synchronized (this) {
      before = status;
      if (before != Status.DRIVER_NOT_STARTED) status = Status.DRIVER_STOPPED;
    }
    if (before != Status.DRIVER_RUNNING) return before;
    try {
      close.run();
    } finally {
      finish();
    }
    return Status.DRIVER_STOPPED;
  }

  public void finish() {
    finished.countDown();
  }

  /** Marks the driver as failed, and finishes after the timeout unless {@link #finish} is called first. */
  void finishWithin(long timeoutMs) {
    hasFailed = true;
    Threads.start("finish", () -> {
      if (!finished.await(timeoutMs, TimeUnit.MILLISECONDS)) finish();
    });
  }

  /** Like the native method, it cannot be interrupted. The thread's interrupt flag is preserved. */
  public Status join() {
    // The caller may be the error callback, or a shutdown hook for which that callback waits.
    if (hasFailed && status() == Status.DRIVER_STOPPED) return Status.DRIVER_STOPPED;
    boolean interrupted = false;
    while (status() != Status.DRIVER_NOT_STARTED && finished.getCount() > 0) {
      try {
        finished.await();
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) Thread.currentThread().interrupt();
    return status();
  }
}
