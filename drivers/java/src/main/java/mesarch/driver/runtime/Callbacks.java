package mesarch.driver.runtime;

import java.io.IOException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Runs a framework's callbacks one at a time, in order, while its driver is running. */
public final class Callbacks {
  /** A callback, with the decoding of its arguments. */
  public interface Callback {
    void run() throws IOException;
  }

  private static final long MAX_QUEUED_BYTES = 64 << 20;
  private static final int OVERHEAD_BYTES = 512;
  /** The error callback may never return: it may call System.exit, with a shutdown hook that waits for join(). */
  private static final long LAST_CALLBACK_TIMEOUT_MS = 5_000;

  private final Lifecycle lifecycle;
  private final Runnable abort;
  private final ThreadPoolExecutor executor;
  private long queuedBytes;

  /** `abort` is called when a callback throws. */
  public Callbacks(Lifecycle lifecycle, Runnable abort) {
    this.lifecycle = lifecycle;
    this.abort = abort;
    // Threads that a callback starts must not inherit daemon status. This one exits when idle, so the JVM can still exit.
    executor = new ThreadPoolExecutor(1, 1, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), work -> {
      Thread thread = new Thread(work, "mesarch-callbacks");
      thread.setDaemon(false);
      return thread;
    });
    executor.allowCoreThreadTimeOut(true);
  }

  /** False once the driver has stopped or aborted. No further callback may begin then. */
  public boolean isRunning() {
    return lifecycle.isRunning();
  }

  /** Blocks while the queue is full, which applies backpressure to the event stream. */
  public synchronized void post(int bytes, Callback callback) {
    while (lifecycle.isRunning() && !Threads.await(this, 100, () -> queuedBytes < MAX_QUEUED_BYTES)) {
      if (Thread.currentThread().isInterrupted()) return;
    }
    if (!lifecycle.isRunning()) return;
    queuedBytes += bytes + OVERHEAD_BYTES;
    executor.execute(() -> {
      release(bytes + OVERHEAD_BYTES);
      if (lifecycle.isRunning()) invoke(callback);
    });
  }

  /** Runs the error callback of an aborted driver, and lets join() return when it ends or times out. */
  public void postLast(Callback callback) {
    lifecycle.finishWithin(LAST_CALLBACK_TIMEOUT_MS);
    executor.execute(() -> {
      invoke(callback);
      lifecycle.finish();
    });
  }

  private synchronized void release(int bytes) {
    queuedBytes -= bytes;
    notifyAll();
  }

  private void invoke(Callback callback) {
    try {
      callback.run();
    } catch (Throwable error) {
      Log.print("aborting, because a callback failed");
      error.printStackTrace();
      abort.run();
    }
  }
}
