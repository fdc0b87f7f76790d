/** Tracks what the ingresses report. */
import { type FeedRequest, POLL_MS } from "../../../routing/feed.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import type { State } from "../state.ts";
import type { Ingress } from "./routing-state.ts";

/** An ingress that has not polled for this long is no longer waited for. */
const EXPIRY_MS = 3 * POLL_MS;
/** The time that ingresses get to find a new term. */
const RECONNECT_MS = 3_000;
const MAX_INGRESSES = 256;

export function reportIngress(state: State, { id, applied, received: _received, sharesCertificates: _shares, ...status }: FeedRequest): void {
  const { ingresses } = state.routing;
  const appliedRevision = applied?.feed === state.settings.idPrefix ? applied.revision : -1;
  ingresses.delete(id);
  ingresses.set(id, { ...status, appliedRevision, seenAt: state.now });
  if (ingresses.size > MAX_INGRESSES) ingresses.delete(ingresses.keys().next().value!);
}

export function liveIngresses({ routing, now }: State): Ingress[] {
  return [...routing.ingresses.values()].filter(({ seenAt }) => seenAt > now - EXPIRY_MS);
}

export function areIngressesKnown({ routing: { servingSince = Infinity }, now }: State): boolean {
  return now >= servingSince + RECONNECT_MS;
}

export function isAppliedEverywhere(state: State, revision: number): boolean {
  return areIngressesKnown(state) && liveIngresses(state).every(({ appliedRevision }) => appliedRevision >= revision);
}

export function backendId(taskId: string): string {
  return parseTaskId(taskId).uuid.replaceAll("-", "");
}
