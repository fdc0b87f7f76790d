/** What is asked of a run: to start, not to start, to end. It is ended once none of its tasks is to go on (6.4). */
import { sendShutdown } from "./executor/session.ts";
import { type AgentState, type AgentTask, type Run, hasGuests, livingIn } from "./state.ts";
import type { Verdict } from "./statuses.ts";
import type { Step } from "./step.ts";

/** Those launches whose end a run waits for: of an executor itself. */
export function deciding(run: Run): AgentTask[] {
  return run.executor === undefined ? livingIn(run) : [run.executor].filter(({ ended }) => !ended);
}

export function start(step: Step, run: Run): void {
  const [first] = deciding(run);
  run.phase = "starting";
  step.output({ kind: "start", runId: run.id, task: first!.accepted });
}

/** 6.3. From when a monitor is on its way: before that it waits for its turn, or for the journal. */
export function armStart(state: AgentState, step: Step, run: Run): void {
  state.deadlines.set(`run/${run.id}`, step.now + state.settings.startTimeoutMs);
}

/** Takes the start mark, if nobody has it. `failure`: what its tasks end with, if not by an order of their own. */
export function cancel(step: Step, run: Run, failure?: Verdict): void {
  run.failure = failure ?? run.failure;
  if (run.cancelling) return;
  run.cancelling = true;
  step.output({ kind: "cancel", runId: run.id });
}

/** Running: by its monitor. Not seen yet: whoever takes the start mark decides (6.4). An executor that listens is asked first. */
export function actOnKill(state: AgentState, step: Step, run: Run): void {
  if (run.phase !== "running") return withdraw(step, run);
  // A holder is killed after its guests (24.3).
  if (hasGuests(run)) return;
  const graces = deciding(run).map(({ killGraceMs }) => killGraceMs);
  if (graces.length === 0 || !graces.every((grace) => grace !== undefined)) return;
  const graceMs = Math.max(...graces);
  if (run.executor !== undefined && sendShutdown(step, run)) state.deadlines.set(`run/${run.id}`, step.now + graceMs);
  else step.output({ kind: "kill", runId: run.id, graceMs });
}

/** It must not start once all its tasks are killed, or must never start, as their rows have ended; any other keeps it. */
export function withdraw(step: Step, run: Run): void {
  const living = deciding(run);
  if (run.phase === "over" || living.length === 0) return;
  if (living.every(({ withdrawn, killGraceMs }) => withdrawn || killGraceMs !== undefined)) cancel(step, run);
}
