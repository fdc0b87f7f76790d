/** Implements the agent's operator API, `mesos.v1.agent`, independently of the transport (Mesos 13). */
import { errorTable, toMesarchError } from "../../util/base/errors.ts";
import type { ExecutorOnAgent, TaskCategory } from "../../core/agent/executors.ts";
import type { ActionTarget } from "../../core/authorization/policy.ts";
import { agentCallError } from "../../core/validation/agent-call.ts";
import { containerIdOf } from "../../core/model/containers/container-ids.ts";
import type { Images } from "../../core/interfaces/images.ts";
import type { LaunchedContainers } from "../../core/interfaces/launched-containers.ts";
import {
  type Call,
  type Call_GetContainers as GetContainers,
  Call_Type as CallType,
  type Response,
  type Response_GetContainers as Containers,
  type Response_GetExecutors as Executors,
  type Response_GetFrameworks as Frameworks,
  type Response_GetTasks as Tasks,
  Response_Type as ResponseType,
} from "../../wire/gen/mesos/v1/agent/agent.ts";
import type { AgentInfo, AgentInfo_Capability, Operation, Resource, ResourceStatistics, Task } from "../../wire/gen/mesos/v1/mesos.ts";
import type { AgentOutcome } from "./agent-outcome.ts";
import { handleContainerCall, attachInput } from "./container-calls.ts";
import { type DaemonFacts, daemonCalls, setVerbosity } from "../daemon-calls.ts";
import { status } from "../status.ts";

export type { ExecutorOnAgent };

/** Information about the agent that its process provides to the API. */
export interface AgentFacts extends DaemonFacts {
  /** Includes the agent id once one has been assigned. */
  readonly info: AgentInfo;
  readonly capabilities: readonly AgentInfo_Capability[];
  /** The resources of `info`, with the dynamic reservations and volumes that were made of them. */
  readonly total: readonly Resource[];
  /** Returns the operations whose changes on disk are not finished. */
  operations(): Operation[];
  /** Wall clock, milliseconds. */
  readonly startedAtMs: number;
  /** The agent's address as a libprocess PID: `slave(1)@ip:port`. */
  readonly pid: string;
  /** The hostname at which the agent reaches the leader, or undefined while it has no leader. */
  readonly masterHostname: string | undefined;
  /** The agent's own log file, or undefined if it does not log to a file. */
  readonly logFile: string | undefined;
  /** Returns the running and the recently completed executors, oldest first. */
  executors(): ExecutorOnAgent[];
  /** Returns the executors that currently have a container. */
  containers(): ExecutorOnAgent[];
  /** Returns the owner and the user of a run's container, or undefined if the run is unknown. */
  ownerOf(run: string): ActionTarget | undefined;
  /** Like `ownerOf`, for the run's sandbox, which outlives the container. */
  sandboxOwnerOf(run: string): Promise<ActionTarget | undefined>;
  /** Returns the path of the executor's sandbox, as shown to operators. */
  directoryOf(executor: ExecutorOnAgent): string;
  /** Containers launched by operators. Undefined if this agent does not allow them. */
  readonly launched?: LaunchedContainers | undefined;
  /** Undefined if this agent does not support container images. */
  readonly images?: Pick<Images, "prune"> | undefined;
  /** Returns the resource usage of these executors, by container id. Containers without statistics are omitted. */
  usage(executors: readonly ExecutorOnAgent[]): Promise<ReadonlyMap<string, ResourceStatistics>>;
}

const common = daemonCalls(CallType, ResponseType);

/** Features that this version lacks, and the calls that need each of them. */
const unsupportedFeatures: Readonly<Record<string, readonly CallType[]>> = {
  "Resource providers": [
    CallType.ADD_RESOURCE_PROVIDER_CONFIG,
    CallType.UPDATE_RESOURCE_PROVIDER_CONFIG,
    CallType.REMOVE_RESOURCE_PROVIDER_CONFIG,
    CallType.MARK_RESOURCE_PROVIDER_GONE,
  ],
};

export class AgentOperator {
  readonly #facts: AgentFacts;

  constructor(facts: AgentFacts) {
    this.#facts = facts;
  }

