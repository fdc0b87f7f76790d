/** The changes that users make. Each throws `MesarchError` before it changes anything. Permissions are checked by the API. */
import { MesarchError, type Owner } from "../../../sdk/index.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { Author } from "../../../core/model/access/holder.ts";
import { epsilonMsOf, type JobSpec } from "../jobs/job.ts";
import { checkLaunchable } from "../jobs/launchable.ts";
import type { JobDefinition } from "../jobs/read-job.ts";
import { checkNewSchedule, isInterval } from "../schedules/schedule.ts";
import { link, markSeen, parentKeys, refuseCycle, triggerIfReady, unlink } from "./dependencies.ts";
import { catchUp, continueAfter } from "./due-times.ts";
import { record, trimHistory } from "./history.ts";
import { storeDefinition } from "./owners.ts";
import { parentsOf } from "./parents.ts";
import { type DefinitionRecord, type JobState, keys } from "./records.ts";
import { addRun, complete, forgetRun, hasRoomForRun, reviewRun, stopRuns, withdraw } from "./runs.ts";
import { activeRunsOf, type Job, principalOf, type State } from "./state.ts";

export type ApplyAction = "created" | "updated" | "unchanged";

/** A client that computes the start of an interval from its own clock sends a time that has just passed. */
const START_GRACE_MS = 60_000;
const KEPT_REQUESTS = 16;

export function jobNamed(state: State, name: string): Job {
  const job = state.jobs.get(name);
  if (job === undefined) throw notFound(name);
  return job;
}

/** Clients of Chronos look for the words "not found". */
export function notFound(name: string): MesarchError {
  return new MesarchError("not_found", `job '${name.slice(0, 200)}' not found`, { remedy: "See mesarch cron list." });
}

export function unknownParent(name: string): MesarchError {
  return new MesarchError("invalid", `parents: job '${name}' not found`, { remedy: "Create the parent first." });
}

/** Creates or updates a job. Waiting runs and retries use the new definition. A schedule that is unchanged keeps its position. */
export function apply(state: State, { spec, disabled }: JobDefinition, owner: Owner, isCreateOnly: boolean = false, author?: Author): ApplyAction {
  const existing = state.jobs.get(spec.name);
  const before = existing?.definition;
  const isRescheduled = before === undefined || before.spec.schedule !== spec.schedule || before.spec.scheduleTimeZone !== spec.scheduleTimeZone;
  const definition = { ...definitionOf(state, before, spec, owner), appliedBy: author };
  if (existing !== undefined && isSameJob(existing.definition, definition)) {
    if (!sameContent(existing.definition.owner, definition.owner))
      storeDefinition(state, existing, { ...existing.definition, owner: definition.owner });
    return disabled !== undefined && setPaused(state, existing, disabled) ? "updated" : "unchanged";
  }
  if (before !== undefined && isCreateOnly) {
    throw new MesarchError("conflict", `a different job named '${spec.name}' exists`, { remedy: "Choose another name, or use --replace." });
  }
  checkDefinition(state, before, definition);

  const job = existing ?? { name: spec.name, definition, state: initialState(state, disabled === true) };
  if (disabled !== undefined) setPaused(state, job, disabled);
  const keptParents = existing === undefined ? [] : retire(state, existing);
  job.definition = definition;
  state.jobs.set(job.name, job);
  state.usage.updateJob(job);
  link(state, definition);
  markSeen(state, job, keptParents);
  state.save(job, { key: keys.job(job.name), value: JSON.stringify(definition), secret: true });
  trimHistory(state, job, spec.historyLimit);
  if (isRescheduled) continueAfter(state, job, state.now.wall - (isInterval(spec.schedule ?? "") ? Math.min(START_GRACE_MS, epsilonMsOf(spec)) : 0));
  for (const active of activeRunsOf(state, job)) {
    if (active.run.launch === undefined) withdraw(state, active);
    reviewRun(state, active);
  }
  triggerIfReady(state, job);
  return existing === undefined ? "created" : "updated";
}

/** Throws what `apply` would throw, and changes nothing. Parents that do not exist yet are ignored. */
export function checkApply(state: State, { spec }: JobDefinition, owner: Owner): void {
  const before = state.jobs.get(spec.name)?.definition;
  const definition = definitionOf(state, before, { ...spec, parents: spec.parents?.filter((name) => state.jobs.has(name)) }, owner);
  if (before === undefined || !isSameJob(before, definition)) checkDefinition(state, before, definition);
}

