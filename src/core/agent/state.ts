/** What an agent knows. The durable part is a fold of its journal; the rest is learned anew by each process. */
import type { CopyReport } from "../model/volumes/copy-tasks.ts";
import type { ImageFacts } from "../model/images/image-facts.ts";
import type { Epoch } from "../../util/base/epoch.ts";
import type { Random } from "../../util/base/random.ts";
import type { RecentFrameworks } from "../model/recent-frameworks.ts";
import {
  ExecutorInfo_Type as ExecutorType,
  type FrameworkInfo,
  type NetworkInfo,
  TaskState,
  type TaskStatus,
} from "../../wire/gen/mesos/v1/mesos.ts";
import type { Digest } from "../model/digest.ts";
import type { Resources } from "../model/resources/resources.ts";
import type { Storage } from "../interfaces/checkpoint.ts";
import type { LeftoverRun } from "../interfaces/leftovers.ts";
import type { RunState } from "../interfaces/containers.ts";
import type { Launch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { IdentityTaken, TaskAccepted, UpdateMade } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Deadlines } from "../deadlines.ts";
import type { Input, LinkId } from "./input.ts";
import type { AgentReservations } from "./reservations.ts";
import type { AgentSettings } from "./settings.ts";
import type { Verdict } from "./statuses.ts";

/**
 * Where a run stands, in this process of the agent: unstarted, accepted by an earlier one and without a start mark (6.3);
 * starting, its start was asked for; running, its process was seen; over, its process will never run again.
 */
export type RunPhase = "unstarted" | "starting" | "running" | "over";

/** Numbers a stream to an executor within this process; never used twice. */
export type ConnectionId = number;

/**
 * A process on this host with its sandbox, and the launches that end with it: one, where a task is a command; else an
 * executor and its tasks. Mesos' default executor has a run without a process (6.9).
 */
export interface Run {
  readonly id: string;
  /** By launch id; ended or not, until they are forgotten. Never empty. */
  readonly tasks: Map<string, AgentTask>;
  phase: RunPhase;
  /** Its start mark was asked for, so that it never starts. */
  cancelling: boolean;
  /** Why it ends, if that is its own fault or its host's. */
  failure: Verdict | undefined;
  /** The launch that is an executor; undefined: a command's, or of an executor that is forgotten. */
  executor: AgentTask | undefined;
  /** What the executor has been given to run, by task id, until it is forgotten. */
  readonly members: Map<string, AgentTask>;
  /** The members that have not ended. */
  readonly livingMembers: Set<AgentTask>;
  /** The members that belong to a task group, by group id. */
  readonly groups: Map<string, Set<AgentTask>>;
  /** Where the executor listens now. */
  connection: ConnectionId | undefined;
  /** It has listened to this process. */
  listenedOnce: boolean;
  /** Until when the executor has to listen, or to get a task: first half of the time, then the other. */
  awaited: { readonly until: number; readonly isSecondHalf: boolean };
  /** Of its own, as far as this process knows; undefined: it has the network of its host. */
  networks: readonly NetworkInfo[] | undefined;
  /** Waits here for the task's first status. From then on the status has the facts, so the journal stores them. */
  image?: ImageFacts;
  /** The latest report of a task with a copy instruction. Each new status has it. */
  copyReport?: CopyReport;
  /** How a holder's process ended. Its task ends only after its guests (24.3). */
  end?: RunState;
  /** Its processes have ended after a kill, which its ledger may not show yet (8.23). */
  isKilledWithoutDisk?: true;
}

/** The part of an executor's SUBSCRIBE that did not fit into its first step. */
export interface Replay {
  readonly run: Run;
  /** The repeated updates, not validated yet. */
  readonly statuses: readonly TaskStatus[];
  /** The index of the next one to store. */
  next: number;
  /** Updates of earlier tasks whose ids were used again; they are only acknowledged. */
  readonly outdated: ReadonlySet<TaskStatus>;
  /** Inputs of this run that arrived meanwhile, oldest first. */
  readonly deferred: Input[];
}

/** A task stands where its run does, until its last update is made. */
export type Phase = Exclude<RunPhase, "over"> | "ended";

