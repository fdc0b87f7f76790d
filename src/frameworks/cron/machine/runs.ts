/** The life of a run, from its trigger to its last attempt. */
import { backoffMs } from "../../../util/base/backoff.ts";
import { briefReason } from "../../common/waiting/brief-reason.ts";
import { epsilonMsOf } from "../jobs/job.ts";
import { record, recordWithoutRun } from "./history.ts";
import { busyParentOf, childrenOf, hasStartingChild, isYielding, wakeChildren } from "./parents.ts";
import type { HistoryEntry, Run, Trigger } from "./records.ts";
import { type ActiveRun, activeRunsOf, type Job, principalOf, runKey, type State } from "./state.ts";
import { stampOf } from "../../common/clock-stamps.ts";

/** A failover drops a launch once or twice. More drops suggest a broken agent, so they are followed by exponential backoff. */
const IMMEDIATE_RELAUNCHES = 3;
const MAX_BACKOFF_MS = 30_000;
/** A job's next run waits at most this long for its dependent jobs to start. */
const YIELD_MS = 2_000;
const YIELD_POLL_MS = 100;

export type AttemptResult = Pick<HistoryEntry, "outcome" | "exitStatus" | "message" | "mayHaveRetried"> & { readonly endedAt?: number | undefined };

/**
 * Starts a run that is due, as the job's overlap policy allows.
 *
 * @param queues whether the run waits for earlier ones whatever the policy, as runs that are made up together do.
 */
export function triggerRun(state: State, job: Job, trigger: "schedule" | "parents", dueAt: number, queues: boolean = false): void {
  const { overlap } = job.definition.spec;
  const skip = (message: string): void => {
    countSkippedRun(job);
    recordWithoutRun(state, job, { trigger, outcome: "skipped", dueAt, message });
  };
  if (!queues && overlap === "replace") stopRuns(state, job, "a later run replaced it");
  if (!queues && overlap === "skip" && job.state.runs.length > 0) skip("an earlier run had not ended");
  else if (hasRoomForRun(state, job)) addRun(state, job, { trigger, dueAt });
  else skip("too many earlier runs had not ended");
}

/** The caller saves the job. */
function countSkippedRun({ state: { runs } }: Job): void {
  for (const { launch } of runs) if (launch !== undefined) launch.skippedRuns = (launch.skippedRuns ?? 0) + 1;
}

export function hasRoomForRun(state: State, job: Job): boolean {
  const { length } = job.state.runs;
  return length === 0 || (length < state.settings.maxRunsPerJob && state.usage.hasRoomForRun(principalOf(job)));
}

export function addRun(state: State, job: Job, given: { readonly trigger: Trigger; readonly dueAt: number } & Partial<Run>): ActiveRun {
  const run = { number: ++job.state.lastRun, attempt: 1, ...given };
  if (job.definition.spec.overlap === "allow") for (const { launch } of job.state.runs) if (launch !== undefined) launch.skippedRuns = undefined;
  job.state.runs.push(run);
  const active = registerRun(state, job, run);
  state.save(job);
  reviewRun(state, active);
  return active;
}

export function registerRun(state: State, job: Job, run: Run): ActiveRun {
  const active = { key: runKey(job, run), job, run };
  state.runs.set(active.key, active);
  if (run.launch !== undefined) state.runsByTaskId.set(run.launch.taskId, active);
  state.usage.addRun(principalOf(job), 1);
  return active;
}

/** Applies a run's timeouts, and queues it for a launch when nothing holds it back. */
export function reviewRun(state: State, active: ActiveRun): void {
  const { key, job, run, unreachableSince = Infinity } = active;
  const { wall, monotonic } = state.now;
  if (state.runs.get(key) !== active) return;
  if (run.launch !== undefined) {
    const givenUpAt = unreachableSince + state.settings.unreachableTimeoutMs;
    if (givenUpAt > monotonic) return setTimer(state, key, givenUpAt);
    return endAttempt(state, active, { outcome: "unknown", message: "its agent stayed unreachable; the task is killed if the agent returns" });
  }
  if (isYielding(state, active) && !hasStartingChild(state, job)) active.yieldsUntil = undefined;
  const readyAt = isYielding(state, active) ? monotonic + YIELD_POLL_MS : (active.readyAt ?? -Infinity);
  const hasDeadline = run.attempt === 1 && run.trigger !== "manual";
  const remainingMs = hasDeadline ? run.dueAt + epsilonMsOf(job.definition.spec) - wall : Infinity;
  if (remainingMs < 0) {
    const wait = active.lookupProblem ?? briefReason(state.tracker, key)?.message ?? active.lastWaitReason;
    const reason = active.launchFailure ?? holdReason(state, active) ?? wait;
    if (isBehindEarlierRun(active)) countSkippedRun(job);
    return endAttempt(state, active, {
      outcome: "missed",
      message: `it was not launched within epsilon${reason === undefined ? "" : `: ${reason}`}`,
    });
  }
  setTimer(state, key, Math.min(monotonic + remainingMs + 1, readyAt > monotonic ? readyAt : Infinity));
  if (holdReason(state, active) !== undefined) return withdraw(state, active);
  if (active.lookup !== undefined && active.lookup.expiresAt <= monotonic) withdraw(state, active);
  if (readyAt > monotonic || state.queue.has(key)) return;
  state.queue.add(key, principalOf(job), job.definition.spec.highPriority ? "high" : "normal");
}

