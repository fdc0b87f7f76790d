import { hasNetworks } from "../../core/agent/networks.ts";
import { livingIn, type Run, runIdOf } from "../../core/agent/state.ts";
import type { AgentSettings } from "../../core/agent/settings.ts";
import { COPY_LABEL } from "../../core/model/volumes/copy-tasks.ts";
import { KEEP_OWNERS_LABEL, labelOf } from "../../core/model/labels.ts";
import { type NetworkIdentity, projectOfService } from "../../core/model/network/network-policy.ts";
import { effectiveUser } from "../../core/model/access/run-user.ts";
import { valueOf } from "../../core/model/access/secrets.ts";
import { instanceOf } from "../../core/model/task-name.ts";
import { ownerOfTask } from "../../core/model/access/task-owner.ts";
import { sandboxMebibytes } from "../../core/model/volumes/volume-spec.ts";
import type { RunCommand, RunLimits, RunSpec, WindowSize } from "../../core/interfaces/containers.ts";
import type { SandboxOwner } from "../../core/interfaces/sandboxes.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { CommandInfo, ContainerInfo, Resource, TaskInfo, TTYInfo } from "../../wire/gen/mesos/v1/mesos.ts";

const MEBIBYTE = 1024 * 1024;
/** Any framework can set the label that names a project, and containerd stores it in labels of at most 4 KiB. */
const MAX_PROJECT_LENGTH = 512;
/** What a task may use however little it asks for, as in Mesos: most programs cannot even begin with less, nor can a container. */
const LEAST_MEMORY_BYTES = 32 * MEBIBYTE;

/** The command behind a launch: a task's own, or that of a custom executor. */
export function commandBehind({ task }: TaskAccepted): CommandInfo | undefined {
  return task?.taskId === undefined ? task?.executor?.command : task.command;
}

/** To whom belongs what a launch left, and as whom it ran. */
export function ownerBehind(accepted: TaskAccepted): SandboxOwner {
  const { framework, role, task } = accepted;
  const onBehalfOf = ownerOfTask(task);
  return {
    owner: framework?.principal,
    ...(onBehalfOf !== undefined && { onBehalfOf }),
    roles: [role],
    user: commandBehind(accepted)?.user || framework?.user,
  };
}

export function containerBehind({ task }: TaskAccepted): ContainerInfo | undefined {
  return task?.taskId === undefined ? task?.executor?.container : task.container;
}

/**
 * How an accepted launch is run. Its environment is the command's own, plus where it is (`MESOS_SANDBOX`), who it
 * is (`MESOS_TASK_ID`, `MESOS_FRAMEWORK_ID`, `MESOS_AGENT_ID`), whose share it uses (`MESOS_ALLOCATION_ROLE`) and, for its own traces, `TRACEPARENT`,
 * `TRACESTATE` and `BAGGAGE`.
 *
 * @param more its address (`MESOS_CONTAINER_IP`); and of an executor: what only those get.
 */