export interface AgentTask {
  accepted: TaskAccepted;
  /** The process whose end is its end. */
  readonly run: Run;
  /** The run of its executor: the same where that is a custom one. Undefined: it needs none. */
  readonly host: Run | undefined;
  /** The task whose volumes a guest mounts. */
  readonly holder: AgentTask | undefined;
  /** A holder's guests that have not ended. */
  guests?: Set<AgentTask>;
  /** Of a group: a leader has said in this process that it may start. */
  cleared: boolean;
  /** Its custom executor has it; undefined: only that knows, as the agent was restarted since. */
  given: boolean | undefined;
  readonly resources: Resources;
  /** Of a custom executor, and of each of its tasks: uuids of the updates stored last. What it does not know to be stored comes again. */
  readonly heard: Uint8Array[];
  /** Updates not acknowledged, oldest first: the first is the head of the stream (7.1). */
  readonly updates: UpdateMade[];
  /** The last one acknowledged. */
  acknowledged: UpdateMade | undefined;
  /** Grace of the kill ordered, in milliseconds. */
  killGraceMs: number | undefined;
  /** It is the task's own, as whoever ordered that named none. */
  ownGrace: boolean | undefined;
  /** Why the agent itself ordered it. */
  killReason: string | undefined;
  /** With `killReason`: a leader has ordered it too. It is not stored, because a leader repeats its kills to a restarted agent (8.23). */
  isKillConfirmed?: true;
  /** Ports of the host for which it did, as the task listened there without holding them. */
  takenPorts: readonly number[];
  /** While it is checked: health checks that failed in a row, and until when failures do not count (7.7). */
  checking: { readonly startedAt: number; readonly failures: number; readonly graceUntil: number } | undefined;
  /** Its last update is made. */
  ended: boolean;
  /** The leader said that it must never start; its row says how it ended. */
  withdrawn: boolean;
  /** Pause before the head is said again. */
  retryMs: number;
}

/** A launch with its FrameworkInfo, which the message may omit (8.14). */
export type FullLaunch = Launch & { readonly framework: FrameworkInfo };

/** A leader this agent obeys, from its Lead on. At most one at a time. */
export interface Leader {
  readonly link: LinkId;
  readonly session: number;
  readonly clusterId: string;
  /** Epoch stored before this leader was obeyed: what the report tells. */
  readonly storedBefore: Epoch;
  readonly pingTimeoutMs: number;
  /** When anything was last heard in this session. */
  heardAt: number;
  confirmed: boolean;
  /** The agent's term, once confirmed: launches of an older one never start late (6.2). */
  term: number | undefined;
  /** Messages for executors that came in part. */
  readonly messages: Map<number, readonly Uint8Array[]>;
  /** The leader knows this agent, so a digest does instead of a list. */
  wantsList: boolean;
  wantsInfos: boolean;
  /** What launches of this session have brought (8.14). */
  readonly frameworks: RecentFrameworks;
  /** Launches that wait for an operation, by launch id. They are not accepted yet, so the next session brings them again (15.3). */
  readonly waitingLaunches: Map<string, FullLaunch>;
}

/** A task may have both, each at times of its own. */
export type CheckKind = "check" | "health";

/** What can be due: for the session with the leader, for a run or its executor by its id, for the updates and checks of a launch. */
export type DeadlineKind = "knock" | "ping" | "report" | "run" | "retry" | "executor" | "replay" | "scan" | CheckKind;
type DeadlineKey = "knock" | "ping" | "report" | `${"run" | "retry" | "executor" | "replay" | "scan" | CheckKind}/${string}`;

export interface AgentState {
  readonly settings: AgentSettings;
  readonly random: Random;
  readonly deadlines: Deadlines<DeadlineKey>;

