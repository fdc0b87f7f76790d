package mesarch.driver.runtime;

import java.util.concurrent.ThreadLocalRandom;

/** Exponential backoff with jitter, from 50 ms to 1 s. */
public final class Backoff {
  private static final long FIRST_MS = 50;
  private static final long MAX_MS = 1_000;
  private long limitMs = FIRST_MS;

  public long nextMs() {
    long delay = ThreadLocalRandom.current().nextLong(limitMs / 2, limitMs + 1);
    limitMs = Math.min(limitMs * 2, MAX_MS);
    return delay;
  }

  public void reset() {
    limitMs = FIRST_MS;
  }
}