export function runSpecOf(accepted: TaskAccepted, sandbox: string, agentId: string, traceparent: string | undefined, more = {}): RunSpec {
  const task = accepted.task!;
  const command = commandBehind(accepted)!;
  const ttyInfo = containerBehind(accepted)?.ttyInfo;
  // An empty name is none: without any, the task runs as the agent does.
  const user = effectiveUser({ command, frameworkUser: accepted.framework?.user });
  const owner = ownerOfTask(task) ?? accepted.framework?.principal;
  const project = projectOf(task);
  const tenant = tenantOf(accepted);
  return {
    runId: runIdOf(accepted),
    command: commandOf(command),
    environment: {
      MESOS_SANDBOX: sandbox,
      MESOS_DIRECTORY: sandbox,
      ...(task.taskId !== undefined && { MESOS_TASK_ID: task.taskId.value ?? "" }),
      MESOS_FRAMEWORK_ID: accepted.framework?.id?.value ?? "",
      MESOS_AGENT_ID: agentId,
      ...(accepted.role === "" ? {} : { MESOS_ALLOCATION_ROLE: accepted.role }),
      ...more,
      ...(traceparent === undefined || traceparent === "" ? {} : { TRACEPARENT: traceparent }),
      ...(accepted.traceBaggage?.tracestate && { TRACESTATE: accepted.traceBaggage.tracestate }),
      ...(accepted.traceBaggage?.baggage && { BAGGAGE: accepted.traceBaggage.baggage }),
      ...Object.fromEntries(command.environment?.variables.map((variable) => [variable.name, valueOf(variable)]) ?? []),
    },
    sandbox,
    ...(user !== "" && { user }),
    ...(accepted.grant && { grant: accepted.grant }),
    ...(owner && { owner }),
    ...((accepted.grant !== undefined || tenant.groups.length > 0) && { tenant }),
    ...(accepted.holder !== undefined && { holder: accepted.holder }),
    ...(labelOf(task, KEEP_OWNERS_LABEL) !== undefined && { keepsVolumeOwners: true }),
    ...(project && { project }),
    limits: limitsOf(task),
    ...(ttyInfo && { terminal: terminalOf(ttyInfo) }),
  };
}

/**
 * The identity with which the agent connects for a launch (25.7). A deploy token can choose the image of a service, even of an admin's,
 * so a service outside the host's network has only that of its project. So does the copy of a volume, which pulls its service's images.
 */
export function tenantOf(accepted: TaskAccepted): NetworkIdentity {
  const { task, framework } = accepted;
  // Only a trusted framework can name an owner.
  const service = ownerOfTask(task) === undefined ? undefined : instanceOf(task)?.split(" ")[0];
  const isInProject = service !== undefined && (hasNetworks(accepted) || (task?.container === undefined && labelOf(task, COPY_LABEL) !== undefined));
  return { owner: ownerOfTask(task) ?? framework?.principal ?? "", groups: isInProject ? [projectOfService(service)] : [] };
}

/**
 * Hides all GPUs from a task that has none, because CUDA would otherwise take those of other tasks. An agent that offers no GPUs
 * does not manage them. A custom executor is exempt, because its later tasks can bring GPUs.
 */
export function noGpuVariables({ task }: TaskAccepted, { resources }: Pick<AgentSettings, "resources">): Readonly<Record<string, string>> {
  const hasNone = resources.scalar("gpus") > 0 && task?.taskId !== undefined && limitsOf(task).gpus === undefined;
  return hasNone ? { CUDA_VISIBLE_DEVICES: "" } : {};
}

/** Returns the group of a service that has an owner, or its id if it has no group. The label has the service's id, and a definition cannot set it. */
export function projectOf(task: TaskInfo): string | undefined {
  const service = ownerOfTask(task) === undefined ? undefined : instanceOf(task)?.split(" ", 1)[0];
  if (service?.startsWith("/") !== true) return undefined;
  return (service.slice(0, service.lastIndexOf("/")) || service).slice(0, MAX_PROJECT_LENGTH);
}

/** Of the size that was asked for, or the usual one. */
export function terminalOf({ windowSize }: TTYInfo): WindowSize {
  return { rows: windowSize?.rows ?? 24, columns: windowSize?.columns ?? 80 };
}

export function commandOf(command: CommandInfo): RunCommand {
  const value = command.value ?? "";
  return command.shell === false ? { shell: false, value, arguments: command.arguments } : { shell: true, value };
}

type Order = Readonly<Pick<TaskInfo, "limits" | "priority">> & { readonly resources: readonly Resource[] };

/**
 * Processor time is shared by request, and bounded by a limit only; memory by the limit where there is one, else by the request,
 * which a task keeps in any case.
 */
export function limitsOf(order: Order): RunLimits {
  return withLeastMemory(limitsAskedBy(order));
}

