/**
 * Kills tasks while the disk of the work directory has failed (8.23). A usual kill needs that disk three times: for the leader's epoch,
 * for the journal and for the run's ledger. So the agent also signals the processes itself, and the usual kill follows when the disk works.
 *
 * That is safe without a stored epoch, because a leader sends only committed kills, and no later leader takes one back.
 */
import { type AgentState, type AgentTask, isMember } from "./state.ts";
import { HOLDER_ENDED } from "./statuses.ts";
import type { Step } from "./step.ts";

/** A kill that arrived before the failure was noticed may be waiting for the disk. */
export function setDiskFailed(state: AgentState, step: Step, isDiskFailed: boolean): void {
  state.isDiskFailed = isDiskFailed;
  if (isDiskFailed) for (const task of state.tasks.values()) killWithoutDisk(state, step, task);
}

/** Call it for a leader's kill. If the agent has ordered one for its own reason before, `orderKill` takes the leader's for a repetition. */
export function confirmOwnKill(state: AgentState, step: Step, task: AgentTask): void {
  if (task.killReason === undefined || task.isKillConfirmed === true) return;
  task.isKillConfirmed = true;
  killWithoutDisk(state, step, task);
}

/** Does nothing unless the disk has failed, and the task is to be killed. */
export function killWithoutDisk(state: AgentState, step: Step, task: AgentTask): void {
  const { run, killGraceMs: graceMs, killReason } = task;
  if (!state.isDiskFailed || graceMs === undefined || task.ended || run.phase !== "running") return;
  // The agent's own reasons, such as a failed health check, may be effects of the disk.
  if (killReason !== undefined && killReason !== HOLDER_ENDED && task.isKillConfirmed !== true) return;
  // The process of a custom executor has other tasks too.
  if (isMember(task)) return;
  // A holder is killed after its guests (24.3).
  if (task.guests?.values().some((guest) => guest.run.phase === "running" && !isKilled(guest)) === true) return;
  if (!isKilled(task)) step.output({ kind: "killWithoutDisk", runId: run.id, graceMs });
}

/** The input `killedWithoutDisk`. The task stays alive for the machine until its ledger has the exit. */
export function handleKilledWithoutDisk(state: AgentState, step: Step, runId: string): void {
  const run = state.runs.get(runId);
  if (run === undefined) return;
  run.isKilledWithoutDisk = true;
  for (const { holder } of run.tasks.values()) if (holder !== undefined) killWithoutDisk(state, step, holder);
}

/** Whether the task was to be killed, and runs no more code. */
export function isKilled({ killGraceMs, ended, run }: AgentTask): boolean {
  return killGraceMs !== undefined && (ended || run.isKilledWithoutDisk === true);
}
