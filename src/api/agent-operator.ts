/** What the calls of an agent's operator API mean, whatever carries them: `mesos.v1.agent` (Mesos 13). */
import { errorTable, toMesarchError } from "../base/errors.ts";
import type { ExecutorOnAgent, Standing } from "../core/agent/executors.ts";
import type { About } from "../core/authorization/policy.ts";
import { agentCallError } from "../core/validation/agent-call.ts";
import { containerIdOf } from "../model/container-ids.ts";
import type { Images } from "../ports/images.ts";
import type { LaunchedContainers } from "../ports/launched-containers.ts";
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
} from "../wire/gen/mesos/v1/agent/agent.ts";
import type { AgentInfo, AgentInfo_Capability, ResourceStatistics, Task } from "../wire/gen/mesos/v1/mesos.ts";
import type { AgentOutcome } from "./agent-outcome.ts";
import { answerContainerCall, attachInput } from "./container-calls.ts";
import { type DaemonFacts, daemonCalls, setVerbosity } from "./daemon-calls.ts";
import { status } from "./status.ts";

export type { ExecutorOnAgent };

/** What only the agent's process knows. */
export interface AgentFacts extends DaemonFacts {
  /** With its id, once it has one. */
  readonly info: AgentInfo;
  readonly capabilities: readonly AgentInfo_Capability[];
  /** Wall clock, milliseconds. */
  readonly startedAtMs: number;
  /** Where it is reached: `slave(1)@ip:port`. */
  readonly pid: string;
  /** By which it reaches the leader; undefined while it obeys none. */
  readonly masterHostname: string | undefined;
  /** Of the daemon's own lines; undefined: they go elsewhere. */
  readonly logFile: string | undefined;
  /** Those that run, and those that ended not long ago, oldest first. */
  executors(): ExecutorOnAgent[];
  /** Those that have a container now. */
  containers(): ExecutorOnAgent[];
  /** To whom the container of a run belongs, and as whom it runs; undefined: nobody knows. */
  ownerOf(run: string): About | undefined;
  /** The same of its sandbox, which stays for longer. */
  sandboxOwnerOf(run: string): Promise<About | undefined>;
  /** Where its sandbox is found by operators. */
  directoryOf(executor: ExecutorOnAgent): string;
  /** Containers that operators launch; undefined where they cannot. */
  readonly launched?: LaunchedContainers | undefined;
  /** Undefined where no task can have one. */
  readonly images?: Pick<Images, "prune"> | undefined;
  /** What the containers of these use, by their ids. Of some nothing may be known. */
  usage(executors: readonly ExecutorOnAgent[]): Promise<ReadonlyMap<string, ResourceStatistics>>;
}

const common = daemonCalls(CallType, ResponseType);

