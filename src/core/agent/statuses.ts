/** The updates an agent makes: what each end, and each sign of life, is called (7.1, 8.9). */
import type { Random } from "../../util/base/random.ts";
import { containerIdError, containerName } from "../model/containers/container-ids.ts";
import { exactMillisecondsOf } from "../model/duration.ts";
import { PORT_HELD_LABEL } from "../model/network/address-holds.ts";
import {
  EXIT_STATUS_LABEL,
  HELD_LABEL,
  HOST_FAULT_LABEL,
  IMAGE_LABEL,
  labelOf,
  LAUNCH_HUNG_LABEL,
  MEMORY_SHORTAGE_LABEL,
  NO_IMAGES_LABEL,
} from "../model/labels.ts";
import { HOLDER_GONE_LABEL } from "../model/volumes/shared-volumes.ts";
import { isTerminal } from "../model/task-state.ts";
import type { RunState } from "../interfaces/containers.ts";
import type { CheckInfo, CheckStatusInfo, ContainerID, ContainerStatus, Label, Resource, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import {
  CheckInfo_Type as CheckType,
  TaskState,
  TaskStatus_Reason as Reason,
  TaskStatus_Source as Source,
  Value_Type as ValueType,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { addressOf } from "./networks.ts";
import { type AgentState, type AgentTask, isMember, isUnannounced, latestUpdate } from "./state.ts";

const MEBIBYTE = 1024 * 1024;

/** The part of a status that differs from one event to the next. */
export interface Verdict {
  readonly state: TaskState;
  readonly message: string;
  readonly reason?: Reason;
  /** The command itself is the source, not the agent. */
  readonly byCommand?: boolean;
  readonly exitStatus?: number;
  readonly pid?: number;
  /** What it took too much of. */
  readonly exceeded?: Exceeded;
  /** Ports at which it listened without holding them. */
  readonly takenPorts?: readonly number[];
  /** A guest ended because of its holder, without a kill by this agent. */
  readonly isHolderGone?: boolean;
  /** The launch has a port that is held for another service (28.1). */
  readonly isPortHeld?: boolean;
  readonly isMemoryShort?: boolean;
  /** A host path or the container runtime did not respond. */
  readonly isHung?: boolean | undefined;
  readonly isHostFault?: boolean | undefined;
  readonly lacksImages?: boolean | undefined;
}

/** The reason for the kill of a guest. Journals contain this text, and it decides about `HOLDER_GONE_LABEL`. */
export const HOLDER_ENDED = "the task whose volumes it uses has ended or is being stopped";

type Exited = Extract<RunState, { kind: "exited" }>;

interface Exceeded {
  /** As Mesos names the resource. */
  readonly name: "mem" | "disk";
  readonly limitBytes: number;
  readonly filledDisk?: true;
}

const EXCEEDED = {
  mem: { words: "memory limit", reason: Reason.REASON_CONTAINER_LIMITATION_MEMORY },
  disk: { words: "disk limit", reason: Reason.REASON_CONTAINER_LIMITATION_DISK },
};

export function statusOf(state: AgentState, task: AgentTask, verdict: Verdict, wall: number): TaskStatus {
  const { accepted } = task;
  const last = latestUpdate(task)?.status;
  const agentId = state.identity.agentId || accepted.task?.agentId?.value;
  const taskId = accepted.task?.taskId;
  const labels = verdict.exitStatus === undefined ? [] : [exitLabel(verdict.exitStatus)];
  const wasKilledForHolder = task.killReason === HOLDER_ENDED && verdict.state !== TaskState.TASK_FINISHED && isTerminal(verdict.state);
  if (verdict.isHolderGone === true || wasKilledForHolder) labels.push({ key: HOLDER_GONE_LABEL, value: "true" });
  if (verdict.isPortHeld === true) labels.push({ key: PORT_HELD_LABEL, value: "true" });
  if (verdict.isMemoryShort === true) labels.push({ key: MEMORY_SHORTAGE_LABEL, value: "true" });
  if (verdict.isHung === true) labels.push({ key: LAUNCH_HUNG_LABEL, value: "true" });
  if (verdict.lacksImages === true) labels.push({ key: NO_IMAGES_LABEL, value: "true" });
  if (verdict.isHostFault === true) labels.push({ key: HOST_FAULT_LABEL, value: "true" });
  if (isUnannounced(task) && task.run.image !== undefined) {
    // Only a start shows that the task may access its host paths.
    const facts = verdict.state === TaskState.TASK_RUNNING ? task.run.image : { ...task.run.image, hostPaths: undefined };
    labels.push({ key: IMAGE_LABEL, value: JSON.stringify(facts) });
  }
  if (verdict.state === TaskState.TASK_RUNNING && labelOf(accepted.task, HELD_LABEL) !== undefined) {
    labels.push({ key: HELD_LABEL, value: labelOf(last, HELD_LABEL) ?? "true" });
  }
  return {
    taskId,
    state: verdict.state,
    message: verdict.message,
    agentId: agentId === undefined ? undefined : { value: agentId },
    timestamp: wall / 1000,
    source: verdict.byCommand === true ? Source.SOURCE_EXECUTOR : Source.SOURCE_AGENT,
    // As in Mesos, a command task is its own executor.
    executorId: verdict.byCommand === true && taskId !== undefined ? { value: (accepted.task?.executor?.executorId ?? taskId).value } : undefined,
    reason: verdict.reason,
    limitation: limitationOf(verdict),
    uuid: newUuid(state.random),
    // What was found last goes with every update.
    healthy: last?.healthy,
    checkStatus: last?.checkStatus ?? nothingFound(accepted.task?.check),
    labels: labels.length === 0 ? undefined : { labels },
    // Some frameworks take element 0 without looking.
    containerStatus: {
      containerId: containerIdOf(task),
      executorPid: verdict.pid,
      networkInfos: [...(task.run.networks ?? [{ groups: [], portMappings: [], ipAddresses: [addressOf(state.settings.ip)] }])],
    },
  };
}

/** As in Mesos, the container of a task of a group lies in that of its executor. */
function containerIdOf({ run, host }: AgentTask): ContainerID {
  return { value: run.id, ...(host !== undefined && host !== run && { parent: { value: host.id } }) };
}

export const RUNNING = (pid: number | undefined): Verdict => ({
  state: TaskState.TASK_RUNNING,
  message: "Command started",
  byCommand: true,
  ...(pid !== undefined && { pid }),
});

export const KILLING: Verdict = { state: TaskState.TASK_KILLING, message: "Kill ordered", byCommand: true };

export const KILLED_DURING_LAUNCH: Verdict = {
  state: TaskState.TASK_KILLED,
  reason: Reason.REASON_TASK_KILLED_DURING_LAUNCH,
  message: "Killed before it was started",
};

export const invalid = (message: string): Verdict => ({
  state: TaskState.TASK_ERROR,
  reason: Reason.REASON_TASK_INVALID,
  message,
});

export const dropped = (reason: Reason, message: string): Verdict => ({ state: TaskState.TASK_DROPPED, reason, message });

/** By the host's fault: elsewhere, or later, it may well start. */
export const notStarted = (message: string): Verdict => dropped(Reason.REASON_CONTAINER_LAUNCH_FAILED, message);

/** Returns undefined unless the run's monitor is known to have given up before the command. */
export function monitorFailureOf(run: RunState): Verdict | undefined {
  const cause = run.kind === "absent" || run.kind === "neverRan" ? run.launchError : undefined;
  return cause === undefined ? undefined : notStarted(`Could not be started: ${cause}`);
}

/** In the words of Mesos, which frameworks look for. */
export const notProvided = (why: string): Verdict => ({
  state: TaskState.TASK_FAILED,
  reason: Reason.REASON_CONTAINER_LAUNCH_FAILED,
  message: `Failed to launch container: ${why}`,
});

export const notFetched = (runId: string, why: string): Verdict => notProvided(`Failed to fetch all URIs for container '${runId}': ${why}`);

export const HOST_RESTARTED: Verdict = {
  state: TaskState.TASK_GONE,
  reason: Reason.REASON_AGENT_RESTARTED,
  message: "The host restarted",
};

const HOST_SHUT_DOWN: Verdict = { ...HOST_RESTARTED, message: "Stopped because its host shut down" };

/** What an executor says of a task, with what only the agent knows. */
export function filledIn(state: AgentState, task: AgentTask, status: TaskStatus, wall: number): TaskStatus {
  const own = statusOf(state, task, { state: status.state!, message: "" }, wall);
  return {
    ...status,
    taskId: own.taskId,
    agentId: own.agentId,
    executorId: task.accepted.task?.executor?.executorId,
    source: Source.SOURCE_EXECUTOR,
    timestamp: status.timestamp ?? own.timestamp,
    containerStatus: containerStatusOf(own.containerStatus!, status.containerStatus),
  };
}

/** An executor may have launched a container in its own for the task, and need not know its addresses. */
function containerStatusOf(own: ContainerStatus, said: ContainerStatus | undefined): ContainerStatus {
  const { containerId, networkInfos = [] } = said ?? {};
  return {
    ...own,
    ...said,
    containerId: isWithin(containerId, own.containerId!) ? containerId : own.containerId,
    networkInfos: networkInfos.length > 0 ? networkInfos : own.networkInfos,
  };
}

function isWithin(id: ContainerID | undefined, { value }: ContainerID): boolean {
  return id !== undefined && containerIdError(id) === undefined && containerName(id).startsWith(`${value}.`);
}

/** How a run that will never change again ended. */
export function endOf(task: AgentTask, run: RunState, bootId: string): Verdict | undefined {
  if (run.kind === "lost" && run.byShutdown === true) return HOST_SHUT_DOWN;
  if (isMember(task)) return endWithExecutor(task, run, bootId);
  switch (run.kind) {
    case "exited":
      return exitOf(task, run);
    case "lost":
      if (task.accepted.bootId !== bootId) return HOST_RESTARTED;
      return {
        state: TaskState.TASK_GONE,
        reason: Reason.REASON_EXECUTOR_TERMINATED,
        message: "The command and its monitor are gone; the exit status is unknown",
      };
    case "cancelled":
    case "neverRan":
      // Also when it took too long to start meanwhile.
      if (task.killGraceMs !== undefined) return KILLED_DURING_LAUNCH;
      return (
        task.run.failure ?? monitorFailureOf(run) ?? dropped(Reason.REASON_EXECUTOR_TERMINATED, "The monitor ended before the command was started")
      );
    default:
      return undefined;
  }
}

/** Of a task that its executor has left behind. */
function endWithExecutor({ accepted, killGraceMs, run: { failure } }: AgentTask, run: RunState, bootId: string): Verdict | undefined {
  if (run.kind !== "exited" && run.kind !== "lost") {
    if (run.kind !== "cancelled" && run.kind !== "neverRan") return undefined;
    if (killGraceMs !== undefined) return KILLED_DURING_LAUNCH;
    return failure ?? monitorFailureOf(run) ?? dropped(Reason.REASON_EXECUTOR_TERMINATED, "Its executor was never started");
  }
  if (accepted.bootId !== bootId) return HOST_RESTARTED;
  if (failure !== undefined) return failure;
  if (run.kind === "exited" && run.launchError !== undefined && killGraceMs === undefined) return notProvided(run.launchError);
  const exceeded = run.kind === "exited" ? exceededBy(run) : undefined;
  const why = exceeded === undefined ? "" : `, as its ${EXCEEDED[exceeded.name].words} was exceeded`;
  return {
    state: killGraceMs === undefined ? TaskState.TASK_FAILED : TaskState.TASK_KILLED,
    reason: exceeded === undefined ? Reason.REASON_EXECUTOR_TERMINATED : EXCEEDED[exceeded.name].reason,
    message: `Executor terminated${run.kind === "exited" ? ` with status ${run.status}` : ""}${why}`,
    ...(exceeded && { exceeded }),
  };
}

function exitOf(task: AgentTask, run: Exited): Verdict {
  const { status, returned, killed } = run;
  if (run.orphaned === true && status !== 0) {
    return { state: TaskState.TASK_KILLED, message: `Killed, because ${HOLDER_ENDED}`, byCommand: true, exitStatus: status, isHolderGone: true };
  }
  if (run.launchError !== undefined) return { ...notProvided(run.launchError), exitStatus: status, isHung: run.isHung, isHostFault: run.isHostFault };
  const exceeded = exceededBy(run);
  const excess = exceeded === undefined ? "" : `${inWords(exceeded)}. `;
  const signal = status > 128 && status < 193 && returned !== true ? ` (signal ${status - 128})` : "";
  const disk = run.fullDisk === undefined ? "" : `; ${run.fullDisk}`;
  const text = `${excess}Command exited with status ${status}${signal}${disk}`;
  const common = { byCommand: true, exitStatus: status } as const;
  const failed: Verdict = {
    ...common,
    state: TaskState.TASK_FAILED,
    message: text,
    ...(exceeded && { exceeded, reason: EXCEEDED[exceeded.name].reason }),
  };
  // Whatever its status, unless a kill that was ordered ended it.
  if (exceeded !== undefined && (task.killGraceMs === undefined || !killed)) return failed;
  if (run.memoryShortage === true && task.killGraceMs === undefined) {
    return { ...failed, message: `Killed, because its host ran short of memory. ${text}`, isMemoryShort: true };
  }
  if (killed && task.takenPorts.length > 0) {
    const message = `Killed, because ${task.killReason}. ${text}`;
    return { ...common, state: TaskState.TASK_FAILED, reason: Reason.REASON_CONTAINER_LIMITATION, message, takenPorts: task.takenPorts };
  }
  const { problem } = task.run.copyReport ?? {};
  if (problem?.code === "expired" && task.killGraceMs === undefined) return { ...failed, message: `Killed, because ${problem.message}` };
  // A kill that nobody ordered was ours, at the end of the completion time.
  if (killed && task.killGraceMs === undefined && completionMsOf(task) !== undefined) {
    return {
      ...common,
      state: TaskState.TASK_FAILED,
      reason: Reason.REASON_MAX_COMPLETION_TIME_REACHED,
      message: `The maximum completion time was reached. ${text}`,
    };
  }
  if (killed) {
    const why = task.killReason === undefined ? "" : `, because ${task.killReason}`;
    return { ...common, state: TaskState.TASK_KILLED, message: `Killed${why}. ${text}` };
  }
  if (status === 0) return { ...common, state: TaskState.TASK_FINISHED, message: text };
  // As in Mesos, a command that fails by itself has no reason but its status.
  return failed;
}

/**
 * What Mesos tells those who wait for a container beside its status: only that it was ended for what it took. `takenPorts`:
 * those for which the agent killed it.
 */
export function excessOf(run: RunState, takenPorts: readonly number[] = []): Pick<TaskStatus, "state" | "reason" | "limitation" | "message"> {
  if (run.kind !== "exited") return {};
  if (run.launchError !== undefined) return notProvided(run.launchError);
  const { killed } = run;
  const state = TaskState.TASK_FAILED;
  const exceeded = exceededBy(run);
  if (exceeded !== undefined)
    return { state, reason: EXCEEDED[exceeded.name].reason, limitation: limitationOf({ exceeded }), message: inWords(exceeded) };
  if (!killed || takenPorts.length === 0) return {};
  const message = `It listened on ports that it did not hold: ${takenPorts.join(", ")}`;
  return { state, reason: Reason.REASON_CONTAINER_LIMITATION, limitation: limitationOf({ takenPorts }), message };
}

function inWords(exceeded: Exceeded): string {
  if (exceeded.filledDisk)
    return `The host's disk is nearly full, and the task kept writing beyond the ${mebibytes(exceeded)} MiB of disk that it requested`;
  return `Its ${EXCEEDED[exceeded.name].words} of ${mebibytes(exceeded)} MiB was exceeded`;
}

function exceededBy({ memoryLimit, diskLimit, filledDisk }: Exited): Exceeded | undefined {
  if (diskLimit !== undefined) return { name: "disk", limitBytes: diskLimit, ...(filledDisk && { filledDisk }) };
  return memoryLimit === undefined ? undefined : { name: "mem", limitBytes: memoryLimit };
}

function limitationOf({ exceeded, takenPorts }: Pick<Verdict, "exceeded" | "takenPorts">): TaskStatus["limitation"] {
  if (exceeded !== undefined) return { resources: [resourceOf(exceeded)] };
  const range = takenPorts?.map((port) => ({ begin: BigInt(port), end: BigInt(port) }));
  return range && { resources: [{ name: "ports", type: ValueType.RANGES, ranges: { range }, reservations: [] }] };
}

function resourceOf(exceeded: Exceeded): Resource {
  return { name: exceeded.name, type: ValueType.SCALAR, scalar: { value: mebibytes(exceeded) }, reservations: [] };
}

function mebibytes({ limitBytes }: Exceeded): number {
  return Number((limitBytes / MEBIBYTE).toFixed(3));
}

/** What it has to end, in milliseconds. Undefined: as long as it likes, which is also said as 0. */
export function completionMsOf({ accepted }: AgentTask): number | undefined {
  return exactMillisecondsOf(accepted.task?.maxCompletionTime) || undefined;
}

/** A task with a check has a check status from its first update on. */
export function nothingFound(check: CheckInfo | undefined): CheckStatusInfo | undefined {
  if (check === undefined) return undefined;
  const { type } = check;
  return { type, ...(type === CheckType.HTTP ? { http: {} } : type === CheckType.TCP ? { tcp: {} } : { command: {} }) };
}

function exitLabel(status: number): Label {
  return { key: EXIT_STATUS_LABEL, value: String(status) };
}

export function newUuid(random: Random): Uint8Array {
  const hex = random.hex(16);
  const bytes = new Uint8Array(16);
  for (let i = 0; i < 16; i++) bytes[i] = parseInt(hex.slice(2 * i, 2 * i + 2), 16);
  return bytes;
}
