/**
 * Remembers the ingresses across takeovers, so that a new term knows for which ones its kills must wait.
 *
 * Without a complete list, a term waits for the whole limit of a drain. A write that adds bytes would block all others while etcd is
 * nearly full. So the record is padded, is created or enlarged only together with an instance's record, and is deleted if it is too small.
 */
import { POLL_MS } from "../../../routing/feed.ts";
import type { IngressStatus } from "../../../routing/table.ts";
import { currentLineage } from "../instances/task-ids.ts";
import { type IngressesRecord, keys } from "../records.ts";
import { contactTime, type State } from "../state.ts";

export const MAX_INGRESSES = 256;
/** HAProxy outlives the ingress's daemon, so an ingress that has left is remembered for this long. */
export const DEPARTED_MS = 3_600_000;
const MIN_RECORD_BYTES = 1_024;

/** It stays the same when the daemon restarts. */
export function ingressKey({ host, httpPort, httpsPort }: Pick<IngressStatus, "host" | "httpPort" | "httpsPort">): string {
  return `${host} ${httpPort} ${httpsPort}`;
}

export function loadIngresses(state: State, { completeIn, ingresses }: IngressesRecord, bytes: number): void {
  const { known } = state.routing;
  known.recordBytes = bytes;
  // A backup lacks the ingresses that were added after it.
  known.wasLoaded = completeIn === currentLineage(state);
  known.isChanged = !known.wasLoaded;
  for (const { key, leftAt } of ingresses) known.byKey.set(key, { seenAt: 0, hasReported: false, leftAt: leftAt && Math.min(leftAt, state.now) });
}

/** Returns whether the list lacked the ingress, or had it as one that has left. */
export function noteIngress(state: State, key: string): boolean {
  const { known } = state.routing;
  const isNew = !known.byKey.has(key) || known.byKey.get(key)!.leftAt !== undefined;
  known.byKey.delete(key);
  known.byKey.set(key, { seenAt: contactTime(state), hasReported: true, leftAt: undefined });
  if (known.byKey.size > MAX_INGRESSES) known.byKey.delete(known.byKey.keys().next().value!);
  known.isChanged ||= isNew;
  return isNew;
}

/** Returns the keys of the ingresses that may still follow the table. */
export function awaitedIngresses(state: State): string[] {
  const since = contactTime(state) - state.settings.drainMs;
  return [...state.routing.known.byKey].flatMap(([key, { seenAt, leftAt }]) => (leftAt === undefined && seenAt > since ? [key] : []));
}

/** Whether an ingress that is not in the list may use a table of an earlier term. */
export function mayLackIngresses(state: State): boolean {
  const { known } = state.routing;
  return !known.wasLoaded && known.hadRoutes && contactTime(state) < state.settings.drainMs;
}

/** Returns the host of an ingress that has left recently without reaching this term, so that its traffic is unknown. */
export function departedEarlier({ routing, now }: State): string | undefined {
  const departed = routing.known.byKey.entries().find(([, { hasReported, leftAt = -Infinity }]) => !hasReported && now < leftAt + DEPARTED_MS);
  return departed?.[0].split(" ")[0];
}

/** Call it after the other writes of a step. Returns when to call it again. */
export function reviewIngresses(state: State): number | undefined {
  const { known } = state.routing;
  const since = contactTime(state) - state.settings.drainMs;
  let isAnyAwaited = false;
  for (const [key, ingress] of known.byKey) {
    if (ingress.leftAt !== undefined) {
      if (state.now >= ingress.leftAt + DEPARTED_MS) known.byKey.delete(key);
    } else if (ingress.seenAt > since) isAnyAwaited = true;
    else [ingress.leftAt, known.isChanged] = [state.now, true];
  }
  if (known.isChanged && state.routing.servingSince !== undefined) storeIngresses(state);
  return isAnyAwaited ? state.now + POLL_MS : undefined;
}

function storeIngresses(state: State): void {
  const { known, claimsByService, survivingServices } = state.routing;
  const isNeeded = claimsByService.size + survivingServices.size > 0;
  const mayGrow = isNeeded && !state.isStoreFull && state.writes.some(({ key, value }) => value !== null && key.startsWith(keys.instance("")));
  const isComplete = !mayLackIngresses(state);
  // An incomplete list is stored only to reserve its room.
  if (known.recordBytes === 0 ? !mayGrow : !isComplete) return;
  const ingresses = Array.from(known.byKey, ([key, { leftAt }]) => ({ key, leftAt }));
  const json = JSON.stringify({ completeIn: isComplete ? currentLineage(state) : undefined, ingresses } satisfies IngressesRecord);
  const bytes = Buffer.byteLength(json);
  if (bytes > known.recordBytes) known.recordBytes = mayGrow ? Math.max(MIN_RECORD_BYTES, 2 * bytes) : 0;
  if (known.recordBytes === 0) return state.delete(keys.ingresses);
  known.isChanged = !isComplete;
  state.put("", keys.ingresses, new TextEncoder().encode(json + " ".repeat(known.recordBytes - bytes)));
}
