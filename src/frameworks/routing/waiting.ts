/** An ingress's report of the routes that wait for a reload. It must fit into a URL, so it has digests of their names. */
import { hash } from "node:crypto";
import type { WaitingOwner, WaitReason } from "./table.ts";

const MAX_OWNERS = 12;
/** A full list means that any route of the owner may be waiting. */
const MAX_NAMES = 8;

const digestOf = (name: string | number): string => hash("sha256", String(name)).slice(0, 8);

/** @param names host names and public ports. */
export function waitingOwner(owner: string, reason: WaitReason, names: ReadonlySet<string | number>): WaitingOwner {
  return { owner: digestOf(owner), reason, names: [...names.values().take(MAX_NAMES).map(digestOf)] };
}

export function boundedWaiting(waiting: readonly WaitingOwner[]): readonly WaitingOwner[] {
  return waiting.slice(0, MAX_OWNERS);
}

/** `isCertain` is false if the report shows only that many routes of the owner wait. */
export function findWait(
  waiting: readonly WaitingOwner[],
  owner: string,
  name: string | number,
): { reason: WaitReason; isCertain: boolean } | undefined {
  if (waiting.length === 0) return undefined;
  const ownerDigest = digestOf(owner);
  const entry = waiting.find((each) => each.owner === ownerDigest);
  if (entry === undefined) return undefined;
  const isCertain = entry.names.includes(digestOf(name));
  return isCertain || entry.names.length >= MAX_NAMES ? { reason: entry.reason, isCertain } : undefined;
}
