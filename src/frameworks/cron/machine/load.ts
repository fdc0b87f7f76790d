/** Builds the machine's state from the store, at the start of a term. */
import { earliestOrigin } from "../../common/tracking.ts";
import { lastDueTimes } from "../schedules/schedule.ts";
import { isReady, link, markSeen } from "./dependencies.ts";
import { armSchedule, continueAfter, markUsed, unusedTimes } from "./due-times.ts";
import { recordWithoutRun } from "./history.ts";
import { type DefinitionRecord, type GenerationRecord, type JobState, keys } from "./records.ts";
import { endAttempt, registerRun, reviewRun } from "./runs.ts";
import { activeRunsOf, type Job, type State } from "./state.ts";
import { readStamp } from "../../common/clock-stamps.ts";

const RESTORED = "the cluster was restored from an earlier backup, so it may have run; it is not repeated";
const utf8 = new TextDecoder();

export class Loader {
  readonly #state: State;
  readonly #definitions = new Map<string, DefinitionRecord>();
  #stored: GenerationRecord | undefined;
  #pending: Iterator<Job> | undefined;

  constructor(state: State) {
    this.#state = state;
  }

  /** Takes the entries in `LOAD_ORDER`. */
  load(key: string, bytes: Uint8Array): void {
    const value: unknown = JSON.parse(utf8.decode(bytes));
    const name = key.slice(key.indexOf("/") + 1);
    if (key === keys.generation) this.#stored = value as GenerationRecord;
    else if (key === keys.job(name)) this.#definitions.set(name, value as DefinitionRecord);
    else this.#addJob(this.#definitions.get(name)!, value as JobState, bytes.length);
  }

  /** Activates one job. Returns false when all are active. */
  activateNext(): boolean {
    const next = (this.#pending ??= this.#begin()).next();
    if (next.done === true) return false;
    activate(this.#state, next.value);
    return true;
  }

  #addJob(definition: DefinitionRecord, jobState: JobState, stateBytes: number): void {
    const state = this.#state;
    const job = { name: definition.spec.name, definition, state: jobState };
    this.#definitions.delete(job.name);
    state.jobs.set(job.name, job);
    state.usage.updateJob(job, stateBytes);
    link(state, definition);
    for (const run of jobState.runs) registerRun(state, job, run);
  }

  #begin(): Iterator<Job> {
    const state = this.#state;
    const { generation } = state.term;
    if (this.#stored?.generation === generation) state.generationSince = this.#stored.since;
    else
      state.writes.push([{ key: keys.generation, value: JSON.stringify({ generation, since: state.generationSince } satisfies GenerationRecord) }]);
    // This finds the jobs whose parents have completed, and those whose last instance had a clock that was far ahead.
    state.sweeps.set("all", { names: state.jobs.keys() });
    return state.jobs.values();
  }
}

function activate(state: State, job: Job): void {
  if (job.state.generation !== state.term.generation) recoverFromRestore(state, job);
  armSchedule(state, job);
  for (const active of activeRunsOf(state, job)) {
    const { launch, notBefore, notBeforeStamp, stopReason } = active.run;
    if (launch !== undefined) {
      const { offerId, frameworkId } = launch;
      const origin = offerId === undefined ? earliestOrigin(launch) : { offerId, frameworkId };
      state.tracker.adopt(active.key, { ...launch, origin, hasStarted: launch.startedAt !== undefined });
      if (stopReason !== undefined) state.tracker.kill(active.key);
    } else if (notBefore !== undefined) {
      const retryAt = readStamp(state.now.clockOffset, notBeforeStamp, notBefore) ?? notBefore;
      active.readyAt = state.now.monotonic + Math.min(retryAt - state.now.wall, job.definition.spec.retryDelay * 1_000);
    }
    reviewRun(state, active);
  }
}

/** Whatever was waiting in the backup, or became due before the restore, may have run without leaving a record. */
function recoverFromRestore(state: State, job: Job): void {
  const [first, until] = [job.state.nextDueAt, state.generationSince];
  job.state.generation = state.term.generation;
  for (const active of activeRunsOf(state, job)) {
    if (active.run.launch === undefined) endAttempt(state, active, { outcome: "unknown", message: RESTORED });
  }
  if (first !== undefined && first <= until) {
    const [lastDueAt = first] = lastDueTimes(unusedTimes(job), first - 1, until, 1);
    recordWithoutRun(state, job, { trigger: "schedule", outcome: "unknown", dueAt: first, lastDueAt, message: RESTORED });
    markUsed(job, [first, lastDueAt]);
    continueAfter(state, job, until);
  }
  if (isReady(state, job)) recordWithoutRun(state, job, { trigger: "parents", outcome: "unknown", dueAt: until, message: RESTORED });
  markSeen(state, job);
}
