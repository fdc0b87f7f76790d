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
  UNKNOWN,
  /** The call failed in the master, and may have been applied. It is not repeated, because it would block all later calls. */
  FAILED;

  private static final Pattern NO_SUBSCRIPTION = Pattern.compile("Framework (cannot be found|is not subscribed)|The stream ");
  /** The subscription ended during an ACCEPT of several steps, some of which may have launched tasks. */
  private static final int PARTLY_APPLIED = 409;

  static Outcome of(int status, String text) {
    if (status / 100 == 2) return APPLIED;
    if (status == PARTLY_APPLIED) return UNKNOWN;
    if (status == 307 || ((status == 400 || status == 403) && NO_SUBSCRIPTION.matcher(text).lookingAt())) return NOT_SUBSCRIBED;
    if (status == 401 || status == 404 || status == 408 || status == 429 || status == 503) return RETRY;
    if (status == 500) return FAILED;
    return status / 100 == 4 || status == 501 ? REJECTED : UNKNOWN;
  }

  boolean isFinal() {
    return this == APPLIED || isError();
  }

  boolean isError() {
    return this == REJECTED || this == FAILED;
  }
}
