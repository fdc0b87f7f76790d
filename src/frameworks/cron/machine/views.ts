/** Jobs and runs as the APIs show them. */
import type { Health } from "../../../core/model/workload-health.ts";
import type { Author } from "../../../core/model/access/holder.ts";
import type { Owner } from "../../../sdk/index.ts";
import { briefReason } from "../../common/waiting/brief-reason.ts";
import type { Cause } from "../../common/waiting/explanation.ts";
import { withHealth } from "../health.ts";
import type { JobSpec } from "../jobs/job.ts";
import { dialectWarning } from "../schedules/dialects.ts";
import { isInterval } from "../schedules/schedule.ts";
import { hasCompletedFor } from "./dependencies.ts";
import { isBusy, parentsOf } from "./parents.ts";
import type { DefinitionRecord, HistoryEntry, JobState, LaunchRecord, Trigger } from "./records.ts";
import { holdReason } from "./runs.ts";
import { type ActiveRun, activeRunsOf, type Job, type State } from "./state.ts";

export interface RunView {
  readonly run: number;
  readonly attempt: number;
  readonly trigger: Trigger;
  readonly dueAt: number;
  readonly state: "waiting" | "starting" | "running" | "killing" | "unreachable";
  readonly startedAt?: number | undefined;
  readonly taskId?: string | undefined;
  readonly host?: string | undefined;
  /** It should have been launched some seconds ago, and does not wait for another run. */
  readonly isLate?: true | undefined;
  /** It keeps later runs from starting, and has lasted far longer than the job's successful runs, if there are any. */
  readonly seemsHung?: true | undefined;
  /** Why it is waiting or being killed. */
  readonly message?: string | undefined;
  /** Why an agent could not start it. It is launched again, which uses up no attempt. */
  readonly launchFailure?: string | undefined;
  /** Nothing but the lack of an agent keeps it waiting. */
  readonly needsAgent?: true | undefined;
  /** Set if the state of the cluster explains the wait. */
  readonly causes?: readonly Cause[] | undefined;
  readonly remedy?: string | undefined;
}

export interface JobView extends Readonly<
  Pick<JobState, "isPaused" | "successCount" | "errorCount" | "errorsSinceLastSuccess" | "lastSuccessAt" | "lastErrorAt">
> {
  readonly name: string;
  readonly owner: Owner;
  /** Who changed its definition last. */
  readonly appliedBy?: Author | undefined;
  readonly spec: JobSpec;
  /** Absent in the responses of release 0.2.0. */
  readonly health: Health;
  readonly nextDueAt?: number | undefined;
  /** Set if the schedule is not due when its reader would expect, or if no agent can take its runs. */
  readonly warning?: string | undefined;
  /** The parents that have not completed a run since this job was last triggered, or have one that has not ended. */
  readonly awaitedParents?: readonly string[] | undefined;
  /** The job cannot run until these are defined again. */
  readonly removedParents?: readonly string[] | undefined;
  readonly runs: readonly RunView[];
  readonly last?: HistoryEntry | undefined;
  /** The durations of the latest successful runs, in milliseconds. */
  readonly durations: readonly number[];
}

const LATE_MS = 3_000;
/** One skipped run is the usual result of a slow one. */
const HUNG_SKIPS = 2;
/** Applies to the longest of the recent successful runs. */
const HUNG_FACTOR = 3;

export function jobView(state: State, job: Job, wall: number): JobView {
  const { spec, owner, appliedBy } = job.definition;
  const { isPaused, nextDueAt, last, successCount, errorCount, errorsSinceLastSuccess, lastSuccessAt, lastErrorAt, durations } = job.state;
  const parents = parentsOf(state, job);
  return withHealth({
    name: job.name,
    owner,
    ...(appliedBy && { appliedBy }),
    spec,
    isPaused,
    nextDueAt,
    warning: warningOf(job.definition),
    awaitedParents: spec.parents?.filter((_, index) => !hasCompletedFor(job, parents[index]) || isBusy(state, parents[index])),
    removedParents: spec.parents?.filter((_, index) => parents[index] === undefined),
    runs: activeRunsOf(state, job).map((active) => runView(state, active, wall)),
    last,
    successCount,
    errorCount,
    errorsSinceLastSuccess,
    lastSuccessAt,
    lastErrorAt,
    durations,
  });
}

function warningOf({ spec: { schedule, scheduleTimeZone }, dialect }: DefinitionRecord): string | undefined {
  if (schedule === undefined || isInterval(schedule)) return undefined;
  const problem = dialectWarning(schedule, scheduleTimeZone, dialect);
  return problem && `schedule: ${problem.message}. ${problem.remedy}`;
}

function runView(state: State, active: ActiveRun, wall: number): RunView {
  const { number: run, attempt, trigger, dueAt, launch, stopReason } = active.run;
  const { launchFailure } = active;
  if (launch === undefined)
    return {
      run,
      attempt,
      trigger,
      dueAt,
      state: "waiting",
      launchFailure,
      ...(isLate(state, active, wall) && { isLate: true }),
      ...whyWaiting(state, active),
    };
  const { taskId, host, startedAt } = launch;
  const progress = startedAt === undefined ? "starting" : "running";
  const shown = active.unreachableSince === undefined ? (stopReason === undefined ? progress : "killing") : "unreachable";
  const view: RunView = { run, attempt, trigger, dueAt, state: shown, startedAt, taskId, host, launchFailure, message: stopReason };
  return shown !== "unreachable" && seemsHung(active.job, launch, wall) ? { ...view, seemsHung: true } : view;
}

/** With `overlap: queue`, the runs that it keeps waiting count like skipped ones. */
function seemsHung({ definition, state: { runs, durations } }: Job, { at, startedAt = at, skippedRuns = 0 }: LaunchRecord, wall: number): boolean {
  const queued = definition.spec.overlap === "queue" ? runs.filter(({ launch, trigger }) => launch === undefined && trigger !== "manual").length : 0;
  return skippedRuns + queued >= HUNG_SKIPS && wall - startedAt > HUNG_FACTOR * Math.max(0, ...durations);
}

function isLate(state: State, active: ActiveRun, wall: number): boolean {
  const { dueAt, notBefore = dueAt } = active.run;
  return holdReason(state, active) === undefined && wall - notBefore >= LATE_MS;
}

function whyWaiting(state: State, active: ActiveRun): Pick<RunView, "message" | "needsAgent"> {
  const delay = delayOf(state, active);
  const lack = delay === undefined ? (briefReason(state.tracker, active.key)?.message ?? active.lastWaitReason) : undefined;
  return lack === undefined ? { message: delay ?? "other runs are being launched first" } : { message: lack, needsAgent: true };
}

function delayOf(state: State, active: ActiveRun): string | undefined {
  const held = holdReason(state, active) ?? active.lookupProblem;
  if (held !== undefined) return held;
  if ((active.readyAt ?? -Infinity) > state.now.monotonic) return active.run.drops ? "its launches keep being dropped" : "the retry is delayed";
  return state.isConnected ? undefined : "cron is not connected to a leader";
}
