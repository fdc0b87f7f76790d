/** What a framework wants to run, what it knows of what it has, and so what it does next. */
import { isTerminal, stateName } from "../../../src/core/model/task-state.ts";
import {
  CheckInfo,
  CheckInfo_Type as CheckType,
  ExecutorInfo,
  ExecutorInfo_Type as ExecutorType,
  HealthCheck,
  HealthCheck_Type as HealthType,
  type Resource,
  TaskInfo,
  TaskState,
  Value_Type,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Chance } from "../world/chance.ts";
import { healthOf } from "../world/checks.ts";
import type { Priority } from "../../../src/core/model/offers/priority.ts";

export interface WorkloadPlan {
  readonly name: string;
  /** Tasks that are to run all the time. */
  readonly services: number;
  /** Further services, which are wanted only after the faults. By then no task ends by itself and makes room for them. */
  readonly lateServices?: number;
  /** Tasks to be done, a few at a time. */
  readonly jobs: number;
  readonly jobMs: number;
  /** How many tasks run in a custom executor, and how many launches of several are a task group; none if not said. */
  readonly inExecutors?: number;
  readonly grouped?: number;
  /** How many of those that the agent itself runs have checks. */
  readonly checked?: number;
  /** With a priority, the framework makes claims. With `batch`, it takes what it gets, and is content without the rest. */
  readonly priority?: Priority;
}

/** Tasks of one LAUNCH_GROUP. */
export interface Group {
  readonly executor: ExecutorInfo;
  readonly tasks: readonly KnownTask[];
}

export interface KnownTask {
  readonly id: string;
  readonly service: boolean;
  readonly agent: string;
  readonly info: TaskInfo;
  group: Group | undefined;
  state: TaskState;
  killing: boolean;
  /** What became of its launch. Who does not know asks again, and must not get a second one. */
  launch: "asked" | "answered" | "unknown";
}

const JOBS_AT_A_TIME = 4;
/** So many jobs are there from the beginning; the others come one by one. */
const FIRST_JOBS = 2;
/** So many names has a framework for its executors, on each agent. */
const EXECUTORS = 2;
const COMPANION_MS = 20_000;
const ON_VOLUME_MS = [500, 4_000, 20_000] as const;
const FALLS_ILL_MS = 30_000;
/** When the late services are wanted, as a multiple of the time of faults. */
const LATE = 1.2;

/** Commands are `run <ms>`, which ends by itself, and `serve`, which does not. */
export function lengthOf(command: string): number | undefined {
  if (command === "true") return 0;
  const ms = /^run (\d+)( \d+)?$/.exec(command)?.[1];
  return ms === undefined ? undefined : Number(ms);
}

/** The command `run MS STATUS` exits with that status. */
export function exitStatusOf(command: string): number {
  return Number(command.split(" ")[2] ?? 0);
}

export class Workload {
  readonly #plan: WorkloadPlan;
  readonly #chance: Chance;
  /** For what is about executors. */
  readonly #ways: Chance;
  /** For what is about checks. */
  readonly #care: Chance;
  /** The part of the time of faults that is over. */
  readonly #elapsed: () => number;
  readonly #tasks = new Map<string, KnownTask>();
  #serial = 0;
  #jobsStarted = 0;

  constructor(plan: WorkloadPlan, chance: Chance, ways: Chance, care: Chance, elapsed: () => number) {
    this.#plan = plan;
    this.#chance = chance;
    this.#ways = ways;
    this.#care = care;
    this.#elapsed = elapsed;
  }

  get(id: string): KnownTask | undefined {
    return this.#tasks.get(id);
  }

