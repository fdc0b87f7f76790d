/** The tasks that fill a large cluster, as their frameworks see them. */
import { amounts, isTerminal, type Offer, type TaskInfo, TaskState, type TaskStatus } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { instanceId, LONG_ROLE, TASKS_PER_FRAMEWORK } from "../processes/preloaded.ts";
import type { BenchCluster } from "./cluster.ts";
import { HoldingFramework, type LongTask } from "./scale-load.ts";
import { instanceInfo } from "./service-instances.ts";

const MAX_PER_FRAMEWORK = 90_000;
/** Launches that are not running yet. More would only wait in queues. */
const MAX_STARTING = 3_000;
/** Launches that were lost with a leader get no update, so they stop counting as starting after this long without any update. */
const LOST_LAUNCH_MS = 10_000;

export class LongTasks implements AsyncDisposable {
  /** Tasks that ended in a way that `expectEnd` has not announced. */
  lost = 0;
  onUpdate: (status: TaskStatus) => void = () => {};
  readonly #frameworks = new Map<string, HoldingFramework>();
  readonly #running: Map<string, LongTask>;
  readonly #starting = new Set<string>();
  readonly #expectedEnds = new Map<string, TaskState>();
  #unreconciled = new Set<string>();
  #updatedAt = performance.now();

  constructor(preloaded: readonly LongTask[]) {
    this.#running = new Map(preloaded.map((task) => [task.taskId, task]));
  }

  get running(): number {
    return this.#running.size;
  }

  /** The tasks about which the latest `reconcile` has brought no update yet. */
  get unreconciled(): number {
    return this.#unreconciled.size;
  }

  get isStarting(): boolean {
    return this.#starting.size > 0 && performance.now() - this.#updatedAt <= LOST_LAUNCH_MS;
  }

  /** Subscribes as many frameworks as this number of tasks requires. */
  async subscribe(cluster: BenchCluster, tasks: number): Promise<void> {
    for (let number = 1; number <= Math.ceil(tasks / TASKS_PER_FRAMEWORK); number += 1) {
      const id = `long-${number}`;
      const framework = await HoldingFramework.start(cluster, id, LONG_ROLE, (offer, launched) => instancesOn(offer, id, launched));
      framework.onUpdate = (status) => this.#update(id, status);
      this.#frameworks.set(id, framework);
    }
  }

  launchMore(): void {
    if (!this.isStarting) this.#starting.clear();
    for (const framework of this.#frameworks.values()) {
      while (this.#starting.size < MAX_STARTING && framework.offers > 0) {
        for (const id of framework.launch()) this.#starting.add(id);
        if (framework.launched >= MAX_PER_FRAMEWORK) framework.retire();
      }
    }
  }

  /** From now on, each offer of these agents is used immediately. */
  replaceOn(agentIds: ReadonlySet<string>): void {
    for (const framework of this.#frameworks.values()) {
      framework.onOffer = (offer) => void (agentIds.has(offer.agentId?.value ?? "") && framework.launchOn(offer));
    }
  }

  /** Returns one task from each of these agents. */
  sample(agentIds: readonly string[]): LongTask[] {
    const byAgent = new Map(this.#running.values().map((task) => [task.agentId, task]));
    return agentIds.flatMap((id) => byAgent.get(id) ?? []);
  }

  reconcile(): void {
    this.#unreconciled = new Set(this.#running.keys());
    for (const framework of this.#frameworks.values()) framework.reconcile();
  }

  expectEnd({ taskId }: LongTask, state: TaskState): void {
    this.#expectedEnds.set(taskId, state);
  }

  kill({ frameworkId, taskId }: LongTask): void {
    this.#frameworks.get(frameworkId)!.kill(taskId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const framework of this.#frameworks.values()) await framework[Symbol.asyncDispose]();
  }

  #update(frameworkId: string, status: TaskStatus): void {
    const { state } = status;
    const taskId = status.taskId?.value ?? "";
    const expected = this.#expectedEnds.get(taskId);
    if (status.reason === TaskStatus_Reason.REASON_RECONCILIATION) this.#unreconciled.delete(taskId);
    this.#starting.delete(taskId);
    this.#updatedAt = performance.now();
    if (expected !== undefined && !isTerminal(state)) return;
    if (state === TaskState.TASK_RUNNING) {
      if (this.#running.has(taskId)) return;
      this.#running.set(taskId, { taskId, frameworkId, agentId: status.agentId?.value ?? "" });
    } else if (this.#running.delete(taskId) && state !== expected) this.lost += 1;
    this.onUpdate(status);
  }
}

/** Each instance takes one core, and the lowest free port. */
function instancesOn(offer: Offer, frameworkId: string, launched: number): TaskInfo[] {
  const count = Math.floor(amounts(offer)["cpus"] ?? 0);
  const offered = offer.resources.find(({ name }) => name === "ports");
  const ports = (offered?.ranges?.range ?? []).flatMap(({ begin, end }) =>
    Array.from({ length: Math.min(count, Number(end) - Number(begin) + 1) }, (_, index) => Number(begin) + index),
  );
  return ports.slice(0, count).map((port, index) => {
    const serial = launched + index;
    const [host, hostAddress] = [offer.hostname ?? "", offer.url?.address?.ip ?? ""];
    const task = instanceInfo({ serial, taskId: instanceId(serial, frameworkId), host, hostAddress, port });
    return { ...task, resources: [...task.resources, { ...offered!, ranges: { range: [{ begin: BigInt(port), end: BigInt(port) }] } }] };
  });
}
