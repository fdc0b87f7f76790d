/** Labels that mesarch gives a meaning. */

/** On the framework of a drill: its id. */
export const DRILL_LABEL = "mesarch.drill";

/** On a framework that nobody comes back for, with any value: it is over when its tasks are. */
export const DETACHED_LABEL = "mesarch.detached";

/** On a last status: the exit status, a number, or `128 + n` for signal n. */
export const EXIT_STATUS_LABEL = "mesarch.exit_status";
