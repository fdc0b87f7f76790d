/** The tasks that wait for an offer, by agent ("" for any) and owner. The owners take turns on each offer. */
import { comparePriorities, type Priority } from "../../core/model/offers/priority.ts";
import { firstOf } from "./claims/selection.ts";
import type { Demand } from "./demand.ts";
import type { OfferPlan } from "./offer-plan.ts";
import { type Launch, OwnerTasks, type SimilarTasks } from "./owner-tasks.ts";
import type { Spreading } from "./spread/spreading.ts";
import type { RejectedOffer, WaitReason } from "./types.ts";

/** In the order of their turns. */
type Owners = Map<string | undefined, OwnerTasks>;

export class WaitingTasks {
  readonly #byAgent: Map<string, Owners> = new Map();
  readonly #spreading: Spreading;
  #size: number = 0;
  /** Increases whenever a task is added or removed. */
  version: number = 0;
  /** The highest serial of any task so far. */
  lastSerial: number = 0;

  constructor(spreading: Spreading) {
    this.#spreading = spreading;
  }

  get size(): number {
    return this.#size;
  }

  add(demand: Demand): void {
    const { agentId = "", owner } = demand.desired;
    const owners: Owners = this.#byAgent.get(agentId) ?? new Map();
    const tasks = owners.get(owner) ?? new OwnerTasks(owner !== undefined, this.#spreading);
    this.#byAgent.set(agentId, owners.set(owner, tasks));
    tasks.add(demand);
    this.#size += 1;
    this.version += 1;
    this.lastSerial = Math.max(this.lastSerial, demand.serial);
  }

  delete(demand: Demand): void {
    const { agentId = "", owner } = demand.desired;
    const owners = this.#byAgent.get(agentId);
    const tasks = owners?.get(owner);
    if (owners === undefined || tasks?.delete(demand) !== true) return;
    this.#size -= 1;
    this.version += 1;
    if (tasks.isEmpty) owners.delete(owner);
    if (owners.size === 0) this.#byAgent.delete(agentId);
  }

  /** Fills the offer with the tasks that are pinned to this agent, or for "" with the others. Removes the launched tasks. */
  place(plan: OfferPlan, agentId: string, launch: Launch): void {
    const owners = this.#byAgent.get(agentId);
    if (owners === undefined) return;
    takeTurns(owners, plan, (demand, allocation) => {
      this.delete(demand);
      launch(demand, allocation);
    });
  }

  /** Whether a task with at least this priority is pinned to the agent. */
  hasPinned(agentId: string, priority: Priority = "normal"): boolean {
    const queues = [...(this.#byAgent.get(agentId)?.values() ?? [])].flatMap((tasks) => [...tasks.queues]);
    return queues.some((queue) => comparePriorities(firstOf(queue).desired.priority ?? "normal", priority) >= 0);
  }

  queuesByOwner(): Iterable<SimilarTasks[]> {
    const byOwner = Map.groupBy(
      this.#byAgent.values().flatMap((owners) => owners),
      ([owner]) => owner,
    );
    return byOwner.values().map((entries) => entries.flatMap(([, { queues }]) => [...queues]));
  }

  reason(demand: Demand): WaitReason {
    const { agentId } = demand.desired;
    const message = agentId === undefined ? "no offer has arrived" : `no offer of agent ${agentId} has arrived`;
    return this.#tasksOf(demand)?.reason(demand) ?? { code: "no_offers", message, rejected: {} };
  }

  rejectedOffers(demand: Demand): RejectedOffer[] {
    return this.#tasksOf(demand)?.rejectedOffers(demand) ?? [];
  }

  #tasksOf({ desired: { agentId = "", owner } }: Demand): OwnerTasks | undefined {
    return this.#byAgent.get(agentId)?.get(owner);
  }
}

/** An owner that has launched a task, or has used more than an equal share of the offer's budget, moves behind the others. */
function takeTurns(owners: Owners, plan: OfferPlan, launch: Launch): void {
  const share = plan.budgetLeft / owners.size;
  const served: [string | undefined, OwnerTasks][] = [];
  for (const [owner, tasks] of owners) {
    if (!plan.hasRoom) break;
    const [launched, spent] = [plan.planned.length, plan.spent];
    tasks.place(plan, launch);
    if (plan.planned.length > launched || plan.spent - spent > share) served.push([owner, tasks]);
  }
  for (const [owner, tasks] of served) if (owners.delete(owner)) owners.set(owner, tasks);
}
