/** Sends queries straight to the leader while the browser can reach it. A query that a standby relays costs the leader a new connection. */
import { SESSION_PATH } from "../../core/model/browser/browser-api.ts";

export interface LeaderRoute {
  readonly origin: string;
  /** Aborts when another master leads, so that no query keeps waiting for one that hangs. */
  readonly signal: AbortSignal;
}

let candidate: { readonly origin: string; readonly abort: AbortController } | undefined;
let route: LeaderRoute | undefined;

/** Undefined until the leader has responded to a probe. Behind a proxy or a tunnel it never does. */
export function leaderRoute(): LeaderRoute | undefined {
  return route?.signal.aborted ? undefined : route;
}

/** `origin` is undefined if there is no leader, or if it is the current master anyway. */
export function setLeader(origin: string | undefined): void {
  if (origin === candidate?.origin) return;
  candidate?.abort.abort();
  candidate = origin === undefined ? undefined : { origin, abort: new AbortController() };
  if (candidate === undefined) return;
  const probed = { origin: candidate.origin, signal: candidate.abort.signal };
  fetch(probed.origin + SESSION_PATH, { signal: probed.signal, credentials: "omit" }).then(
    ({ ok }) => void (ok && !probed.signal.aborted && (route = probed)),
    () => {},
  );
}

/** Stops using a route that has failed, until the next change of leader. */
export function abandonRoute(failed: LeaderRoute): void {
  if (route === failed) route = undefined;
}