/** Returns why a waiting run must let other runs go first, or undefined. */
export function holdReason(state: State, active: ActiveRun): string | undefined {
  if (isBehindEarlierRun(active)) return "an earlier run has not ended";
  if (isYielding(state, active)) return "dependent jobs are started first";
  const parent = busyParentOf(state, active.job);
  return parent && `a run of its parent ${parent.name} has not ended`;
}

function isBehindEarlierRun({ job, run }: ActiveRun): boolean {
  return job.definition.spec.overlap !== "allow" && job.state.runs.some((other) => other.number < run.number || (other !== run && other.launch));
}

/** Takes a waiting run out of the queue and the tracker. */
export function withdraw(state: State, active: ActiveRun): void {
  const { key } = active;
  active.lookup = undefined;
  state.queue.delete(key);
  state.tracker.remove(key);
}

/** Waiting runs end immediately, and the others when their tasks have ended. None is retried. */
export function stopRuns(state: State, job: Job, reason: string): void {
  for (const active of activeRunsOf(state, job)) {
    if (state.runs.get(active.key) !== active) continue;
    active.run.stopReason ??= reason;
    state.save(job);
    if (active.run.launch === undefined) endAttempt(state, active, { outcome: "skipped", message: reason });
    else state.tracker.kill(active.key);
  }
}

/** Launches the same attempt again. The previous launch must provably never have started. */
export function relaunch(state: State, active: ActiveRun): void {
  const { run } = active;
  clearLaunch(state, active);
  run.drops = (run.drops ?? 0) + 1;
  if (run.drops > IMMEDIATE_RELAUNCHES) active.readyAt = state.now.monotonic + backoffMs(run.drops - IMMEDIATE_RELAUNCHES, 250, MAX_BACKOFF_MS);
  state.events.push("launch_dropped");
  reviewRun(state, active);
}

/**
 * Records the attempt, and then retries the run or ends it.
 *
 * @param sequel `retry` if the job has retries left; `final` otherwise; `none` if not even dependent jobs may follow.
 */
export function endAttempt(state: State, active: ActiveRun, result: AttemptResult, sequel: "retry" | "final" | "none" = "final"): void {
  const { job, run } = active;
  const { retries, retryDelay, softError } = job.definition.spec;
  const { number, attempt, trigger, dueAt, launch } = run;
  const willRetry = sequel === "retry" && attempt <= retries && run.stopReason === undefined && trigger !== "recovered";
  const task = launch && { taskId: launch.taskId, host: launch.host, startedAt: launch.startedAt };
  record(state, job, { run: number, attempt, trigger, dueAt, ...task, ...result, willRetry: willRetry || undefined });
  clearLaunch(state, active);
  active.launchFailure = undefined;
  if (willRetry) {
    const notBefore = state.now.wall + retryDelay * 1_000;
    Object.assign(run, { attempt: attempt + 1, drops: undefined, notBefore, notBeforeStamp: stampOf(state.now.clockOffset, notBefore) });
    active.readyAt = state.now.monotonic + retryDelay * 1_000;
    return reviewRun(state, active);
  }
  forgetRun(state, active);
  const isFailure = result.outcome === "failed" || result.outcome === "timed_out";
  if (sequel !== "none" && (result.outcome === "succeeded" || (isFailure && softError))) complete(state, job);
  wakeRuns(state, job);
}

/** Uses timers, not direct calls: a run that ends must not change the list that a caller is iterating over. */
export function wakeRuns(state: State, job: Job): void {
  for (const { key } of activeRunsOf(state, job)) state.runTimers.set(key, state.now.monotonic);
}

/** Lets the job's dependent jobs run. Its waiting runs pause briefly, or a job with a backlog would hold them back forever. */
export function complete(state: State, job: Job): void {
  job.state.completions += 1;
  state.save(job);
  if (childrenOf(state, job) === undefined) return;
  wakeChildren(state, job);
  if (job.state.runs.some(({ launch }) => launch !== undefined)) return;
  for (const active of activeRunsOf(state, job)) active.yieldsUntil = state.now.monotonic + YIELD_MS;
  wakeRuns(state, job);
}

/** Kills the run's task, if it has one, and keeps no record. */
export function forgetRun(state: State, active: ActiveRun): void {
  const { key, job, run } = active;
  clearLaunch(state, active);
  job.state.runs = job.state.runs.filter((other) => other !== run);
  state.runs.delete(key);
  state.runTimers.clear(key);
  state.usage.addRun(principalOf(job), -1);
  wakeChildren(state, job);
}

function clearLaunch(state: State, active: ActiveRun): void {
  withdraw(state, active);
  state.runsByTaskId.delete(active.run.launch?.taskId ?? "");
  active.run.launch = active.unreachableSince = active.awaitsDetailsUntil = undefined;
  state.save(active.job);
}

function setTimer(state: State, key: string, at: number): void {
  if (at === Infinity) state.runTimers.clear(key);
  else state.runTimers.set(key, at);
}
