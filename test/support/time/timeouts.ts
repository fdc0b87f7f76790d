/**
 * The longest time that a test waits for one condition. The limit only turns a hang into an error message, so it is far above
 * any real wait: a cluster starts ten times slower while the other test files use the processors.
 */
export const WAIT_TIMEOUT_MS = 180_000;

/** Options for `connectScheduler`, whose calls otherwise fail after an outage of 30 s. */
export const SCHEDULER_TIMEOUTS = { connectTimeoutMs: WAIT_TIMEOUT_MS, timeoutMs: WAIT_TIMEOUT_MS } as const;
