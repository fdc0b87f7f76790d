/** Decides whose share of a pool a caller uses (13.17). */
import type { Consumer, Tier } from "../../../util/base/shares.ts";
import type { Caller } from "../access/caller.ts";

const TIERS: { readonly [K in NonNullable<Caller["kind"]>]: Tier } = {
  admin: "admin",
  master: "admin",
  itself: "admin",
  agent: "node",
  executor: "node",
  framework: "user",
  reader: "user",
  viewer: "user",
  operator: "user",
  deployer: "user",
  anybody: "unauthenticated",
};

/**
 * A caller is counted by its principal, however many connections it opens, or by its address if it has no principal. All
 * executors of a framework count together, because a framework can start any number of them.
 */
export function consumerOf({ kind, principal, frameworkId, address = "" }: Caller): Consumer {
  const name = frameworkId ?? principal;
  return { key: name === "" ? `${kind ?? "open"} at ${address}` : `${kind ?? "open"} ${name}`, tier: kind === undefined ? "open" : TIERS[kind] };
}

/** Adds the address to a caller without a principal. `peer` is "address:port". */
export function withAddress<C extends Caller>(caller: C, peer: string): C {
  return caller.principal === "" ? { ...caller, address: peer.slice(0, Math.max(0, peer.lastIndexOf(":"))) } : caller;
}
