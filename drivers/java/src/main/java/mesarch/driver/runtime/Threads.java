package mesarch.driver.runtime;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;

/** Background threads, which never keep the JVM alive, and timed waits. */
public final class Threads {
  /** The work of a thread. Interruption ends it silently. */
  public interface Body {
    void run() throws InterruptedException;
  }

  private Threads() {}

  public static Thread start(String name, Body body) {
    Thread thread = new Thread(() -> {
      try {
        body.run();
      } catch (InterruptedException stopped) {
        // The owner of the thread has closed.
      }
    }, "mesarch-" + name);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  /** Runs `body` on a new thread, and waits for it uninterruptibly. Returns false if it is still running after the timeout. */
  public static boolean runWithin(String name, long timeoutMs, Body body) {
    AtomicBoolean isDone = new AtomicBoolean();
    start(name, () -> {
      try {
        body.run();
      } finally {
        synchronized (isDone) {
          isDone.set(true);
          isDone.notifyAll();
        }
      }
    });
    synchronized (isDone) {
      return awaitUninterruptibly(isDone, timeoutMs, isDone::get);
    }
  }

  /** Like {@link #await}, but an interrupt does not end the wait. The thread's interrupt flag is preserved. */
  public static boolean awaitUninterruptibly(Object monitor, long timeoutMs, BooleanSupplier condition) {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    boolean interrupted = false;
    try {
      while (!await(monitor, TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime()), condition)) {
        if (!Thread.interrupted()) return false;
        interrupted = true;
      }
      return true;
    } finally {
      if (interrupted) Thread.currentThread().interrupt();
    }
  }

  /** Waits on a monitor that the caller holds until the condition is true, the time is up, or the thread is interrupted. */
  public static boolean await(Object monitor, long timeoutMs, BooleanSupplier condition) {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    try {
      while (!condition.getAsBoolean()) {
        long left = deadline - System.nanoTime();
        if (left <= 0) return false;
        TimeUnit.NANOSECONDS.timedWait(monitor, left);
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
