/** What is seen of a run, the process behind one or more tasks, and what time makes of it (8.4, 8.9). */
import type { RunState } from "../interfaces/containers.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { isHolding } from "./address-holds.ts";
import { beginChecks, reportAddress } from "./checks.ts";
import { graceOf, killGuests, orderKill } from "./launches.ts";
import { recoverDefault } from "./executor/members.ts";
import { awaitSubscriptionIfNeeded } from "./executor/session.ts";
import { actOnKill, armStart, cancel, deciding } from "./run-control.ts";
import { type AgentState, type AgentTask, type Run, hasGuests, hasProcess, isMember, isUnannounced, livingIn } from "./state.ts";
import { forget, makeUpdate } from "./status-stream.ts";
import { completionMsOf, HOST_RESTARTED, RUNNING, type Verdict, endOf, monitorFailureOf, notStarted } from "./statuses.ts";
import type { Step } from "./step.ts";

/** In these states its process will never run again. */
const FINAL: ReadonlySet<RunState["kind"]> = new Set(["cancelled", "exited", "neverRan", "lost"]);

/** What an earlier process left behind (8.4): the journal says what was promised, the runs what became of it. */
export function recover(state: AgentState, step: Step, seen: ReadonlyMap<string, RunState>): void {
  // The earlier process may not have finished their removal.
  for (const { run, accepted } of state.tasks.values()) if (isHolding(run)) step.output({ kind: "collect", runId: run.id, last: accepted });
  for (const run of [...state.runs.values()].sort((a, b) => byProcess(a, b) || Number(hasGuests(a)) - Number(hasGuests(b)))) {
    if (!hasProcess(run)) {
      recoverDefault(state, step, run);
      continue;
    }
    const is = seen.get(run.id) ?? { kind: "absent" };
    if (is.kind === "absent") {
      // Its start mark may have been lost with the power: it may have run (6.3).
      for (const task of livingIn(run)) if (task.accepted.bootId !== state.settings.bootId) makeUpdate(state, step, task, HOST_RESTARTED);
    } else {
      if (is.kind === "starting" || (is.kind === "running" && is.inRuntime === true)) run.phase = "starting";
      observe(state, step, run, is);
    }
    // A kill ordered of the earlier process: its grace begins anew.
    for (const task of livingIn(run)) killGuests(state, step, task);
    actOnKill(state, step, run);
  }
  for (const [runId, { kind }] of seen) {
    if (state.runs.has(runId)) continue;
    if (kind === "starting" || kind === "running") {
      step.alarm(`stray/${runId}`, `run ${runId} is running but not in the journal; it is left alone`);
    } else {
      // Forgotten; its removal did not come to an end.
      step.output({ kind: "collect", runId });
    }
  }
}

export function runChanged(state: AgentState, step: Step, runId: string, is: RunState): void {
  const run = state.runs.get(runId);
  if (run !== undefined) observe(state, step, run, is);
}

/** It may have been seen to run before. */
export function spawned(state: AgentState, step: Step, runId: string): void {
  const run = state.runs.get(runId);
  if (run?.phase === "starting") armStart(state, step, run);
}

/** Nothing was spawned by that order; but an earlier process may have spawned a monitor that is still on its way. */
export function startFailed(state: AgentState, step: Step, runId: string, verdict: Verdict): void {
  const run = state.runs.get(runId);
  if (run?.phase !== "starting") return;
  if (deciding(run).every(({ accepted }) => accepted.starts === state.settings.incarnation.starts)) {
    run.phase = "over";
    for (const task of membersFirst(run)) makeUpdate(state, step, task, verdict);
  } else {
    cancel(step, run, verdict);
  }
}

/** A win is also seen as the run's state, whichever comes first. */
export function cancelAnswered(state: AgentState, step: Step, runId: string, won: boolean): void {
  const run = state.runs.get(runId);
  if (run === undefined || livingIn(run).length === 0) return;
  if (won) observe(state, step, run, { kind: "cancelled" });
  else cancelLost(state, step, run);
}

/** The deadline `run/<run id>`: the time to start, or the completion time of all that is part of it, is over. */
export function runDue(state: AgentState, step: Step, runId: string): void {
  const run = state.runs.get(runId);
  if (run?.phase === "starting") {
    const seconds = state.settings.startTimeoutMs / 1000;
    cancel(step, run, notStarted(`The command's monitor did not start within ${seconds} s`));
  } else if (run?.phase === "running") {
    const living = livingIn(run);
    for (const task of living) task.checking = undefined;
    // Not journaled: an exit by a kill that nobody ordered tells of itself. An executor had its time when it was asked.
    const graceMs = run.executor === undefined ? Math.max(...living.map((task) => graceOf(state, task))) : 0;
    if (living.length > 0) step.output({ kind: "kill", runId, graceMs });
  }
}

