/** How many calls a second frameworks may make, by their principal, in the form of Mesos. */
import type { Checked } from "./checked.ts";
import { readWritten, type Written } from "./written.ts";

export interface Rate {
  readonly perSecond: number;
  /** Calls that may wait for their turn. */
  readonly capacity: number;
}

export interface RateLimits {
  /** Undefined for one that has no limit. */
  readonly byPrincipal: ReadonlyMap<string, Rate | undefined>;
  /** Of all others together; undefined: they have none. */
  readonly others: Rate | undefined;
}

export function readRateLimits(value: unknown): Checked<RateLimits> {
  return readWritten(value, (whole) => {
    const {
      limits,
      aggregate_default_qps: qps,
      aggregate_default_capacity: capacity,
    } = whole.members(["limits", "aggregate_default_qps", "aggregate_default_capacity"]);
    const byPrincipal = new Map<string, Rate | undefined>();
    for (const entry of limits?.items() ?? []) {
      const given = entry.members(["principal", "qps", "capacity"]);
      const principal = given.principal?.text() || entry.wrong("principal is missing");
      if (byPrincipal.has(principal)) entry.wrong("an earlier entry has the same principal");
      byPrincipal.set(principal, rateOf(given.qps, given.capacity));
    }
    return { byPrincipal, others: rateOf(qps, capacity) };
  });
}

function rateOf(qps: Written | undefined, capacity: Written | undefined): Rate | undefined {
  const most = capacity?.amount() ?? Infinity;
  return qps && { perSecond: qps.amount(), capacity: most };
}
