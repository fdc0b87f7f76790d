/** Whoever waits for a leader is told when it is the store that is missing. */
import type { LeaderViews } from "../../api/master/leader-views.ts";
import { delay } from "../../util/async/abort.ts";
import { untilTick } from "../../util/async/clock.ts";
import type { LeaseKeeper } from "../election/lease-keeper.ts";
import type { MasterDeps } from "../master.ts";

const LOOK_MS = 1_000;
/** Longer than an election in the store takes. */
const SILENT_MS = 3_000;

/** Looks, until aborted, whether the store answers; says why not, once and again when that changes, and when it does again. */
export async function tellOutages({ clock, telemetry: { log }, storeTrouble }: MasterDeps, views: LeaderViews, lease: LeaseKeeper, signal: AbortSignal): Promise<void> {
  const startedAt = clock.now();
  for (let said = ""; !signal.aborted && storeTrouble !== undefined; await delay(untilTick(clock, LOOK_MS), signal, clock).catch(() => {})) {
    const reason = clock.now() - Math.max(lease.answeredUntil, startedAt) > SILENT_MS ? storeTrouble() : "";
    if (reason === said) continue;
    if (reason === "") log.info("etcd can be reached again");
    else log.warn(reason);
    views.obstacleIs(reason, "store");
    said = reason;
  }
}
