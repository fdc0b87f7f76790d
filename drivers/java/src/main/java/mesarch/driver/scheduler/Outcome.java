package mesarch.driver.scheduler;

import java.util.regex.Pattern;

/** The meaning of a master's response to a call. */
enum Outcome {
  APPLIED,
  /** The call was not applied, and repeating it would not help. */
  REJECTED,
  /** The call was not applied, because the master no longer has the subscription. */
  NOT_SUBSCRIBED,
  /** The call was not applied, and may succeed later. */
  RETRY,
  /** The call may have been applied. */
  UNKNOWN;

  private static final Pattern NO_SUBSCRIPTION = Pattern.compile("Framework (cannot be found|is not subscribed)|The stream ");

  static Outcome of(int status, String text) {
    if (status / 100 == 2) return APPLIED;
    if (status == 307 || ((status == 400 || status == 403) && NO_SUBSCRIPTION.matcher(text).lookingAt())) return NOT_SUBSCRIBED;
    if (status == 401 || status == 404 || status == 408 || status == 429 || status == 503) return RETRY;
    return status / 100 == 4 || status == 501 ? REJECTED : UNKNOWN;
  }

  boolean isFinal() {
    return this == APPLIED || this == REJECTED;
  }
}