function definitionOf(state: State, before: DefinitionRecord | undefined, spec: JobSpec, owner: Owner): DefinitionRecord {
  const isNewSchedule = before === undefined || before.spec.schedule !== spec.schedule;
  return {
    spec,
    owner: before === undefined || before.owner.principal === owner.principal ? owner : before.owner,
    uid: before?.uid ?? state.uniqueId(),
    scheduledAt: isNewSchedule ? state.now.wall : before.scheduledAt,
    dialect: isNewSchedule ? checkNewSchedule(spec.schedule, spec.scheduleTimeZone, state.now.wall) : before.dialect,
    parentOwners: spec.parents?.map((name) => principalOf(state.jobs.get(name) ?? raise(unknownParent(name)))),
  };
}

function checkDefinition(state: State, before: DefinitionRecord | undefined, definition: DefinitionRecord): void {
  if (!sameContent(before && parentKeys(before), parentKeys(definition))) refuseCycle(state, definition);
  checkLaunchable(definition.spec, before?.spec);
  state.usage.checkDefinition(before, definition);
}

/** Another member of the owner's team may apply the same job with other rights. */
function isSameJob(a: DefinitionRecord, b: DefinitionRecord): boolean {
  const [first, second] = [a, b].map(({ owner: _owner, appliedBy: _author, ...rest }) => JSON.stringify(rest));
  return first === second;
}

/** Kills the job's tasks, and deletes its history. Its dependent jobs wait until its owner defines it again. */
export function remove(state: State, job: Job): void {
  for (const active of activeRunsOf(state, job)) forgetRun(state, active);
  state.usage.removeJob(job);
  unlink(state, job.definition);
  state.jobs.delete(job.name);
  state.dueTimes.clear(job.name);
  trimHistory(state, job, 0);
  state.save(job, { key: keys.job(job.name), value: null });
}

/** Nothing becomes due while a job is paused, so nothing is made up afterwards. Its runs continue. Returns whether the job changed. */
export function setPaused(state: State, job: Job, isPaused: boolean): boolean {
  if (job.state.isPaused === isPaused) return false;
  handleOverdue(state, job);
  job.state.isPaused = isPaused;
  continueAfter(state, job, state.now.wall);
  markSeen(state, job);
  return true;
}

/** Returns the number of the run. It waits for earlier runs unless the job allows overlaps. A repeated `key` returns the same run. */
export function runNow(
  state: State,
  job: Job,
  options: { readonly key?: string | undefined; readonly arguments?: string | undefined; readonly owner?: Owner | undefined },
): number {
  const { requests = [] } = job.state;
  const repeated = requests.find(([key]) => key === options.key);
  if (repeated !== undefined) return repeated[1];
  state.usage.checkRequest(job, options);
  if (!hasRoomForRun(state, job)) {
    throw new MesarchError("exhausted", `too many runs of '${job.name}' have not ended`, { remedy: "Wait for them, or use mesarch cron kill." });
  }
  if (job.definition.spec.overlap === "replace") stopRuns(state, job, "a later run replaced it");
  const { number } = addRun(state, job, { trigger: "manual", dueAt: state.now.wall, arguments: options.arguments, owner: options.owner }).run;
  if (options.key !== undefined) job.state.requests = [...requests, [options.key, number] as [string, number]].slice(-KEPT_REQUESTS);
  return number;
}

/** Records a success without a task, so that dependent jobs run. */
export function markSucceeded(state: State, job: Job): void {
  const run = ++job.state.lastRun;
  record(state, job, { run, attempt: 1, trigger: "manual", outcome: "succeeded", dueAt: state.now.wall, message: "it was marked as successful" });
  complete(state, job);
}

/** Finishes with the job's old definition, and returns its parents. */
function retire(state: State, job: Job): (Job | undefined)[] {
  handleOverdue(state, job);
  unlink(state, job.definition);
  return parentsOf(state, job);
}

/** A change must not swallow a run that is due but has not been handled yet. */
function handleOverdue(state: State, job: Job): void {
  catchUp(state, job);
  triggerIfReady(state, job);
}

function initialState({ term: { generation }, now }: State, isPaused: boolean): JobState {
  const counters = { lastRun: 0, completions: 0, successCount: 0, errorCount: 0, errorsSinceLastSuccess: 0 };
  return { generation, isPaused, checkedAt: now.wall, used: [], runs: [], history: [0, 0], durations: [], ...counters };
}

function raise(error: Error): never {
  throw error;
}