/** Called at the end of each step. A holder is killed, or its end is reported, once its last guest has ended (24.3). */
export function releaseHolders(state: AgentState, step: Step): void {
  for (const holder of new Set(step.ended.map(({ task }) => task.holder))) {
    if (holder === undefined || holder.ended || hasGuests(holder.run)) continue;
    if (holder.run.end === undefined) actOnKill(state, step, holder.run);
    else observe(state, step, holder.run, holder.run.end);
  }
}

/** Ends every task, because the registry says so. */
export function killAll(state: AgentState, step: Step): void {
  for (const task of state.tasks.values()) {
    if (!task.ended) orderKill(state, step, task, {});
  }
}

/** A monitor had the start mark first: what was to be cancelled is running, or about to. */
function cancelLost(state: AgentState, step: Step, run: Run): void {
  run.cancelling = false;
  run.failure = undefined;
  if (run.phase === "unstarted") run.phase = "starting";
  const graces = deciding(run).map((task) => task.killGraceMs ?? (task.withdrawn ? graceOf(state, task) : undefined));
  for (const task of deciding(run)) task.withdrawn = false;
  if (graces.every((grace) => grace !== undefined)) step.output({ kind: "kill", runId: run.id, graceMs: Math.max(...graces) });
  else if (run.phase === "starting") armStart(state, step, run);
}

function observe(state: AgentState, step: Step, run: Run, is: RunState): void {
  if (FINAL.has(is.kind)) run.phase = "over";
  const living = membersFirst(run);
  if (living.length === 0) return;
  if (FINAL.has(is.kind) && hasGuests(run)) {
    run.end = is;
    return killGuests(state, step, living[0]!);
  }
  // A task is RUNNING only when its program has started. The adapter ends a runtime that hangs (8.19).
  if (is.kind === "running" && is.inRuntime === true) return;
  if (is.kind === "running") return running(state, step, run, deciding(run), is);
  const failure = run.phase === "starting" ? monitorFailureOf(is) : undefined;
  // A second monitor may be on its way, so the start mark decides.
  if (failure !== undefined) return cancel(step, run, failure);
  const ends = living.map((task) => ({ task, end: endOf(task, is, state.settings.bootId) }));
  for (const { task, end } of ends) {
    // Ended before anyone saw it run: frameworks still want to hear that it did.
    if (is.kind === "exited" && is.inRuntime !== true && !isMember(task) && isUnannounced(task)) makeUpdate(state, step, task, RUNNING(undefined));
    if (end === undefined) continue;
    if (is.kind === "cancelled" && task.withdrawn) {
      forget(state, step, task);
      // Its row says how it ended. To its group and its executor that is as good as a kill.
      step.ended.push({ task, state: TaskState.TASK_KILLED });
    } else makeUpdate(state, step, task, end);
  }
}

function running(state: AgentState, step: Step, run: Run, living: readonly AgentTask[], is: Extract<RunState, { kind: "running" }>): void {
  const { pid, startedAt = step.now } = is;
  const before = run.phase;
  if (before === "running") return;
  run.phase = "running";
  state.deadlines.clear(`run/${run.id}`);
  for (const task of living) if (isUnannounced(task)) makeUpdate(state, step, task, RUNNING(pid));
  for (const task of living) beginChecks(state, step, task, startedAt);
  for (const task of living) reportAddress(state, step, task);
  armCompletion(state, step, run, living, startedAt);
  // From when its process is seen.
  if (run.executor !== undefined) awaitSubscriptionIfNeeded(state, step, run);
  if (before === "starting") actOnKill(state, step, run);
}

/** An executor ends after its tasks. */
function membersFirst(run: Run): AgentTask[] {
  return livingIn(run).sort((a, b) => Number(isMember(b)) - Number(isMember(a)));
}

/** What runs without a process is over with the last of those that have one. */
function byProcess(a: Run, b: Run): number {
  return Number(hasProcess(b)) - Number(hasProcess(a));
}

/** 11.2: counted from the process's start, also after a restart. */
function armCompletion(state: AgentState, step: Step, run: Run, living: readonly AgentTask[], startedAt: number): void {
  const limits = living.map(completionMsOf);
  if (limits.length === 0 || !limits.every((limit) => limit !== undefined)) return;
  state.deadlines.set(`run/${run.id}`, Math.max(step.now, startedAt + Math.max(...limits)));
}
