/** Tracks what the ingresses report. */
import { type FeedRequest, POLL_MS } from "../../../routing/feed.ts";
import type { IngressStatus } from "../../../routing/table.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import { contactTime, type State } from "../state.ts";
import { awaitedIngresses, ingressKey, MAX_INGRESSES, mayLackIngresses, noteIngress } from "./known-ingresses.ts";
import type { Ingress } from "./routing-state.ts";

/** The report of a process that has not polled for this long is out of date. */
const EXPIRY_MS = 3 * POLL_MS;
/** The least time that ingresses get to find a new term. The stored list lacks those that only an earlier release has seen. */
const RECONNECT_MS = 3_000;

/** Returns whether the ingress is new. It should then get no table before the machine's next output is stored. */
export function reportIngress(state: State, { id, applied, received: _received, sharesCertificates: _shares, ...status }: FeedRequest): boolean {
  const { ingresses } = state.routing;
  const appliedRevision = applied?.feed === state.settings.idPrefix ? applied.revision : -1;
  const earlier = ingresses.get(id);
  ingresses.delete(id);
  ingresses.set(id, { ...status, appliedRevision, seenAt: state.now });
  if (ingresses.size > MAX_INGRESSES) ingresses.delete(ingresses.keys().next().value!);
  forgetOtherKeys(state, status, earlier);
  return noteIngress(state, ingressKey(status));
}

/**
 * An ingress reports a port only while it is open, so its key changes while HAProxy restarts. This forgets the earlier key of the same
 * process, and the keys of the same host with fewer ports, so that no kill waits for them. A key stays if a live process has it.
 */
function forgetOtherKeys(state: State, status: IngressStatus, earlier: Ingress | undefined): void {
  const { known } = state.routing;
  const closed = [{ httpPort: undefined }, { httpsPort: undefined }, { httpPort: undefined, httpsPort: undefined }];
  const keys = [earlier ?? status, ...closed.map((ports) => ({ ...status, ...ports }))].map(ingressKey);
  for (const key of keys.filter((each) => each !== ingressKey(status) && known.byKey.has(each))) {
    if (liveIngresses(state).some((other) => ingressKey(other) === key)) continue;
    known.byKey.delete(key);
    known.isChanged = true;
  }
}

export function liveIngresses({ routing, now }: State): Ingress[] {
  return [...routing.ingresses.values()].filter(({ seenAt }) => seenAt > now - EXPIRY_MS);
}

/** Whether each ingress of the earlier terms has reached this one, or has been given up. */
export function areIngressesKnown(state: State): boolean {
  if (contactTime(state) < RECONNECT_MS || mayLackIngresses(state)) return false;
  return awaitedIngresses(state).every((key) => state.routing.known.byKey.get(key)!.hasReported);
}

export function isAppliedEverywhere(state: State, revision: number): boolean {
  const live = liveIngresses(state);
  if (!areIngressesKnown(state) || live.some(({ appliedRevision }) => appliedRevision < revision)) return false;
  const liveKeys = new Set(live.map(ingressKey));
  return awaitedIngresses(state).every((key) => liveKeys.has(key));
}

export function backendId(taskId: string): string {
  return parseTaskId(taskId).uuid.replaceAll("-", "");
}
