package mesarch.driver.scheduler;

import java.util.Locale;
import java.util.Map;

/** Which callbacks a scheduler gets when its subscription ends and is renewed. See docs/mesos/java.md. */
public enum FailoverCallbacks {
  /** Like MESOS, but the driver rescinds the offers itself, and calls `disconnected` only if the outage lasts. */
  QUIET,
  /** `disconnected`, and then `registered` if another master leads (MESOS-786), or else `reregistered`. */
  MESOS,
  /** `disconnected`, and then always `reregistered`. */
  REREGISTERED;

  private static final String VARIABLE = "MESARCH_FAILOVER_CALLBACKS";

  /** Throws IllegalArgumentException if the variable has an unknown value. */
  public static FailoverCallbacks of(Map<String, String> env) {
    String value = env.getOrDefault(VARIABLE, "");
    if (value.isEmpty()) return QUIET;
    for (FailoverCallbacks each : values()) if (each.name().toLowerCase(Locale.ROOT).equals(value)) return each;
    throw new IllegalArgumentException(VARIABLE + " must be quiet, mesos or reregistered, not '" + value + "'");
  }
}
