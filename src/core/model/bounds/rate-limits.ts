/** Limits on framework calls per second, by principal, in the format of Mesos. */
import type { Checked } from "../checked.ts";
import { readConfigTree, type ConfigNode } from "../config-node.ts";

export interface Rate {
  readonly perSecond: number;
  /** The maximum number of queued calls. */
  readonly capacity: number;
}

export interface RateLimits {
  /** An undefined value means that the principal is unlimited. */
  readonly byPrincipal: ReadonlyMap<string, Rate | undefined>;
  /** The limit that all other principals share. Undefined if they are unlimited. */
  readonly others: Rate | undefined;
}

export function readRateLimits(value: unknown): Checked<RateLimits> {
  return readConfigTree(value, (root) => {
    const {
      limits,
      aggregate_default_qps: qps,
      aggregate_default_capacity: capacity,
    } = root.members(["limits", "aggregate_default_qps", "aggregate_default_capacity"]);
    const byPrincipal = new Map<string, Rate | undefined>();
    for (const entry of limits?.items() ?? []) {
      const given = entry.members(["principal", "qps", "capacity"]);
      const principal = given.principal?.text() || entry.fail("principal is missing");
      if (byPrincipal.has(principal)) entry.fail("an earlier entry has the same principal");
      byPrincipal.set(principal, rateOf(given.qps, given.capacity));
    }
    return { byPrincipal, others: rateOf(qps, capacity) };
  });
}

function rateOf(qps: ConfigNode | undefined, capacity: ConfigNode | undefined): Rate | undefined {
  const most = capacity?.amount() ?? Infinity;
  return qps && { perSecond: qps.amount(), capacity: most };
}