  /** `signal` aborts when the client disconnects. */
  async call(call: Call, signal: AbortSignal): Promise<AgentOutcome> {
    const malformed = agentCallError(call);
    if (malformed !== undefined) return status(400, malformed);
    const feature = Object.keys(unsupportedFeatures).find((what) => unsupportedFeatures[what]!.includes(call.type!));
    if (feature !== undefined) return status(501, `${feature} are not supported by this version`);
    try {
      if (call.type === CallType.SET_LOGGING_LEVEL) {
        setVerbosity(this.#facts, call);
        return status(200, "");
      }
      if (call.type === CallType.PRUNE_IMAGES) return await this.#prune(call);
      const outcome = await handleContainerCall(this.#facts.launched, call, signal);
      if (outcome !== undefined) return outcome;
      const response = (await common.get(call.type!)?.(this.#facts, call)) ?? (await this.#query(call));
      return response === undefined ? status(501, "") : { kind: "response", response };
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code === "internal") throw error;
      return status(errorTable[code].http, message);
    }
  }

  /** Handles the only call with a streamed request; `first` is its first record. `onBegin` runs on acceptance, long before the response. */
  async attachInput(records: AsyncIterator<Call>, first: Call, signal: AbortSignal, onBegin: () => void): Promise<AgentOutcome> {
    const malformed = agentCallError(first);
    return malformed === undefined ? attachInput(this.#facts.launched, records, first, signal, onBegin) : status(400, malformed);
  }

  async #prune({ pruneImages }: Call): Promise<AgentOutcome> {
    const { images } = this.#facts;
    if (images === undefined) return status(501, "This agent keeps no container images");
    await images.prune((pruneImages?.excludedImages ?? []).flatMap(({ docker }) => docker?.name ?? []));
    return status(200, "");
  }

  /** Handles the queries that are specific to agents. Returns undefined for an unknown call. */
  async #query({ type, getContainers: options }: Call): Promise<Response | undefined> {
    const facts = this.#facts;
    switch (type) {
      case CallType.GET_STATE: {
        const executors = facts.executors();
        const getState = { getTasks: tasks(executors), getExecutors: infos(executors), getFrameworks: frameworks(executors) };
        return { type: ResponseType.GET_STATE, getState };
      }
      case CallType.GET_TASKS:
        return { type: ResponseType.GET_TASKS, getTasks: tasks(facts.executors()) };
      case CallType.GET_EXECUTORS:
        return { type: ResponseType.GET_EXECUTORS, getExecutors: infos(facts.executors()) };
      case CallType.GET_FRAMEWORKS:
        return { type: ResponseType.GET_FRAMEWORKS, getFrameworks: frameworks(facts.executors()) };
      case CallType.GET_CONTAINERS:
        return { type: ResponseType.GET_CONTAINERS, getContainers: await containers(facts, options) };
      case CallType.GET_AGENT:
        return { type: ResponseType.GET_AGENT, getAgent: { agentInfo: facts.info } };
      case CallType.GET_OPERATIONS:
        return { type: ResponseType.GET_OPERATIONS, getOperations: { operations: facts.operations() } };
      case CallType.GET_RESOURCE_PROVIDERS:
        return { type: ResponseType.GET_RESOURCE_PROVIDERS, getResourceProviders: { resourceProviders: [] } };
      default:
        return undefined;
    }
  }
}

function tasks(executors: readonly ExecutorOnAgent[]): Tasks {
  const all = executors.flatMap((executor) => executor.tasks);
  const inCategory = (wanted: TaskCategory): Task[] => all.flatMap(({ category, task }) => (category === wanted ? [task] : []));
  return {
    pendingTasks: [],
    queuedTasks: inCategory("queued"),
    launchedTasks: inCategory("launched"),
    terminatedTasks: inCategory("terminated"),
    completedTasks: inCategory("completed"),
  };
}

function infos(executors: readonly ExecutorOnAgent[]): Executors {
  const [present, over] = partitionByCompletion(executors).map((each) => each.map(({ info }) => ({ executorInfo: info })));
  return { executors: present!, completedExecutors: over! };
}

function frameworks(executors: readonly ExecutorOnAgent[]): Frameworks {
  const { present, over } = frameworksOf(executors);
  return { frameworks: present.map(({ info }) => ({ frameworkInfo: info })), completedFrameworks: over.map(({ info }) => ({ frameworkInfo: info })) };
}

async function containers(facts: AgentFacts, { showNested = false, showStandalone = false }: GetContainers = {}): Promise<Containers> {
  const alive = facts.containers().flatMap((executor) => [withOwnContainerStatus(executor), ...(showNested ? groupContainers(executor) : [])]);
  const usage = await facts.usage(alive);
  const launched = (await facts.launched?.list()) ?? [];
  // As in Mesos, a container inside a standalone container counts as nested.
  const others = launched.filter(({ isStandalone }) => (isStandalone ? showStandalone : showNested));
  const taskContainers = alive.map(({ framework, info, containerId, containerStatus }) => ({
    frameworkId: framework.id,
    executorId: info.executorId,
    executorName: info.name,
    containerId: containerStatus?.containerId ?? { value: containerId },
    containerStatus,
    resourceStatistics: usage.get(containerId),
  }));
  return {
    containers: [
      ...taskContainers,
      ...others.map(({ name, pid, usage: resourceStatistics }) => ({
        containerId: containerIdOf(name),
        containerStatus: { containerId: containerIdOf(name), networkInfos: [], ...(pid !== undefined && { executorPid: pid }) },
        resourceStatistics,
      })),
    ],
  };
}

/** Returns the usage of one task's container, without measuring the others. Undefined if it is not running, or hidden from the caller. */
export async function containerUsage(facts: AgentFacts, runId: string): Promise<ResourceStatistics | undefined> {
  const all = facts.containers().flatMap((executor) => [executor, ...groupContainers(executor)]);
  const found = all.find(({ containerId }) => containerId === runId);
  return found && (await facts.usage([found])).get(runId);
}

/** An executor without a process carries the container status of one of its tasks. Replaces that task's container id and drops its pid. */
function withOwnContainerStatus(executor: ExecutorOnAgent): ExecutorOnAgent {
  const { containerId, containerStatus } = executor;
  if (containerStatus?.containerId?.parent === undefined) return executor;
  return { ...executor, containerStatus: { ...containerStatus, containerId: { value: containerId }, executorPid: undefined } };
}

/** Returns the containers of a group's tasks, nested in their executor's. An executor with a command launches its own through this API. */
function groupContainers(executor: ExecutorOnAgent): ExecutorOnAgent[] {
  if (executor.info.command !== undefined) return [];
  return executor.tasks.flatMap((each) => {
    const { statuses, resources } = each.task;
    const containerStatus = statuses.at(-1)?.containerStatus;
    const { value, parent } = containerStatus?.containerId ?? {};
    if (each.category !== "launched" || value === undefined || parent === undefined) return [];
    return [{ ...executor, containerId: value, containerStatus, resources, tasks: [each] }];
  });
}

/** Splits executors into active and completed ones. */
function partitionByCompletion(executors: readonly ExecutorOnAgent[]): readonly [ExecutorOnAgent[], ExecutorOnAgent[]] {
  return [executors.filter(({ isCompleted }) => !isCompleted), executors.filter(({ isCompleted }) => isCompleted)];
}

export interface FrameworkOnAgent {
  readonly info: ExecutorOnAgent["framework"];
  readonly executors: readonly ExecutorOnAgent[];
  readonly completedExecutors: readonly ExecutorOnAgent[];
}

/** Groups executors by framework. On an agent, a framework without an active executor counts as completed. */
export function frameworksOf(executors: readonly ExecutorOnAgent[]): { readonly present: FrameworkOnAgent[]; readonly over: FrameworkOnAgent[] } {
  const all = [...Map.groupBy(executors, ({ framework }) => framework.id?.value ?? "").values()].map((own) => {
    const [present, over] = partitionByCompletion(own);
    return { info: own.at(-1)!.framework, executors: present, completedExecutors: over };
  });
  return { present: all.filter((each) => each.executors.length > 0), over: all.filter((each) => each.executors.length === 0) };
}
