/** An agent's executors and tasks as the Mesos API reports them. A command task has its own executor, with the task's id (Mesos 13). */
import { Resources } from "../model/resources/resources.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { CommandInfo, ContainerStatus, ExecutorInfo, FrameworkInfo, Resource, Task, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { type AgentState, type AgentTask, isExecutor, latestUpdate, phaseOf, type Run } from "./state.ts";
import { stateOf } from "./status-stream.ts";

/** The Mesos list that a task appears in: not started yet, started, ended but not yet acknowledged, or ended and acknowledged. */
export type TaskCategory = "queued" | "launched" | "terminated" | "completed";

export interface TaskOnAgent {
  readonly category: TaskCategory;
  readonly info: TaskInfo;
  readonly task: Task;
}

export interface ExecutorOnAgent {
  readonly framework: FrameworkInfo;
  readonly info: ExecutorInfo;
  readonly containerId: string;
  /** Undefined until an update has reported it. */
  readonly containerStatus: ContainerStatus | undefined;
  /** Whether one of its processes is starting or running. */
  readonly isAlive: boolean;
  /** Whether all of its tasks are completed. */
  readonly isCompleted: boolean;
  readonly role: string;
  /** The resources allocated to its tasks that have not ended. */
  readonly resources: readonly Resource[];
  readonly tasks: readonly TaskOnAgent[];
}

/** Returns the executors, oldest first. `ended` has tasks that have ended, which may still be in `state`. */
export function executorsOf(state: Readonly<AgentState>, ended: Iterable<AgentTask>): ExecutorOnAgent[] {
  const runs = Map.groupBy(new Set([...ended, ...state.tasks.values()]), ({ host, run }) => host ?? run);
  return [...runs].map(([run, launches]) => executorOf(state, run, launches));
}

/** Returns the id of a launch's executor. For a command task this is the task id. */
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
    isCompleted: !state.runs.has(run.id),
    role: accepted.role,
    resources: Resources.sum(living.map(({ resources }) => resources)).toMesos({ allocationRole: accepted.role, reservations: "both" }),
    tasks: tasks.map((task) => taskOf(state, task)),
  };
}

function taskOf(state: Readonly<AgentState>, agentTask: AgentTask): TaskOnAgent {
  const { accepted, resources, acknowledged, updates } = agentTask;
  const info = accepted.task!;
  const statuses = [acknowledged, ...updates].flatMap((update) => update?.status ?? []);
  return {
    category: categoryOf(state, agentTask),
    info,
    task: {
      name: info.name ?? "",
      taskId: info.taskId,
      frameworkId: accepted.framework?.id,
      executorId: info.executor?.executorId,
      agentId: info.agentId,
      state: stateOf(latestUpdate(agentTask)),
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

function categoryOf({ tasks }: Readonly<AgentState>, task: AgentTask): TaskCategory {
  if (!tasks.has(task.accepted.launchId)) return "completed";
  const phase = phaseOf(task);
  if (phase === "ended") return "terminated";
  return phase === "running" ? "launched" : "queued";
}

/** The executor that Mesos would create for a command task. It has no resources of its own. */
function commandExecutor({ task, framework }: TaskAccepted): ExecutorInfo {
  const id = task?.taskId?.value ?? "";
  return {
    executorId: { value: id },
    frameworkId: framework?.id,
    command: task?.command,
    container: task?.container,
    resources: [],
    name: `Command Executor (Task: ${id}) (Command: ${abbreviate(task?.command)})`,
    source: id,
    discovery: task?.discovery,
    labels: task?.labels,
  };
}

/** Abbreviates a command to 15 characters. */
function abbreviate(command: CommandInfo | undefined): string {
  const { shell = true, value, arguments: args = [] } = command ?? {};
  if (value === undefined) return shell ? "NO COMMAND" : "NO EXECUTABLE";
  const text = shell ? value : `${value}, ${args.join(", ")}`;
  const short = text.length > 15 ? `${text.slice(0, 12)}...` : text;
  return shell ? `sh -c '${short}'` : `[${short}]`;
}
