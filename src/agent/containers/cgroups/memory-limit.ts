/** Decides whether a run has exceeded its memory limit or was killed in a shortage, from its control group and its ledger. */
import { inspectRun, KILLED_STATUS } from "../monitor/inspect-run.ts";
import { append, type Ledger } from "../monitor/ledger.ts";
import { hasMonitorScript } from "../monitor/monitor-script.ts";
import type { ControlGroups } from "./control-groups.ts";

/** Returns the limit in bytes if the kernel has killed a process of the run for exceeding it. */
export function exceededMemoryLimit(groups: ControlGroups | undefined, runId: string, ledger: Ledger): number | undefined {
  if (ledger.memoryLimit !== undefined) return ledger.memoryLimit;
  const limit = groups?.exceededMemory(runId);
  return limit !== undefined && groups!.oomKills(runId) > (ledger.survivedOomKills ?? 0) ? limit : undefined;
}

/** For a run that has exited within its own limit. As in Docker, a run can outlive a process that the kernel has killed in a shortage. */
export function wasKilledInShortage(groups: ControlGroups | undefined, runId: string, { exit, memoryShortage }: Ledger): boolean {
  if (exit?.killed === true) return memoryShortage === true;
  return exit?.status === KILLED_STATUS && groups?.hasOomKill(runId) === true;
}

/**
 * Earlier releases let a run continue after an OOM kill. Records how many such kills an adopted run has survived, so that an upgrade
 * neither ends it nor blames its later exit on them. Rejects with a system error.
 */
export async function recordSurvivedOomKills(groups: ControlGroups, runId: string, runDirectory: string, boot: string): Promise<void> {
  if (hasMonitorScript(runDirectory)) return;
  const { state, ledger } = await inspectRun(runDirectory, boot);
  if (state.kind === "running" && ledger.survivedOomKills === undefined) await append(runDirectory, `survived oom ${groups.oomKills(runId)}`);
}
