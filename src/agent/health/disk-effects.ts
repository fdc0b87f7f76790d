/** Connects the health of the disks with the agent's tasks and its journal (8.17). */
import { resolve } from "node:path";
import { isHealthy } from "../../core/agent/checks.ts";
import type { AgentState } from "../../core/agent/state.ts";
import type { ProbeResult } from "../../core/interfaces/checks.ts";
import type { Clock } from "../../util/async/clock.ts";
import { instructionIn } from "../runs/launch-volumes.ts";
import type { HostHealth } from "./host-health.ts";

/** A shortage has its own rules, and does not make a host count as lost. Node may have no name for EDQUOT. */
const SHORTAGES: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "Unknown system error -122", "EFBIG", "EMFILE", "ENFILE", "ENOMEM"]);

/** The directories that may be on other disks than the work directory, and have volumes. */
export function volumeRootsOf({ reservations }: Readonly<AgentState>, workDirectory: string): string[] {
  return reservations.readyVolumes.map(({ disk }) => resolve(workDirectory, disk.type === "ROOT" ? "volumes" : disk.root));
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
export async function runDespiteStall(run: () => Promise<ProbeResult>, health: HostHealth, clock: Clock): Promise<ProbeResult> {
  const startedAt = clock.now();
  const result = await run();
  if (isHealthy(result)) return result;
  const hasStalled = await health.hasStalledSince(startedAt);
  if (health.isRecovering) return { kind: "undone", reason: "a disk of the host has hung" };
  return hasStalled ? run() : result;
}
