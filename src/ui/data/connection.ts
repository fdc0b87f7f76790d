/** Follows the event stream of the current master. It drives the live queries, and detects a master that has failed. */
import { signal } from "@preact/signals";
import { type ChangeSummary, type MasterOrigin, OPERATOR_PATH } from "../../core/model/browser/browser-api.ts";
import { ApiError, isUnavailable } from "./api-error.ts";
import { refreshAll, reportChanges } from "./changes.ts";
import { request } from "./client.ts";
import { setLeader } from "./leader-route.ts";
import { jsonLines } from "./lines.ts";
import { currentOrigin, learnMasters, leaveMaster } from "./masters.ts";
import { backoffMs } from "../../util/base/backoff.ts";

export type Connection =
  | { readonly state: "connecting" }
  | { readonly state: "live"; readonly master: string; readonly leader: string }
  | { readonly state: "leaderless"; readonly master: string; readonly obstacle: string | undefined }
  /** A master responds, but refuses the stream. Pages still refresh at their intervals. */
  | { readonly state: "polling"; readonly reason: string }
  | { readonly state: "offline"; readonly sinceMs: number };

export const connection = signal<Connection>({ state: "connecting" });

let latestMasters: readonly MasterOrigin[] = [];

/** The current master comes first if it is a standby, because the browser is known to reach it. */
export function standbyOrigins(): string[] {
  const { value } = connection;
  if (value.state !== "live") return [];
  const others = latestMasters.filter(({ name }) => name !== value.leader && name !== value.master).map(({ origin }) => origin);
  return value.master === value.leader ? others : [currentOrigin(), ...others];
}

/** A master sends a line at least every two seconds. */
const SILENCE_MS = 6_000;
const RETRY_MS = 250;
const RETRY_MAX_MS = 5_000;

/** Follows the stream while the tab is visible: all tabs share six connections to a master. Returns a function that stops it. */
export function followCluster(): () => void {
  let following = new AbortController();
  const restart = (): void => {
    following.abort();
    following = new AbortController();
    if (!document.hidden) void follow(following.signal);
  };
  document.addEventListener("visibilitychange", restart);
  restart();
  return () => {
    document.removeEventListener("visibilitychange", restart);
    following.abort();
  };
}

async function follow(stop: AbortSignal): Promise<void> {
  let failures = 0;
  let lastLineMs = Date.now();
  while (!stop.aborted) {
    const leaveIfSilent = (): ReturnType<typeof setInterval> => setInterval(() => leaveMaster(currentOrigin()), SILENCE_MS);
    let watchdog = leaveIfSilent();
    try {
      let isFirst = true;
      for await (const line of jsonLines<ChangeSummary>(await request(`${OPERATOR_PATH}/events`, { signal: stop }))) {
        clearInterval(watchdog);
        watchdog = leaveIfSilent();
        failures = 0;
        lastLineMs = Date.now();
        receive(line, isFirst);
        isFirst = false;
      }
    } catch (error) {
      if (stop.aborted) return;
      if (error instanceof ApiError && error.kind !== "unavailable") update({ state: "polling", reason: error.message });
      else if (failures > 0) update({ state: "offline", sinceMs: lastLineMs });
      // A master that is shutting down, or a proxy in front of a dead one, responds with 503.
      if (isUnavailable(error) && error.code !== "network") leaveMaster(currentOrigin());
    } finally {
      clearInterval(watchdog);
    }
    await new Promise((resolve) => setTimeout(resolve, backoffMs(failures++, RETRY_MS, RETRY_MAX_MS)));
  }
}

function receive({ master, leader, obstacle, masters, changed }: ChangeSummary, isFirst: boolean): void {
  learnMasters(masters);
  latestMasters = masters;
  setLeader(leader === master ? undefined : masters.find(({ name }) => name === leader)?.origin);
  const isStarting = connection.value.state === "connecting";
  const hasChanged = update(leader === "" ? { state: "leaderless", master, obstacle } : { state: "live", master, leader });
  // Changes may have been missed between two streams.
  if ((isFirst || hasChanged) && !isStarting) refreshAll();
  else reportChanges(changed);
}

function update(next: Connection): boolean {
  const hasChanged = JSON.stringify(next) !== JSON.stringify(connection.value);
  if (hasChanged) connection.value = next;
  return hasChanged;
}
