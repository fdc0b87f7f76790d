/**
 * Remembers the ingresses across takeovers, so that a new term knows for which ones its kills must wait.
 *
 * Without a complete list, a term waits for the whole limit of a drain. A write that adds bytes would block all others while etcd is
 * nearly full. So the record is padded, is created or enlarged only together with an instance or a version, and is deleted if it is too small.
 */
import { POLL_MS } from "../../../../routing/feed.ts";
import type { IngressStatus } from "../../../../routing/table.ts";
import { currentLineage } from "../../../machine/instances/task-ids.ts";
import { keys } from "../../../machine/records.ts";
import { contactTime, type State } from "../../../machine/state.ts";
import { type IngressesRecord, routingKeys } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";

export const MAX_INGRESSES = 256;
/** HAProxy outlives the ingress's daemon, so an ingress that has left is reported for this long. It stays in the list until an admin forgets it. */
export const DEPARTED_MS = 3_600_000;
const MIN_RECORD_BYTES = 1_024;

/** It stays the same when the daemon restarts. */
export function ingressKey({ host, httpPort, httpsPort }: Pick<IngressStatus, "host" | "httpPort" | "httpsPort">): string {
  return `${host} ${httpPort} ${httpsPort}`;
}

export function loadIngresses(state: State, { completeIn, ingresses }: IngressesRecord, bytes: number): void {
  const { known } = state.of(RoutingState);
  known.recordBytes = bytes;
  // A backup lacks the ingresses that were added after it.
  known.wasLoaded = completeIn === currentLineage(state);
  known.isChanged = !known.wasLoaded;
  for (const { key, leftAt } of ingresses) known.byKey.set(key, { seenAt: 0, hasReported: false, leftAt: leftAt && Math.min(leftAt, state.now) });
}

/** Returns whether the list lacked the ingress, or had it as one that has left. */
export function noteIngress(state: State, key: string): boolean {
  const { known } = state.of(RoutingState);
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
  return [...state.of(RoutingState).known.byKey].flatMap(([key, { seenAt, leftAt }]) => (leftAt === undefined && seenAt > since ? [key] : []));
}

/** Whether an ingress that is not in the list may use a table of an earlier term. */
export function mayLackIngresses(state: State): boolean {
  const { known } = state.of(RoutingState);
  return !known.wasLoaded && known.hadRoutes && contactTime(state) < state.settings.drainMs;
}

/** Returns the host of an ingress that has left recently without reaching this term, so that its traffic is unknown. */
export function departedEarlier(state: State): string | undefined {
  const departed = state
    .of(RoutingState)
    .known.byKey.entries()
    .find(([, { hasReported, leftAt = -Infinity }]) => !hasReported && state.now < leftAt + DEPARTED_MS);
  return departed?.[0].split(" ")[0];
}

/** Call it after the other writes of a step. Returns when to call it again. */
export function reviewIngresses(state: State): number | undefined {
  const { known } = state.of(RoutingState);
  const since = contactTime(state) - state.settings.drainMs;
  let isAnyAwaited = false;
  for (const ingress of known.byKey.values()) {
    if (ingress.leftAt !== undefined) continue;
    if (ingress.seenAt > since) isAnyAwaited = true;
    else [ingress.leftAt, known.isChanged] = [state.now, true];
  }
  if (known.isChanged && state.servingSince !== undefined) storeIngresses(state);
  return isAnyAwaited ? state.now + POLL_MS : undefined;
}

function storeIngresses(state: State): void {
  const { known, claimsByService } = state.of(RoutingState);
  const isNeeded = claimsByService.size + state.orphans.survivingServices.size > 0;
  const addsBytes = (key: string): boolean => key.startsWith(keys.instance("")) || key.startsWith("version/");
  const mayGrow = isNeeded && !state.isStoreFull && state.writes.some(({ key, value }) => value !== null && addsBytes(key));
  const isComplete = !mayLackIngresses(state);
  // An incomplete list is stored only to reserve its room.
  if (known.recordBytes === 0 ? !mayGrow : !isComplete) return;
  const ingresses = Array.from(known.byKey, ([key, { leftAt }]) => ({ key, leftAt }));
  const json = JSON.stringify({ completeIn: isComplete ? currentLineage(state) : undefined, ingresses } satisfies IngressesRecord);
  const bytes = Buffer.byteLength(json);
  if (bytes > known.recordBytes) known.recordBytes = mayGrow ? Math.max(MIN_RECORD_BYTES, 2 * bytes) : 0;
  if (known.recordBytes === 0) return state.delete(routingKeys.ingresses);
  known.isChanged = !isComplete;
  state.put("", routingKeys.ingresses, new TextEncoder().encode(json + " ".repeat(known.recordBytes - bytes)));
}
