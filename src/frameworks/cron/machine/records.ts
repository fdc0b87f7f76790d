/**
 * The stored records, which are JSON. Times are milliseconds since 1970.
 *
 *     format                      RECORD_FORMAT; see `withRecordFormat`
 *     generation                  GenerationRecord
 *     job/<name>                  DefinitionRecord, encrypted
 *     state/<name>                JobState, rewritten whenever a run changes
 *     history/<name>/<position>   HistoryEntry; the machine writes these, but never loads them
 *
 * The changes of one job in one step are one atomic write. So a run is created in the write that moves the job's next due time, and
 * it leaves the job's state in the write that adds it to the history.
 */
import type { Author } from "../../../core/model/access/holder.ts";
import type { Owner } from "../../../sdk/index.ts";
import type { ClockStamp } from "../../common/clock-stamps.ts";
import type { JobSpec } from "../jobs/job.ts";
import type { Dialect } from "../schedules/dialects.ts";

export const RECORD_FORMAT = 1;

export const keys = {
  generation: "generation",
  job: (name: string): string => `job/${name}`,
  state: (name: string): string => `state/${name}`,
  history: (name: string, position?: number): string => `history/${name}/${position?.toString().padStart(12, "0") ?? ""}`,
} as const;

/** The prefixes that a new term loads, in this order. */
export const LOAD_ORDER: readonly string[] = [keys.generation, keys.job(""), keys.state("")];

export interface GenerationRecord {
  readonly generation: number;
  /** When the first term of this generation began. Everything before it may have happened without a record. */
  readonly since: number;
}

export interface DefinitionRecord {
  readonly spec: JobSpec;
  readonly owner: Owner;
  /** Releases up to 0.9.0 do not store it. */
  readonly appliedBy?: Author | undefined;
  /** Distinguishes this job from earlier ones with the same name. */
  readonly uid: string;
  /** When the schedule was last changed. */
  readonly scheduledAt: number;
  /** How the cron expression is read. It changes only with the expression. */
  readonly dialect?: Dialect;
  /** The principal of each parent when this job was defined, in the order of `spec.parents`. Another principal's job cannot take its place. */
  readonly parentOwners?: readonly string[] | undefined;
}

/** `recovered`: the run started after the backup from which the cluster was restored. */
export type Trigger = "schedule" | "parents" | "manual" | "recovered";

export interface LaunchRecord {
  readonly taskId: string;
  readonly agentId: string;
  readonly host: string;
  readonly at: number;
  readonly generation: number;
  readonly frameworkId: string;
  /** Kept until the task has started, to ask whether the launch arrived. Release 0.2.0 does not store it. */
  offerId?: string | undefined;
  startedAt?: number | undefined;
  /** How many later runs in a row were skipped or missed because this attempt had not ended. */
  skippedRuns?: number | undefined;
}

/** A run that is waiting or running. */
export interface Run {
  readonly number: number;
  readonly trigger: Trigger;
  readonly dueAt: number;
  readonly arguments?: string | undefined;
  /** With `arguments`: the job's owner with the rights of the member who gave them. */
  readonly owner?: Owner | undefined;
  /** From 1. */
  attempt: number;
  /** The launches of this attempt that provably never started. */
  drops?: number | undefined;
  /** The end of the pause before a retry. */
  notBefore?: number | undefined;
  notBeforeStamp?: ClockStamp | undefined;
  launch?: LaunchRecord | undefined;
  /** Why the run is being killed. */
  stopReason?: string | undefined;
}

/** `missed` and `skipped` never started. `unknown` may or may not have started, or have done its work. */
export type Outcome = "succeeded" | "failed" | "timed_out" | "killed" | "missed" | "skipped" | "unknown";

/** One attempt, or consecutive due times that had no attempt for the same reason. */
export interface HistoryEntry {
  readonly run: number;
  readonly attempt: number;
  readonly trigger: Trigger;
  readonly outcome: Outcome;
  readonly dueAt: number;
  /** The last of several due times. */
  readonly lastDueAt?: number | undefined;
  readonly startedAt?: number | undefined;
  readonly endedAt: number;
  readonly taskId?: string | undefined;
  readonly host?: string | undefined;
  readonly exitStatus?: number | undefined;
  readonly message?: string | undefined;
  readonly willRetry?: true | undefined;
  /** The cluster was restored since this attempt was launched. Later attempts may have run, and have no entries. */
  readonly mayHaveRetried?: true | undefined;
}

/** Both ends are included. */
export type TimeRange = [from: number, to: number];

export interface JobState {
  /** The generation of the registry in which this was written. */
  generation: number;
  isPaused: boolean;
  /** The earliest due time that has neither a run nor a history entry. */
  nextDueAt?: number | undefined;
  /** The time at which `nextDueAt` was computed. A clock that shows less has been set back. */
  checkedAt: number;
  /** Covers every due time that may have run, oldest first. */
  used: TimeRange[];
  lastRun: number;
  runs: Run[];
  /** The idempotency keys of the latest manual runs, oldest first. */
  requests?: [key: string, run: number][] | undefined;
  /** Counts the runs that dependent jobs wait for. */
  completions: number;
  /** Each parent's `completions` when this job was last triggered, by the parent's uid. */
  seen?: Record<string, number> | undefined;
  /** The positions of the stored history, without the end. */
  history: [start: number, end: number];
  /** The stored size of each history entry before position `end`, oldest first. Release 0.2.0 does not update it. */
  historySizes?: { readonly end: number; readonly bytes: readonly number[] } | undefined;
  last?: HistoryEntry | undefined;
  successCount: number;
  errorCount: number;
  errorsSinceLastSuccess: number;
  lastSuccessAt?: number | undefined;
  lastErrorAt?: number | undefined;
  /** The durations of the latest successful runs, in milliseconds. */
  durations: number[];
}
