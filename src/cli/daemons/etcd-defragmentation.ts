/** Each master defragments the etcd member that `mesarch setup` or `mesarch join` created on its host. */
import { statfs } from "node:fs/promises";
import { resolve } from "node:path";
import { delay } from "../../util/async/abort.ts";
import { backgroundClock, type Clock } from "../../util/async/clock.ts";
import { adminFailure } from "../../master/etcd/admin.ts";
import { defragmentIfWorthwhile } from "../../master/etcd/defragment.ts";
import { isDenied } from "../../master/etcd/faults.ts";
import type { ChoreFailures } from "../../master/reporting/chore-failures.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { MasterConfig } from "../config/master-options.ts";
import { etcdAccess } from "./etcd-access.ts";

const CHECK_INTERVAL_MS = 600_000;

interface Context {
  /** A defragmentation would block the member until the snapshot has been sent. */
  readonly backups: { readonly isSaving: boolean };
  readonly chores: ChoreFailures;
  readonly log: Pick<Logger, "info" | "warn">;
  readonly signal: AbortSignal;
  readonly clock?: Clock;
}

/** Resolves when the signal aborts, or immediately if others manage this etcd. */
export async function keepEtcdDefragmented(config: MasterConfig, { backups, chores, log, signal, clock = backgroundClock }: Context): Promise<void> {
  if (config.etcdCaKey === undefined || config.etcdMembersFile === undefined) return;
  // host/layout.ts puts the state directories of the master and etcd side by side.
  const dataDirectory = resolve(config.etcdMembersFile, "../../etcd");
  let hasJustFailed = false;
  while (!signal.aborted) {
    await delay(CHECK_INTERVAL_MS, signal, clock).catch(() => {});
    const disk = await statfs(dataDirectory).catch(() => undefined);
    if (signal.aborted || disk === undefined || backups.isSaving) continue;
    try {
      const shrinkage = await defragmentIfWorthwhile(await etcdAccess(config), { name: config.name, freeDiskBytes: disk.bavail * disk.bsize });
      if (shrinkage !== undefined) log.info("this host's etcd member was defragmented", { ...shrinkage });
      // The lock of a failed attempt postpones the next one, which is no success.
      if (shrinkage !== undefined || !hasJustFailed) chores.clear("defragmentation");
      hasJustFailed = false;
    } catch (error) {
      hasJustFailed = true;
      chores.add("defragmentation", `it ${adminFailure(error)}`, isDenied(error));
      log.warn(`this host's etcd member was not defragmented: it ${adminFailure(error)}`);
    }
  }
}
