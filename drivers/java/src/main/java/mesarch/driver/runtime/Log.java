package mesarch.driver.runtime;

import java.net.UnknownHostException;

/** Logs to standard error, as libmesos does. The framework's logging library is unknown. */
public final class Log {
  private Log() {}

  public static void print(String message) {
    System.err.println(java.time.Instant.now() + " mesarch driver: " + message);
  }

  public static String describe(Exception error) {
    if (error instanceof UnknownHostException) return "unknown host " + error.getMessage();
    return error.getMessage() == null ? error.toString() : error.getMessage();
  }
}
