/** Connects the health of the disks with the agent's tasks and its journal (8.17). */
import { isHealthy } from "../../core/agent/checks.ts";
import { isKilled } from "../../core/agent/failed-disk.ts";
import type { AgentState, AgentTask } from "../../core/agent/state.ts";
import type { ProbeResult } from "../../core/interfaces/checks.ts";
import type { Resources } from "../../core/model/resources/resources.ts";
import { boundedDisks, ROOT_VOLUMES } from "../../core/model/volumes/disk-report.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { DiskReport } from "../../wire/gen/mesarch/v1/agents.ts";
import { heldMountsOf, instructionIn } from "../runs/launch-volumes.ts";
import type { HostHealth } from "./host-health.ts";

/** A shortage has its own rules, and does not make a host count as lost. Node may have no name for EDQUOT. */
const SHORTAGES: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "Unknown system error -122", "EFBIG", "EMFILE", "ENFILE", "ENOMEM"]);

/** The disks on which an agent with these resources can have volumes. */
export function diskRootsIn(resources: Resources): string[] {
  return [ROOT_VOLUMES, ...resources.entries.flatMap(({ traits }) => traits?.source?.root ?? [])];
}

/** The disks of the task's volumes, and of those that it shares with its holder or its executor. */
export function diskRootsOf(task: AgentTask | undefined): string[] {
  const mounts = [task, task?.holder, task?.host?.executor].flatMap((each) => (each === undefined ? [] : heldMountsOf(each)));
  return mounts.map(({ volume: { disk } }) => (disk.type === "ROOT" ? ROOT_VOLUMES : disk.root));
}

/** The latest results of the tasks' checks, including those that no status reports because of a disk. */
export class CheckResults {
  /** By the kind of check: whether it passes. */
  readonly #results = new WeakMap<AgentTask, Map<string, boolean>>();

  /** Only a health check must pass. Another may test a role, such as being the primary, so it counts only once it has passed. */
  record(task: AgentTask | undefined, which: string, result: ProbeResult): void {
    if (task === undefined || result.kind === "undone") return;
    const results = this.#results.get(task) ?? new Map<string, boolean>();
    if (which === "health" || isHealthy(result) || results.has(which)) this.#results.set(task, results.set(which, isHealthy(result)));
  }

  isFailing(task: AgentTask): boolean {
    return task.ended || [...(this.#results.get(task)?.values() ?? [])].includes(false);
  }
}

/** Returns undefined while all disks work. */
export function diskReportOf({ tasks }: Readonly<AgentState>, health: HostHealth, results: CheckResults): DiskReport | undefined {
  const volumeDisks = health.failedVolumeDisks;
  if (volumeDisks.length === 0 && health.fault?.isDiskFailed !== true) return undefined;
  const failing = [...tasks].filter(
    ([, task]) => (results.isFailing(task) || isKilled(task)) && health.diskFailureFor(diskRootsOf(task)) !== undefined,
  );
  const killed = health.fault?.isDiskFailed === true ? failing.filter(([, task]) => isKilled(task)) : [];
  return boundedDisks({
    volumeDisks,
    failingLaunchIds: failing.map(([launchId]) => launchId),
    killedLaunchIds: killed.map(([launchId]) => launchId),
  });
}

/** Returns the run and its guests if it writes to volumes that can be recovered on another host. */
export function writersOf({ tasks }: Readonly<AgentState>, runId: string): string[] {
  const task = tasks.get(runId);
  if (task === undefined || instructionIn(task)?.action !== "write") return [];
  return [task, ...(task.guests ?? [])].map(({ run }) => run.id);
}

/** Returns the system's code for why the journal cannot be written, unless that is a shortage. */
export function journalErrorOf(error: unknown): string | undefined {
  const { code = "", syscall } = (error ?? {}) as NodeJS.ErrnoException;
  return syscall === undefined || SHORTAGES.has(code) ? undefined : code;
}

/**
 * A check that fails because of a disk proves nothing about its task. After a short stall it is repeated once, so a disk that is
 * always slow hides no failure. After a hang, which the leader has seen, failures do not count for a while.
 */
export async function runDespiteStall(
  run: () => Promise<ProbeResult>,
  health: HostHealth,
  roots: readonly string[],
  clock: Clock,
): Promise<ProbeResult> {
  const startedAt = clock.now();
  const result = await run();
  if (isHealthy(result)) return result;
  const hasStalled = await health.hasStalledSince(startedAt, roots);
  if (health.isRecovering(roots)) return { kind: "undone", reason: "one of its disks has hung" };
  return hasStalled ? run() : result;
}
