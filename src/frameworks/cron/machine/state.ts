/** The memory of the cron machine, and the output that it collects. */
import { type PipelineChange, TaskTracker } from "../../../sdk/index.ts";
import { Deadlines } from "../../../core/deadlines.ts";
import { recordBytes } from "../../common/accounts.ts";
import { ConstraintChecker } from "../../common/constraints.ts";
import type { ClockOffset } from "../../common/clock-stamps.ts";
import type { Call } from "../../common/machine-runner.ts";
import { Roles } from "../../common/roles.ts";
import type { AccessRequest } from "../../common/service-access.ts";
import { LaunchQueue } from "./launch-queue.ts";
import { type DefinitionRecord, type JobState, keys, type Run } from "./records.ts";
import type { Settings } from "./settings.ts";
import { Throttle } from "./throttle.ts";
import { Usage } from "./usage.ts";

/** Launches continue until a principal is this far over its write budget, so that runs go before further due times. */
const LAUNCH_CREDIT_MS = 1_000;

/** Schedules and records use `wall`, which can jump. Pauses and timeouts use `monotonic`. */
export interface Time {
  readonly wall: number;
  readonly monotonic: number;
  readonly clockOffset?: ClockOffset;
}

export interface TermInfo {
  readonly generation: number;
  readonly number: number;
  readonly frameworkId: string;
}

export interface Job {
  readonly name: string;
  definition: DefinitionRecord;
  readonly state: JobState;
}

/** A run with what is known about it in this term only. */
export interface ActiveRun {
  readonly key: string;
  readonly job: Job;
  readonly run: Run;
  /** The end of the pause before its next launch, in monotonic time. */
  readyAt?: number | undefined;
  /** Until this monotonic time, it lets dependent jobs start first. */
  yieldsUntil?: number | undefined;
  /** The subscription in which the state of its task was last reported. */
  confirmedIn?: number | undefined;
  unreachableSince?: number | undefined;
  /** For its next launch, over all its turns; see placement/last-choice.ts. */
  isLastChoiceDue?: (() => boolean) | undefined;
  /** Why it fitted no offer in its previous turn. */
  lastWaitReason?: string | undefined;
  /** Why an agent could not start its latest launch, until the attempt starts or ends. */
  launchFailure?: string | undefined;
  /** Its latest request to the services framework, until it is launched or withdrawn. */
  lookup?: Lookup | undefined;
  /** Why it has no response from the services framework yet. */
  lookupProblem?: string | undefined;
  /** Until this monotonic time, a final status that lacks the exit status is held back; see task-updates.ts. */
  awaitsDetailsUntil?: number | undefined;
}

export interface Lookup {
  readonly key: string;
  readonly request: AccessRequest;
  /** After this monotonic time, a run that is still waiting reads its secrets again. */
  readonly expiresAt: number;
}

/** A pass over many jobs, one in each step. */
export interface Sweep {
  readonly names: Iterator<string>;
}

export class State {
  readonly settings: Settings;
  readonly term: TermInfo;
  now: Time;
  /** When the first term of this generation began. */
  generationSince: number;
  readonly jobs = new Map<string, Job>();
  /** The names of dependent jobs, by the `parentKey` of the parent, which need not exist. */
  readonly children = new Map<string, Set<string>>();
  readonly runs = new Map<string, ActiveRun>();
  readonly runsByTaskId = new Map<string, ActiveRun>();
  readonly usage: Usage;
  readonly queue: LaunchQueue;
  readonly throttle: Throttle = new Throttle();
  readonly constraints: ConstraintChecker = new ConstraintChecker();
  readonly tracker = new TaskTracker({ orphans: "report" });
  /** The next due time of each job, by name, in wall time. */
  readonly dueTimes = new Deadlines();
  /** The next timeout of each run, by key, in monotonic time. */
  readonly runTimers = new Deadlines();
  /** By their cause, so that a repeated cause replaces its sweep. */
  readonly sweeps = new Map<string, Sweep>();
  readonly roles: Roles = new Roles();
  isConnected = true;
  /** The leading master's region. */
  localRegion: string | undefined;
  subscription: { readonly number: number; readonly at: number };
  /** Histories shrink while this is set, because a write that does not fit would end the term. */
  isStoreFull = false;

  /** Each inner list must be written atomically. */
  writes: PipelineChange[][] = [];
  calls: Call[] = [];
  readonly lookups: Lookup[] = [];
  /** The names of events to count. */
  events: string[] = [];
  readonly #changed = new Map<Job, Map<string, PipelineChange>>();
  #serial = 0;

  constructor(settings: Settings, term: TermInfo, now: Time) {
    this.settings = settings;
    this.term = term;
    this.now = now;
    this.generationSince = now.wall;
    this.subscription = { number: 0, at: now.monotonic };
    this.usage = new Usage(settings);
    this.queue = new LaunchQueue(settings);
  }

  /** Never repeats, in any term. It begins with the generation. */
  uniqueId(): string {
    return [this.term.generation, this.term.number, ++this.#serial].map((part) => part.toString(36)).join("-");
  }

  /** Stores the job's state at the end of the step, together with these changes. */
  save(job: Job, ...changes: readonly PipelineChange[]): void {
    const pending = this.#changed.getOrInsertComputed(job, () => new Map<string, PipelineChange>());
    for (const change of changes) pending.set(change.key, change);
  }

  endStep(): void {
    for (const [job, changes] of this.#changed) {
      const value = this.jobs.get(job.name) === job ? JSON.stringify(job.state) : null;
      if (value !== null) this.usage.updateJob(job, Buffer.byteLength(value));
      const secret = job.state.last?.message !== undefined || job.state.runs.some((run) => run.arguments !== undefined);
      this.#write(principalOf(job), [...changes.values(), { key: keys.state(job.name), value, secret }]);
    }
    this.#changed.clear();
  }

  #write(principal: string, changes: PipelineChange[]): void {
    this.writes.push(changes);
    const bytes = changes.reduce((sum, { key, value }) => sum + recordBytes(key, Buffer.byteLength(value ?? "")), 0);
    const availableAt = this.throttle.charge(principal, bytes, this.now.monotonic);
    this.queue.pauseUntil(principal, availableAt - LAUNCH_CREDIT_MS);
  }
}

export function runKey({ definition }: Job, { number }: Run): string {
  return `${definition.uid}/${number}`;
}

export function activeRunsOf(state: State, job: Job): ActiveRun[] {
  return job.state.runs.map((run) => state.runs.get(runKey(job, run))!);
}

export function principalOf({ definition }: Job): string {
  return definition.owner.principal;
}