/** Applies `--cgroups-enable-cfs`. A limit of the task's own, even an infinite one, takes precedence. */
export function withCpuCap(task: TaskInfo, { capsCpus }: Pick<AgentSettings, "capsCpus">): TaskInfo {
  if (capsCpus !== true || task.limits["cpus"] !== undefined) return task;
  const { cpus = 0 } = limitsAskedBy(task);
  return cpus === 0 ? task : { ...task, limits: { ...task.limits, cpus: { value: cpus } } };
}

function withLeastMemory({ memoryBytes, keptMemoryBytes, ...others }: RunLimits): RunLimits {
  return {
    ...others,
    ...(memoryBytes !== undefined && { memoryBytes: Math.max(memoryBytes, LEAST_MEMORY_BYTES) }),
    ...(keptMemoryBytes !== undefined && { keptMemoryBytes: Math.max(keptMemoryBytes, LEAST_MEMORY_BYTES) }),
  };
}

function limitsAskedBy({ resources, limits, priority }: Order): RunLimits {
  const requested = (name: string): number | undefined => {
    const amounts = resources.filter((resource) => resource.name === name).map((resource) => resource.scalar?.value ?? 0);
    return amounts.length === 0 ? undefined : amounts.reduce((sum, amount) => sum + amount);
  };
  const cpus = requested("cpus");
  const requestedMem = requested("mem");
  const mem = limits["mem"]?.value ?? requestedMem;
  const cpuLimit = limits["cpus"]?.value;
  const gpus = requested("gpus") ?? 0;
  return {
    ...(cpus !== undefined && { cpus }),
    ...(isBound(cpuLimit) && { cpuLimit }),
    ...(isBound(mem) && { memoryBytes: Math.round(mem * MEBIBYTE) }),
    ...(requestedMem !== undefined && { keptMemoryBytes: Math.round(requestedMem * MEBIBYTE) }),
    ...(gpus > 0 && { gpus }),
    ...(priority === "batch" && { isBatch: true }),
  };
}

/** What several launches may use together. */
export function limitsOfAll(launches: readonly TaskInfo[]): RunLimits {
  const all = launches.map(limitsAskedBy);
  const sum = (name: Exclude<keyof RunLimits, "isBatch">): number => all.reduce((total, limits) => total + (limits[name] ?? 0), 0);
  const isLimited = all.some(({ cpuLimit }) => cpuLimit !== undefined);
  // As in Mesos, an executor adds what it asks for itself to the limits of its tasks; one of them without a limit lifts that of all.
  const cpuLimits = all.map(({ cpus = 0, cpuLimit }, at) => cpuLimit ?? (cpus === 0 || launches[at]!.taskId === undefined ? cpus : Infinity));
  return withLeastMemory({
    ...(sum("cpus") > 0 && { cpus: sum("cpus") }),
    cpuLimit: isLimited ? cpuLimits.reduce((total, limit) => total + limit, 0) : Infinity,
    // Whoever asks for none adds nothing.
    ...(sum("memoryBytes") > 0 && { memoryBytes: launches.some(({ limits }) => limits["mem"]?.value === Infinity) ? Infinity : sum("memoryBytes") }),
    ...(sum("keptMemoryBytes") > 0 && { keptMemoryBytes: sum("keptMemoryBytes") }),
    ...(sum("gpus") > 0 && { gpus: sum("gpus") }),
    ...(all.length > 0 && all.every(({ isBatch }) => isBatch) && { isBatch: true }),
  });
}

/** The bytes that the sandbox of a run may take, for all that it holds. Volumes do not count. Undefined: nobody asked for any. */
export function diskLimitOf(run: Run | undefined): number | undefined {
  const mebibytes = run === undefined ? 0 : livingIn(run).reduce((sum, { accepted }) => sum + sandboxMebibytes(accepted.task?.resources ?? []), 0);
  return mebibytes === 0 ? undefined : Math.round(mebibytes * MEBIBYTE);
}

/** Infinity is how Mesos says that there is none. */
function isBound(amount: number | undefined): amount is number {
  return amount !== undefined && Number.isFinite(amount);
}