  /** Of the registration; ids are empty before the first. */
  identity: IdentityTaken;
  /** The highest epoch obeyed. */
  epoch: Epoch;
  /** Names the newest batch that anything journaled rests on (9.6). */
  actedOn: BatchMark | undefined;
  /** By launch id: everything held, ended or not, until it is forgotten. */
  readonly tasks: Map<string, AgentTask>;
  /** What these are part of, by run id. */
  readonly runs: Map<string, Run>;
  /** Of executors, by the names of framework and executor. */
  readonly executors: Map<string, Run>;
  /** Streams to executors. */
  readonly connections: Map<ConnectionId, Run>;
  /** By run id. */
  readonly replays: Map<string, Replay>;
  /**
   * The FrameworkInfo that the last task of each framework was launched with, and how many of `tasks` have it: with the last
   * of them it goes, as a new journal has it from them only (8.14).
   */
  readonly frameworks: Map<string, { readonly info: FrameworkInfo; readonly tasks: number }>;
  /** Of the keys of `tasks` (9.1). */
  readonly digest: Digest;
  /** Of tasks that have not ended. */
  used: Resources;
  readonly reservations: AgentReservations;

  /** Open streams, and the last session on each whose master was told that its epoch is refused; 0: none. */
  readonly links: Map<LinkId, number>;
  leader: Leader | undefined;
  /** A session of this process was confirmed in the present generation: reports are digests from now on (9.3). */
  confirmedOnce: boolean;
  /** Whether this agent has sent all masters a knock that it has not withdrawn (5.3). */
  isKnocking: boolean;
  /** Whether the host has a fault or a failed disk (8.17). */
  hasFault: boolean;
  /** Whether the disk of the work directory has failed (8.23). */
  isDiskFailed: boolean;
  /** Whether an executor's message was dropped since the last session. The executor is likely to send another. */
  hasDroppedMessage: boolean;
  storage: Storage;
  /** Since this process started: what frameworks and their executors said to each other, as far as it was passed on. */
  readonly messages: { valid: number; invalid: number };
  /** The runs of earlier agents that this host still has (8.20). */
  leftovers: readonly LeftoverRun[];
  /** The registry says that this agent is gone: it ends its tasks, then itself. */
  leaving: string | undefined;
  /** Undefined until the instance metadata has been read. `killAt` is undefined if it has no preemption notice (17.7). */
  preemption: { readonly killAt: number | undefined } | undefined;
}

/** The newest state of a task that the agent knows, as a number of mesos.v1.TaskState. */
export function latestUpdate(task: AgentTask): UpdateMade | undefined {
  return task.updates.at(-1) ?? task.acknowledged;
}

/** Whether the task has no status yet, or only those that it sent while its volumes were being prepared (21.9). */
export function isUnannounced(task: AgentTask): boolean {
  return (latestUpdate(task)?.status?.state ?? TaskState.TASK_STARTING) === TaskState.TASK_STARTING;
}

export function idOf(task: AgentTask): string {
  return task.accepted.launchId;
}

/** A task of a custom executor is part of its run; any other launch has one of its own, which is named like it. */
export function runIdOf({ runId, launchId, task }: Pick<TaskAccepted, "runId" | "launchId" | "task">): string {
  return task?.executor?.type === ExecutorType.DEFAULT ? launchId : (runId ?? launchId);
}

/** An executor is a launch without a task. */
export function isExecutor({ accepted: { task } }: Pick<AgentTask, "accepted">): boolean {
  return task?.taskId === undefined && task?.executor !== undefined;
}

/** Mesos' default executor is the agent itself. */
export function hasProcess({ executor }: Run): boolean {
  return executor?.accepted.task?.executor?.type !== ExecutorType.DEFAULT;
}

export function executorKey(frameworkId: string | undefined, executorId: string | undefined): string {
  return `${frameworkId}/${executorId}`;
}

/** Of a custom executor. */
export function isMember({ run, host }: AgentTask): boolean {
  return host === run;
}

export function phaseOf(task: AgentTask): Phase {
  const { ended, run } = task;
  if (ended || run.phase === "over") return "ended";
  if (!isMember(task)) return run.phase;
  return task.given === true || latestUpdate(task) !== undefined ? "running" : "starting";
}

/** Whether the run's task is a holder with a guest that has not ended. */
export function hasGuests(run: Run): boolean {
  return (run.tasks.get(run.id)?.guests?.size ?? 0) > 0;
}

/** Tasks of a run that have not ended. */
export function livingIn(run: Run | undefined): AgentTask[] {
  return [...(run?.tasks.values() ?? [])].filter(({ ended }) => !ended);
}
