/** The arithmetic of a writer's lease (21.6). Times are those of the watchdog's clock. */

export interface LeaseTerm {
  readonly lengthMs: number;
  /** It is -Infinity before the first renewal. */
  readonly until: number;
}

/** How often a copy renews, and how often the writer checks whether it does. */
export function renewalIntervalMs({ lengthMs }: Pick<LeaseTerm, "lengthMs">): number {
  return lengthMs / 10;
}

/** The end of the lease after a message that was sent at `sentAt` has been answered. */
export function renewedUntil({ lengthMs, until }: LeaseTerm, sentAt: number): number {
  return Math.max(until, sentAt + lengthMs);
}

/** A copy returns each token one interval later, so its renewals leave at least eight tenths. Below seven, the framework is asked. */
export function needsAcknowledgement({ lengthMs, until }: LeaseTerm, now: number): boolean {
  return until - now < 0.7 * lengthMs;
}

/** A task does not start on the last part of a lease. */
export function allowsStart({ lengthMs, until }: LeaseTerm, now: number): boolean {
  return until - now >= lengthMs / 2;
}