  get open(): readonly KnownTask[] {
    return [...this.#tasks.values()].filter(({ state }) => !isTerminal(state));
  }

  get missing(): number {
    return this.#missing().values().reduce((sum, count) => sum + count);
  }

  /** What can be killed. */
  get running(): readonly KnownTask[] {
    return [...this.#tasks.values()].filter(({ state, killing }) => state === TaskState.TASK_RUNNING && !killing);
  }

  /** Tasks that run in one executor, whichever it is; none if there is none. */
  inOneExecutor(chance: Chance): readonly KnownTask[] {
    const { running } = this;
    const all = Map.groupBy(running, (task) => `${task.agent} ${executorOf(task)}`);
    const own = [...all.values()].filter(([task]) => executorOf(task!) !== "");
    return own.length === 0 ? [] : chance.pick(own);
  }

  /** A service that was replaced and came back, so that there is one too many. */
  get surplus(): KnownTask | undefined {
    const services = this.running.filter(({ service }) => service);
    return services.length > this.#wantedServices ? services.at(-1) : undefined;
  }

  /** What is wanted and not there, in words; empty when all is. On agents that are `lost` nothing can be done. */
  wishes(lost: ReadonlySet<string>): string[] {
    const open = this.open.filter(({ service, state, agent }) => !(service && state === TaskState.TASK_RUNNING) && !isLost(state) && !lost.has(agent));
    const wishes = [...this.#missing()].filter(([, count]) => count > 0 && this.#plan.priority !== "batch").map(([kind, count]) => `${count} ${kind} missing`);
    if (open.length > 0) wishes.push(`open: ${open.map(({ id, state }) => `${id} ${stateName(state)}`).join(", ")}`);
    if (this.#plan.lateServices !== undefined && this.#elapsed() < LATE) wishes.push("late services are still to come");
    return wishes;
  }

  /** What to launch on an agent with room for so many: first what may have been launched there already. All of a group, or none. */
  next(agent: string, room: number): readonly KnownTask[] {
    const again = [...this.#tasks.values()].filter((task) => task.agent === agent && mayBeAskedForAgain(task));
    const group = again.find((task) => task.group !== undefined && task.group.tasks.length <= room && task.group.tasks.every(mayBeAskedForAgain))?.group;
    const tasks = group?.tasks ?? this.#ungrouped(again, agent, room);
    for (const task of tasks) task.launch = "asked";
    return tasks;
  }

  #ungrouped(again: readonly KnownTask[], agent: string, room: number): KnownTask[] {
    const tasks = again.filter((task) => task.group === undefined).slice(0, room);
    const isNew = tasks.length === 0;
    const executor = isNew && this.#ways.happens(this.#plan.grouped ?? 0) ? this.#executor(this.#ways.pick([ExecutorType.DEFAULT, ExecutorType.CUSTOM])) : undefined;
    for (const [kind, count] of this.#missing()) {
      for (let i = 0; i < count && tasks.length < room; i += 1) tasks.push(this.#newTask(kind === "services", agent, executor !== undefined));
    }
    if (executor === undefined) return tasks;
    // Mostly one thing is missing: it gets a companion, which lives long enough to be killed.
    if (tasks.length === 1 && room > 1) {
      const companion = this.#newTask(false, agent, true);
      companion.info.command!.value = `run ${COMPANION_MS}`;
      tasks.push(companion);
    }
    for (const task of tasks) task.group = { executor, tasks };
    return tasks;
  }

  /** A small job on a volume, in addition to those of the plan. It takes none of the room that they need. */
  onVolume(agent: string, volume: Resource): KnownTask {
    const id = `${this.#plan.name}.${(this.#serial += 1)}`;
    const info = TaskInfo.fromPartial({
      ...this.#info(id, false, agent),
      resources: [scalar("cpus", 0.001), scalar("mem", 1), volume],
      command: { shell: true, value: `run ${this.#chance.pick(ON_VOLUME_MS)}` },
    } as object);
    const task: KnownTask = { id, service: false, agent, info, group: undefined, state: TaskState.TASK_STAGING, killing: false, launch: "asked" };
    this.#tasks.set(id, task);
    return task;
  }

  told(id: string, state: TaskState): void {
    const task = this.#tasks.get(id);
    // What is lost may come back, and then is one task more.
    if (task === undefined || (isTerminal(task.state) && !isLost(task.state))) return;
    const wasOver = isTerminal(task.state);
    // Nobody knew it when asked: it never was, or is launched again since.
    task.state = state === TaskState.TASK_UNKNOWN ? TaskState.TASK_LOST : state;
    // What never began is not done: a job is asked for anew, under another name.
    if (isTerminal(task.state) && !wasOver && !task.service && !hasVolume(task) && task.state !== TaskState.TASK_FINISHED && !task.killing) this.#jobsStarted -= 1;
  }

  get #wantedServices(): number {
    const { services, lateServices = 0 } = this.#plan;
    return services + (this.#elapsed() >= LATE ? lateServices : 0);
  }

  #missing(): Map<"services" | "jobs", number> {
    const open = this.open.filter(({ state }) => !isLost(state));
    const services = this.#wantedServices - open.filter(({ service }) => service).length;
    const atATime = JOBS_AT_A_TIME - open.filter(({ service }) => !service).length;
    const come = Math.min(this.#plan.jobs, FIRST_JOBS + Math.floor(this.#plan.jobs * this.#elapsed()));
    const jobs = Math.max(0, Math.min(come - this.#jobsStarted, atATime));
    return new Map([["services", Math.max(0, services)], ["jobs", jobs]]);
  }

  #newTask(service: boolean, agent: string, isGrouped: boolean): KnownTask {
    if (!service) this.#jobsStarted += 1;
    const id = `${this.#plan.name}.${(this.#serial += 1)}`;
    const info = this.#info(id, service, agent);
    if (!isGrouped && this.#ways.happens(this.#plan.inExecutors ?? 0)) {
      info.data = Buffer.from(info.command!.value!);
      info.command = undefined;
      info.executor = this.#executor(ExecutorType.CUSTOM);
    } else if (this.#care.happens(this.#plan.checked ?? 0)) this.#addChecks(info);
    const task: KnownTask = { id, service, agent, info, group: undefined, state: TaskState.TASK_STAGING, killing: false, launch: "asked" };
    this.#tasks.set(id, task);
    return task;
  }

  #addChecks(info: TaskInfo): void {
    const care = this.#care;
    const times = { delaySeconds: 1, intervalSeconds: care.pick([2, 10]), timeoutSeconds: 5 };
    const health = { shell: true, value: healthOf(care.pick([Infinity, Infinity, FALLS_ILL_MS])) };
    const patience = { gracePeriodSeconds: care.pick([0, 20]), consecutiveFailures: care.pick([1, 3]) };
    info.healthCheck = HealthCheck.fromPartial({ type: HealthType.COMMAND, command: health, ...times, ...patience } as object);
    info.check = CheckInfo.fromPartial({ type: CheckType.COMMAND, command: { command: { shell: true, value: "check" } }, ...times } as object);
  }

  /** Always the same under one name. */
  #executor(type: ExecutorType): ExecutorInfo {
    const id = `${type === ExecutorType.DEFAULT ? "default" : "custom"}${this.#ways.integer(1, EXECUTORS)}`;
    const resources = [scalar("cpus", 0.01), scalar("mem", 32), scalar("disk", 1)];
    return ExecutorInfo.fromPartial({ type, executorId: { value: id }, resources, ...(type === ExecutorType.CUSTOM && { command: { value: "executor" } }) } as object);
  }

  #info(id: string, service: boolean, agent: string): TaskInfo {
    const value = service ? "serve" : `run ${Math.round(this.#chance.between(0.5, 1.5) * this.#plan.jobMs)}`;
    return TaskInfo.fromPartial({
      name: id,
      taskId: { value: id },
      agentId: { value: agent },
      resources: [scalar("cpus", 0.5), scalar("mem", 64)],
      command: { shell: true, value },
      priority: this.#plan.priority,
    } as object);
  }
}

/** The id of its executor; empty if it is a mere command. */
export function executorOf({ info, group }: KnownTask): string {
  return (group?.executor ?? info.executor)?.executorId?.value ?? "";
}

function hasVolume({ info }: KnownTask): boolean {
  return info.resources.some(({ disk }) => disk?.persistence !== undefined);
}

function scalar(name: string, value: number): object {
  return { name, type: Value_Type.SCALAR, scalar: { value } };
}

function mayBeAskedForAgain({ launch, state, killing }: KnownTask): boolean {
  return launch === "unknown" && !isTerminal(state) && !isLost(state) && !killing;
}

/** Replaced at once, though they may come back. */
function isLost(state: TaskState): boolean {
  return state === TaskState.TASK_UNREACHABLE || state === TaskState.TASK_LOST;
}
