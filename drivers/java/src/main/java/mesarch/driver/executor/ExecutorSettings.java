package mesarch.driver.executor;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import mesarch.driver.http.Address;

/** The settings that an agent passes to an executor in its environment. */
public final class ExecutorSettings {
  private static final Pattern DURATION = Pattern.compile("(\\d+(?:\\.\\d+)?)(ns|us|ms|secs|mins|hrs|days|weeks)");
  private static final List<String> UNITS = Arrays.asList("ns", "us", "ms", "secs", "mins", "hrs", "days", "weeks");
  private static final double[] UNIT_MS = {1e-6, 1e-3, 1, 1e3, 60e3, 3_600e3, 86_400e3, 604_800e3};

  final Address agent;
  final String frameworkId;
  final String executorId;
  /** How long the executor waits for its agent to return. */
  final long recoveryTimeoutMs;
  final long shutdownGraceMs;

  /** Throws IllegalArgumentException if a variable is missing or invalid. */
  public ExecutorSettings(Map<String, String> env) {
    agent = Address.parseList(required(env, "MESOS_AGENT_ENDPOINT"), 5051).get(0);
    frameworkId = required(env, "MESOS_FRAMEWORK_ID");
    executorId = required(env, "MESOS_EXECUTOR_ID");
    recoveryTimeoutMs = durationMs(env, "MESOS_RECOVERY_TIMEOUT", "15mins");
    shutdownGraceMs = durationMs(env, "MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", "5secs");
  }

  private static String required(Map<String, String> env, String name) {
    String value = env.getOrDefault(name, "");
    if (value.isEmpty()) throw new IllegalArgumentException(name + " is not set; an executor must be started by an agent");
    return value;
  }

  private static long durationMs(Map<String, String> env, String name, String fallback) {
    Matcher match = DURATION.matcher(env.getOrDefault(name, fallback));
    if (!match.matches()) throw new IllegalArgumentException(name + " is not a duration such as " + fallback);
    return (long) (Double.parseDouble(match.group(1)) * UNIT_MS[UNITS.indexOf(match.group(2))]);
  }
}
