/** What runs on an agent, as Mesos tells it: a command task has an executor of its own, which is called like the task (Mesos 13). */
import { Resources } from "../../model/resources/resources.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { CommandInfo, ContainerStatus, ExecutorInfo, FrameworkInfo, Resource, Task, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { type AgentState, type AgentTask, isExecutor, latestUpdate, phaseOf, type Run } from "./state.ts";
import { stateOf } from "./status-stream.ts";

/** Mesos has a list of each: not started yet, started, ended and not yet acknowledged, over. */
export type Standing = "queued" | "launched" | "terminated" | "completed";

export interface TaskOnAgent {
  readonly standing: Standing;
  readonly info: TaskInfo;
  readonly task: Task;
}

export interface ExecutorOnAgent {
  readonly framework: FrameworkInfo;
  readonly info: ExecutorInfo;
  readonly containerId: string;
  /** Absent before its first sign of life. */
  readonly containerStatus: ContainerStatus | undefined;
  /** Whether a process of it runs or is about to. */
  readonly isAlive: boolean;
  /** All of its tasks are over. */
  readonly isOver: boolean;
  readonly role: string;
  /** Allocated to those of its tasks that have not ended. */
  readonly resources: readonly Resource[];
  readonly tasks: readonly TaskOnAgent[];
}

/** Oldest first. `ended`: tasks that are over, or still held. */
export function executorsOf(state: Readonly<AgentState>, ended: Iterable<AgentTask>): ExecutorOnAgent[] {
  const runs = Map.groupBy(new Set([...ended, ...state.tasks.values()]), ({ host, run }) => host ?? run);
  return [...runs].map(([run, launches]) => executorOf(state, run, launches));
}

/** The names by which its executor is known. */
export function executorIdOf({ task }: TaskAccepted): string {
  return task?.executor?.executorId?.value ?? task?.taskId?.value ?? "";
}

function executorOf(state: Readonly<AgentState>, run: Run, launches: readonly AgentTask[]): ExecutorOnAgent {
  const { accepted } = launches.at(-1)!;
  const living = launches.filter(({ ended }) => !ended);
  const tasks = launches.filter((launch) => !isExecutor(launch));
  const last = launches.flatMap((task) => latestUpdate(task)?.status?.containerStatus ?? []).at(-1);
  return {
    framework: accepted.framework!,
    info: accepted.task?.executor ?? commandExecutor(accepted),
    containerId: run.id,
    containerStatus: last,
    isAlive: living.length > 0 && (run.phase === "starting" || run.phase === "running"),
    isOver: !state.runs.has(run.id),
    role: accepted.role,
    resources: Resources.sum(living.map(({ resources }) => resources)).toMesos({ allocationRole: accepted.role, reservations: "both" }),
    tasks: tasks.map((task) => taskOf(state, task)),
  };
}

function taskOf(state: Readonly<AgentState>, held: AgentTask): TaskOnAgent {
  const { accepted, resources, acknowledged, updates } = held;
  const info = accepted.task!;
  const statuses = [acknowledged, ...updates].flatMap((update) => update?.status ?? []);
  return {
    standing: standingOf(state, held),
    info,
    task: {
      name: info.name ?? "",
      taskId: info.taskId,
      frameworkId: accepted.framework?.id,
      executorId: info.executor?.executorId,
      agentId: info.agentId,
      state: stateOf(latestUpdate(held)),
      resources: resources.toMesos({ allocationRole: accepted.role, reservations: "both" }),
      statuses,
      labels: info.labels,
      discovery: info.discovery,
      container: info.container,
      healthCheck: info.healthCheck,
      killPolicy: info.killPolicy,
      user: info.command?.user ?? info.executor?.command?.user,
      limits: info.limits,
    },
  };
}

function standingOf({ tasks }: Readonly<AgentState>, task: AgentTask): Standing {
  if (!tasks.has(task.accepted.launchId)) return "completed";
  const phase = phaseOf(task);
  if (phase === "ended") return "terminated";
  return phase === "running" ? "launched" : "queued";
}

/** The one that Mesos would give it; it needs nothing for itself. */
function commandExecutor({ task, framework }: TaskAccepted): ExecutorInfo {
  const id = task?.taskId?.value ?? "";
  return {
    executorId: { value: id },
    frameworkId: framework?.id,
    command: task?.command,
    container: task?.container,
    resources: [],
    name: `Command Executor (Task: ${id}) (Command: ${briefly(task?.command)})`,
    source: id,
    discovery: task?.discovery,
    labels: task?.labels,
  };
}

/** Of its text 15 characters are enough. */
function briefly(command: CommandInfo | undefined): string {
  const { shell = true, value, arguments: words = [] } = command ?? {};
  if (value === undefined) return shell ? "NO COMMAND" : "NO EXECUTABLE";
  const text = shell ? value : `${value}, ${words.join(", ")}`;
  const short = text.length > 15 ? `${text.slice(0, 12)}...` : text;
  return shell ? `sh -c '${short}'` : `[${short}]`;
}
