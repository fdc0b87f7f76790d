/** The framework behind `mesarch run`: so many instances of one command, each run once. */
import { checkResultText } from "../../core/model/check-result.ts";
import { HEALTH_FAILURE_LABEL, labelOf } from "../../core/model/labels.ts";
import { wasDroppedByAgent } from "../../core/model/task-state.ts";
import { attributesFromMesos } from "../../core/model/attributes.ts";
import { afterWaiting, hasFailingRuntime, withLastChoice } from "../../frameworks/common/placement/last-choice.ts";
import { firstObstacle } from "../../frameworks/common/placement/rule.ts";
import { networkRules } from "../../frameworks/common/placement/rules.ts";
import { satisfies, type Constraint } from "./constraints.ts";
import { EXIT_INTERRUPTED } from "../exit-codes.ts";
import { exitStatus, isTerminal, taskStateName, wasPreempted, type CommandTaskOptions } from "../../sdk/tasks/tasks.ts";
import type { SchedulerEvent } from "../../sdk/scheduler/events.ts";
import type { SchedulerSession } from "../../sdk/scheduler/scheduler.ts";
import { TaskTracker } from "../../sdk/tracker/task-tracker.ts";
import { TrackerDriver } from "../../sdk/tracker/tracker-driver.ts";
import { planOnVolume, type VolumeUse } from "../../sdk/resources/volume-plans.ts";
import type { DesiredTask, Placement, TaskChange } from "../../sdk/tracker/types.ts";
import { type TaskInfo, TaskState, type Offer, type TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { buildTask, type TaskExtras } from "./task-options.ts";
import { claimOf } from "./claim.ts";
import { toMesarchError } from "../../util/base/errors.ts";

export interface JobOptions {
  readonly instances: number;
  /** `name` is the job's; instances are numbered when there are several. */
  readonly task: Omit<CommandTaskOptions, "id"> & { readonly name: string };
  /** Ports, secrets, the CPU limit and the health check. Default: none. */
  readonly extras?: TaskExtras;
  readonly constraints: readonly Constraint[];
  /** Persistent volumes that each instance uses. Default: none. */
  readonly volumes?: readonly VolumeUse[];
  /** Whether a preempted instance runs again. Default: no. */
  readonly repeatPreempted?: boolean;
  /** How long the caller lets an instance wait for an agent. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** Launched, and whatever else people want to know; not output. */
  readonly note: (line: string) => void;
  /** What went wrong beside the command's own exit: said also when people want no progress. */
  readonly tell: (line: string) => void;
  /** A task runs or has run: its output can be read. Once per task. The job waits for the end of reading before it acknowledges. */
  readonly onOutput: (taskId: string, label: string) => Promise<void>;
}

interface Instance {
  readonly label: string;
  /** The id of its latest launch. */
  taskId: string;
  state: number | undefined;
  checkFailure?: string | undefined;
  healthy?: boolean | undefined;
  /** Set when the task first runs; resolves when its output has been read. */
  output: Promise<void> | undefined;
}

/** Ends that no exit status explains were not the command's. */
const NOT_ITS_OWN: ReadonlySet<number | undefined> = new Set([
  TaskState.TASK_FAILED,
  TaskState.TASK_ERROR,
  TaskState.TASK_LOST,
  TaskState.TASK_GONE,
  TaskState.TASK_GONE_BY_OPERATOR,
]);

export class Job {
  /** Called each time an instance has ended, and when the job has failed. */
  onEnd: () => void = () => {};
  /** Why the job cannot continue: a launch failed, or `giveUp` was called. */
  failure: unknown;
  readonly #options: JobOptions;
  /** An ended task is acknowledged only after its output is read: until then the cluster knows where it ran. */
  readonly #tracker: TaskTracker = new TaskTracker({ retainEnded: true });
  readonly #driver: TrackerDriver;
  readonly #sample: TaskInfo;
  /** By label, which is also the key in the tracker. */
  readonly #instances: Map<string, Instance> = new Map();
  readonly #unplaced: Set<Instance> = new Set();
  readonly #unfinished: Set<Instance> = new Set();
  readonly #desired: Map<string, DesiredTask> = new Map();
  #isKilled: boolean = false;
  #exitCode: number = 0;

  constructor(session: SchedulerSession, options: JobOptions) {
    this.#options = options;
    const { volumes = [], extras = {} } = options;
    const ports = extras.ports?.map(({ port }) => port) ?? [];
    this.#sample = buildTask(options.task, extras, ports);
    // The tracker cannot account for resources that were reserved with a volume, so such an offer takes one instance.
    const suits: Placement = (offer, planned) =>
      this.#allows(offer) && (volumes.length === 0 || (planned.length === 0 && planOnVolume(offer, this.#sample, volumes) !== undefined));
    // A task with volumes has only their host.
    const placement = withLastChoice(suits, volumes.length > 0 ? (): boolean => true : afterWaiting(() => performance.now(), options.waitMs));
    const resources = volumes.length === 0 ? this.#sample.resources.filter(({ name }) => name !== "ports") : [];
    for (let i = 0; i < options.instances; i++) {
      const label = options.instances === 1 ? options.task.name : `${options.task.name}-${i}`;
      const instance: Instance = { label, taskId: "", state: undefined, output: undefined };
      this.#instances.set(label, instance);
      this.#unplaced.add(instance);
      this.#unfinished.add(instance);
      const build: DesiredTask["build"] = ({ offer, ports: chosen }) => {
        const task = buildTask({ ...options.task, name: label }, extras, chosen);
        return volumes.length === 0 ? task : planOnVolume(offer, task, volumes)!;
      };
      this.#desired.set(label, { key: label, priority: options.task.priority, resources, ports, placement, claim: () => claimOf(options.constraints, this.#sample.container !== undefined), build });
    }
    for (const desired of this.#desired.values()) this.#tracker.add(desired);
    this.#driver = new TrackerDriver(session, this.#tracker, {
      onEvent: (event) => this.#onEvent(event),
      onChange: (change) => this.#onChange(change),
      onCallError: (error, call) => void ((call.type === "accept" || (call.type === "claim" && toMesarchError(error).code === "refused")) && this.giveUp(error)),
    });
  }

  get taskIds(): string[] {
    return Array.from(this.#instances.values(), ({ taskId }) => taskId);
  }

  /** Whether every instance runs, or has run. */
  get placed(): boolean {
    return this.#unplaced.size === 0;
  }

  /** An example of the tasks that wait for an offer, if any do. */
  get waiting(): TaskInfo | undefined {
    return this.#tracker.waiting > 0 ? this.#sample : undefined;
  }

  get finished(): boolean {
    return this.#unfinished.size === 0;
  }

  /** The highest exit code of the instances. */
  get exitCode(): number {
    return this.#exitCode;
  }

  giveUp(reason: unknown): void {
    this.failure ??= reason;
    this.onEnd();
  }

  /** Runs the job until the session ends, or until `until` returns true and all calls are answered. */
  async run(until?: () => boolean): Promise<void> {
    await this.#driver.run({ until });
  }

  /** Kills the launched instances. The others count as interrupted. */
  kill(): void {
    this.#isKilled = true;
    for (const instance of this.#unfinished) {
      if (this.#tracker.get(instance.label)?.phase === "waiting") this.#finish(instance, EXIT_INTERRUPTED);
      this.#tracker.kill(instance.label);
    }
  }

  #allows(offer: Offer): boolean {
    const { container } = this.#sample;
    if (firstObstacle(networkRules(container?.networkInfos), offer) !== undefined) return false;
    if (container !== undefined && hasFailingRuntime(offer)) return false;
    const attributes = attributesFromMesos(offer.attributes);
    return attributes.ok && satisfies({ hostname: offer.hostname ?? "", attributes: attributes.value }, this.#options.constraints);
  }

  #onEvent(event: SchedulerEvent): void {
    const { note } = this.#options;
    if (event.type === "disconnected") note(`disconnected from ${event.leader.name} (${event.reason}); the tasks keep running`);
    if (event.type === "leaderChanged") note(`${event.to.name} is the new leader (epoch ${event.to.epoch.generation}-${event.to.epoch.revision})`);
  }

  #onChange(change: TaskChange): void {
    if (change.type === "orphan") return;
    const { key, taskId, hostname, ports } = change.task;
    const instance = this.#instances.get(key)!;
    switch (change.type) {
      case "launched":
        instance.taskId = taskId;
        return this.#options.note(`${taskId}: launched on ${hostname}${ports.length === 0 ? "" : `, ${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}`}`);
      case "relaunching":
        instance.state = undefined;
        this.#unplaced.add(instance);
        return this.#showRelaunch(taskId, change.status);
      case "updated":
        return this.#show(instance, change.status);
      case "ended":
        if (change.status !== undefined) void this.#end(instance, change.status).catch((error: unknown) => this.giveUp(error));
        else if (change.error !== undefined) this.giveUp(change.error);
    }
  }

  /** A failure of the agent is shown even with --quiet. */
  #showRelaunch(taskId: string, status: TaskStatus): void {
    const { note, tell } = this.#options;
    (wasDroppedByAgent(status) ? tell : note)(`${taskId}: not started (${status.message ?? "dropped"}); trying again`);
  }

  #show(instance: Instance, status: TaskStatus): void {
    const { note, tell, onOutput } = this.#options;
    const { state } = status;
    const isUnexpected = wasPreempted(status) || (NOT_ITS_OWN.has(state) && !isExplained(status));
    if (state !== instance.state) (isUnexpected ? tell : note)(`${instance.taskId}: ${describe(status)}`);
    if (state === TaskState.TASK_RUNNING && status.healthy !== undefined && status.healthy !== instance.healthy) {
      note(`${instance.taskId}: ${status.healthy ? "healthy" : "unhealthy"}`);
      instance.healthy = status.healthy;
    }
    const checkFailure = labelOf(status, HEALTH_FAILURE_LABEL);
    if (checkFailure && checkFailure !== instance.checkFailure) note(`${instance.taskId}: ${checkFailureText(this.#sample, checkFailure)}`);
    instance.checkFailure = checkFailure;
    instance.state = state;
    if (state !== TaskState.TASK_STAGING) this.#unplaced.delete(instance);
    const hasOutput = state === TaskState.TASK_RUNNING || (isTerminal(state) && exitStatus(status) !== undefined);
    if (hasOutput) instance.output ??= onOutput(instance.taskId, instance.label);
  }

  async #end(instance: Instance, status: TaskStatus): Promise<void> {
    this.#show(instance, status);
    await instance.output;
    this.#tracker.remove(instance.label);
    await this.#driver.flush();
    if (wasPreempted(status) && this.#options.repeatPreempted === true && !this.#isKilled) return this.#repeat(instance);
    const code = exitStatus(status) ?? (status.state === TaskState.TASK_FINISHED ? 0 : 1);
    // A command may exit with 0 on SIGTERM, although its work is incomplete.
    this.#finish(instance, wasPreempted(status) ? code || 1 : code);
    this.onEnd();
  }

  #repeat(instance: Instance): void {
    this.#options.note(`${instance.taskId}: running the command again when there is room`);
    Object.assign(instance, { state: undefined, healthy: undefined, output: undefined });
    this.#tracker.add(this.#desired.get(instance.label)!);
  }

  #finish(instance: Instance, exitCode: number): void {
    this.#unfinished.delete(instance);
    this.#exitCode = Math.max(this.#exitCode, exitCode);
  }
}

/** Whether its exit status says it all: a command that fails by itself has no other reason. */
function isExplained(status: TaskStatus): boolean {
  return exitStatus(status) !== undefined && status.reason === undefined;
}

function checkFailureText({ healthCheck }: TaskInfo, failure: string): string {
  return `the health check fails: ${checkResultText({ path: healthCheck?.http?.path, command: healthCheck?.command }, failure)}`;
}

function describe(status: TaskStatus): string {
  const name = taskStateName(status.state).replace(/^TASK_/, "").toLowerCase();
  const code = exitStatus(status);
  const detail = isTerminal(status.state) ? (code !== 0 && isExplained(status) ? `exit code ${code}` : (status.message ?? "")) : "";
  return detail === "" ? name : `${name} (${detail})`;
}