/** What this version does not have, and the calls that need it. */
const missing: Readonly<Record<string, readonly CallType[]>> = {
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

  /** `signal`: whoever asked is gone. */
  async call(call: Call, signal: AbortSignal): Promise<AgentOutcome> {
    const malformed = agentCallError(call);
    if (malformed !== undefined) return status(400, malformed);
    const lacking = Object.keys(missing).find((what) => missing[what]!.includes(call.type!));
    if (lacking !== undefined) return status(501, `${lacking} are not supported by this version`);
    try {
      if (call.type === CallType.SET_LOGGING_LEVEL) {
        setVerbosity(this.#facts, call);
        return status(200, "");
      }
      if (call.type === CallType.PRUNE_IMAGES) return await this.#prune(call);
      const answer = await answerContainerCall(this.#facts.launched, call, signal);
      if (answer !== undefined) return answer;
      const response = (await common.get(call.type!)?.(this.#facts, call)) ?? (await this.#own(call));
      return response === undefined ? status(501, "") : { kind: "response", response };
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code === "internal") throw error;
      return status(errorTable[code].http, message);
    }
  }

  /** The one call that is a stream; `first` is its first record. `onBegin`: called when it is taken, long before it is answered. */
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

  /** Undefined for a call that it does not know. */
  async #own({ type, getContainers: shown }: Call): Promise<Response | undefined> {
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
        return { type: ResponseType.GET_CONTAINERS, getContainers: await containers(facts, shown) };
      case CallType.GET_AGENT:
        return { type: ResponseType.GET_AGENT, getAgent: { agentInfo: facts.info } };
      case CallType.GET_OPERATIONS:
        return { type: ResponseType.GET_OPERATIONS, getOperations: { operations: [] } };
      case CallType.GET_RESOURCE_PROVIDERS:
        return { type: ResponseType.GET_RESOURCE_PROVIDERS, getResourceProviders: { resourceProviders: [] } };
      default:
        return undefined;
    }
  }
}

function tasks(executors: readonly ExecutorOnAgent[]): Tasks {
  const all = executors.flatMap((executor) => executor.tasks);
  const that = (wanted: Standing): Task[] => all.flatMap(({ standing, task }) => (standing === wanted ? [task] : []));
  return {
    pendingTasks: [],
    queuedTasks: that("queued"),
    launchedTasks: that("launched"),
    terminatedTasks: that("terminated"),
    completedTasks: that("completed"),
  };
}

function infos(executors: readonly ExecutorOnAgent[]): Executors {
  const [present, over] = bothOf(executors).map((each) => each.map(({ info }) => ({ executorInfo: info })));
  return { executors: present!, completedExecutors: over! };
}

function frameworks(executors: readonly ExecutorOnAgent[]): Frameworks {
  const { present, over } = frameworksOf(executors);
  return { frameworks: present.map(({ info }) => ({ frameworkInfo: info })), completedFrameworks: over.map(({ info }) => ({ frameworkInfo: info })) };
}

async function containers(facts: AgentFacts, { showNested = false, showStandalone = false }: GetContainers = {}): Promise<Containers> {
  const alive = facts.containers().flatMap((executor) => [ofItself(executor), ...(showNested ? ofGroup(executor) : [])]);
  const usage = await facts.usage(alive);
  const launched = (await facts.launched?.list()) ?? [];
  // As in Mesos, what lies in one of its own is nested.
  const others = launched.filter(({ isStandalone }) => (isStandalone ? showStandalone : showNested));
  const ofTasks = alive.map(({ framework, info, containerId, containerStatus }) => ({
    frameworkId: framework.id,
    executorId: info.executorId,
    executorName: info.name,
    containerId: containerStatus?.containerId ?? { value: containerId },
    containerStatus,
    resourceStatistics: usage.get(containerId),
  }));
  return {
    containers: [
      ...ofTasks,
      ...others.map(({ name, pid, usage: resourceStatistics }) => ({
        containerId: containerIdOf(name),
        containerStatus: { containerId: containerIdOf(name), networkInfos: [], ...(pid !== undefined && { executorPid: pid }) },
        resourceStatistics,
      })),
    ],
  };
}

/** What is known of the container of an executor without a process was told of one of its tasks. */
function ofItself(executor: ExecutorOnAgent): ExecutorOnAgent {
  const { containerId, containerStatus } = executor;
  if (containerStatus?.containerId?.parent === undefined) return executor;
  return { ...executor, containerStatus: { ...containerStatus, containerId: { value: containerId }, executorPid: undefined } };
}

/** The containers of tasks in a group, which lie in that of their executor. One with a command launches its own by this API. */
function ofGroup(executor: ExecutorOnAgent): ExecutorOnAgent[] {
  if (executor.info.command !== undefined) return [];
  return executor.tasks.flatMap((each) => {
    const { statuses, resources } = each.task;
    const containerStatus = statuses.at(-1)?.containerStatus;
    const { value, parent } = containerStatus?.containerId ?? {};
    if (each.standing !== "launched" || value === undefined || parent === undefined) return [];
    return [{ ...executor, containerId: value, containerStatus, resources, tasks: [each] }];
  });
}

/** Those that are there, and those that are over. */
function bothOf(executors: readonly ExecutorOnAgent[]): readonly [ExecutorOnAgent[], ExecutorOnAgent[]] {
  return [executors.filter(({ isOver }) => !isOver), executors.filter(({ isOver }) => isOver)];
}

export interface FrameworkOnAgent {
  readonly info: ExecutorOnAgent["framework"];
  readonly executors: readonly ExecutorOnAgent[];
  readonly completedExecutors: readonly ExecutorOnAgent[];
}

/** A framework without an executor is over, as far as an agent knows. */
export function frameworksOf(executors: readonly ExecutorOnAgent[]): { readonly present: FrameworkOnAgent[]; readonly over: FrameworkOnAgent[] } {
  const all = [...Map.groupBy(executors, ({ framework }) => framework.id?.value ?? "").values()].map((own) => {
    const [present, over] = bothOf(own);
    return { info: own.at(-1)!.framework, executors: present, completedExecutors: over };
  });
  return { present: all.filter((each) => each.executors.length > 0), over: all.filter((each) => each.executors.length === 0) };
}
