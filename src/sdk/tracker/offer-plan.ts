/** Collects the launches on one offer into the operations of one ACCEPT. */
import { limits } from "../../core/model/bounds/limits.ts";
import { type Offer, Offer_Operation, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { listOf, objectOf } from "../arguments.ts";
import { completeMessage } from "../messages.ts";
import { launchOperation } from "../scheduler/calls.ts";
import { type Allocation, OfferPool } from "./offer-pool.ts";
import type { LaunchPlan, TrackedTask } from "./types.ts";
import type { Demand } from "./demand.ts";

/** Allows for a task's place in the call. */
const TASK_OVERHEAD_BYTES = 512;
/** Keeps one step short. The rest of the offer is not filtered, so it comes back. */
const MAX_TASKS = 50;
/** Estimated microseconds: for all work on one offer for tasks with an owner, for each byte of such a task, and for a build that throws. */
const OFFER_BUDGET = 10_000;
const BYTE_COST = 0.1;
const FAILED_BUILD_COST = 1_000;
/** An agent with an unfinished search returns before the others, so that the same agents are not skipped in every round of offers. */
const MAX_SHARE_OF_FILTER = 0.8;
/** The pause after comparisons alone have used up the budget. */
const EXHAUSTED_PAUSE_SECONDS = 1;

export interface BuiltLaunch {
  readonly operations: readonly Offer_Operation[];
  readonly task: TaskInfo;
}

export class OfferPlan {
  readonly offer: Offer;
  readonly pool: OfferPool;
  readonly planned: TrackedTask[] = [];
  readonly executorIds: Set<string>;
  readonly #operations: Offer_Operation[] = [];
  readonly #tasks: TaskInfo[] = [];
  #bytes: number = 0;
  #largest: number = 0;
  #spent: number = 0;
  #pauseSeconds: number = Infinity;

  constructor(offer: Offer, firstPort: number, avoidedPorts: readonly number[]) {
    this.offer = offer;
    this.pool = new OfferPool(offer, firstPort, avoidedPorts);
    this.executorIds = new Set(offer.executorIds?.map(({ value }) => value ?? ""));
  }

  /** A call is limited by its number of fields, each of which takes at least a byte. */
  get hasRoom(): boolean {
    return this.planned.length < MAX_TASKS && this.#bytes + this.#largest <= limits.callWords && this.budgetLeft > 0;
  }

  /** Whether no waiting task can use the rest of the offer. */
  get isRestUnwanted(): boolean {
    return this.hasRoom && this.#pauseSeconds === Infinity;
  }

  get spent(): number {
    return this.#spent;
  }

  get budgetLeft(): number {
    return OFFER_BUDGET - this.#spent;
  }

  spend(cost: number): void {
    this.#spent += cost;
  }

  buildFailed({ desired }: Demand): void {
    if (desired.owner !== undefined) this.spend(FAILED_BUILD_COST);
  }

  /** Asks for the agent's next offer after this long, because some tasks were not compared with this one, or passed it over. */
  resumeAfter(seconds: number): void {
    this.#pauseSeconds = Math.min(this.#pauseSeconds, seconds);
  }

  /** Returns the filter for the rest of the offer. `usual` applies if all waiting tasks were compared with it. */
  refuseSeconds(usual: number): number {
    if (!this.hasRoom && this.planned.length > 0) return 0;
    if (this.isRestUnwanted) return usual;
    return Math.min(usual * MAX_SHARE_OF_FILTER, this.#pauseSeconds === Infinity ? EXHAUSTED_PAUSE_SECONDS : this.#pauseSeconds);
  }

  get operations(): Offer_Operation[] {
    return [...this.#operations, launchOperation(this.#tasks)];
  }

  /** Calls the task's `build`. Throws what that throws, or "invalid" for a malformed result. */
  build({ desired }: Demand, { resources, ports }: Allocation, attempt: number): BuiltLaunch {
    const built = objectOf("the result of build", desired.build({ key: desired.key, attempt, offer: this.offer, resources, ports }));
    const plan: LaunchPlan = "task" in built ? built : { operations: [], task: { ...built, resources: [...resources] } };
    const task = completeMessage<TaskInfo>("mesos.v1.TaskInfo", { ...plan.task, executor: plan.task.executor ?? desired.executor }, "task");
    task.agentId = this.offer.agentId;
    if (desired.priority !== undefined) task.priority = desired.priority;
    const operations = listOf("operations", plan.operations).map((one, i) =>
      completeMessage<Offer_Operation>("mesos.v1.Offer.Operation", one, `operations[${i}]`),
    );
    return { task, operations };
  }

  add({ desired, executor }: Demand, allocation: Allocation, { task, operations }: BuiltLaunch, tracked: TrackedTask): void {
    allocation.take();
    if (executor !== undefined) this.executorIds.add(executor.id);
    this.planned.push(tracked);
    this.#tasks.push(task);
    this.#operations.push(...operations);
    const sizes = [TaskInfo.encode(task), ...operations.map((one) => Offer_Operation.encode(one))].map((writer) => writer.finish().length);
    const bytes = sizes.reduce((sum, size) => sum + size, TASK_OVERHEAD_BYTES);
    this.#bytes += bytes;
    if (desired.owner !== undefined) this.spend(BYTE_COST * bytes);
    this.#largest = Math.max(this.#largest, bytes);
  }
}
