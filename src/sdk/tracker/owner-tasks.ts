/**
 * The waiting tasks of one owner, indexed so that an offer is compared once with each kind of task, not with each task:
 *
 *     group: same role and resources  ->  queue: same placement and spread  ->  tasks, oldest first
 */
import type { Offer } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Demand } from "./demand.ts";
import type { OfferPlan } from "./offer-plan.ts";
import type { Allocation } from "./offer-pool.ts";
import { SearchProgress } from "./search-progress.ts";
import { OfferChoice } from "./spread/offer-choice.ts";
import type { Spreading } from "./spread/spreading.ts";
import type { RejectedOffer, Spend, WaitReason } from "./types.ts";

/** Called for a task that fits. */
export type Launch = (demand: Demand, allocation: Allocation) => void;

/** Estimated microseconds. */
const COSTS = { queue: 0.2, placement: 1, match: 4, resource: 2, port: 0.5 } as const;
const MAX_REJECTED_OFFERS = 20;

interface Rejections {
  readonly counts: Map<string, number>;
  last?: { readonly serial: number; readonly code: WaitReason["code"]; readonly message: string };
}

/** Waiting tasks that fit the same offers, oldest first. */
export interface SimilarTasks {
  readonly tasks: ReadonlySet<Demand>;
  /** When an offer that fits was last passed over for a better spread. */
  passedAt?: number;
}

interface Queue extends Rejections, SimilarTasks {
  readonly group: Group;
  readonly tasks: Set<Demand>;
  readonly choice: OfferChoice | undefined;
  position: number;
}

interface Group extends Rejections {
  readonly queues: Map<string, Queue>;
  /** Like `last`, without the offers for other roles. */
  lastInRole?: Rejections["last"];
}

/** Why an offer for the right role did not fit a group or a queue. */
type Reasons = Map<Group | Queue, string>;

/** The owner's turn on one offer. */
interface Turn {
  readonly plan: OfferPlan;
  readonly launch: Launch;
  readonly spend: Spend;
  /** The groups that do not fit the offer, and those that have fitted since the latest launch. */
  readonly rejected: Set<Group>;
  readonly fitting: Set<Group>;
  readonly served: Set<Queue>;
  readonly reasons: Reasons;
}

export class OwnerTasks {
  readonly #hasBudget: boolean;
  readonly #spreading: Spreading;
  /** The spread queues that an offer has recently fitted. They need to know which agents are not worth waiting for. */
  readonly #choosing: Set<Queue> = new Set();
  readonly #groups: Map<string, Group> = new Map();
  /** In the order of their positions. A queue that has launched a task moves to the end, so that none starves. */
  readonly #queues: Set<Queue> = new Set();
  readonly #progress: SearchProgress = new SearchProgress();
  /** By agent and role, oldest first. Keeping offers for each queue would take too much memory. */
  readonly #rejectedOffers: Map<string, { readonly offer: Offer; readonly reasons: Reasons }> = new Map();
  #serial: number = 0;

  constructor(hasBudget: boolean, spreading: Spreading) {
    this.#spreading = spreading;
    this.#hasBudget = hasBudget;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** The queue that has waited longest for a launch comes first. */
  get queues(): ReadonlySet<SimilarTasks> {
    return this.#queues;
  }

  add(demand: Demand): void {
    const group = this.#groups.get(demand.signature) ?? { counts: new Map(), queues: new Map() };
    const queue = this.#queueOf(demand) ?? this.#newQueue(group, demand);
    if (demand.desired.spread !== undefined) this.#spreading.noteTask(demand.desired.spread);
    this.#groups.set(demand.signature, group);
    group.queues.set(demand.rules, queue);
    this.#queues.add(queue);
    queue.tasks.add(demand);
  }

  /** Returns whether the task was waiting. */
  delete(demand: Demand): boolean {
    const queue = this.#queueOf(demand);
    if (queue?.tasks.delete(demand) !== true) return false;
    if (queue.tasks.size > 0) return true;
    this.#queues.delete(queue);
    this.#choosing.delete(queue);
    queue.group.queues.delete(demand.rules);
    if (queue.group.queues.size === 0) this.#groups.delete(demand.signature);
    return true;
  }

  /** Returns undefined if no offer was rejected for this kind of task. */
  reason(demand: Demand): WaitReason | undefined {
    const [group, queue] = [this.#groups.get(demand.signature), this.#queueOf(demand)];
    const rejected = Object.fromEntries([...(group?.counts ?? []), ...(queue?.counts ?? [])]);
    // An offer that is passed over goes to the framework's other roles, which would hide the reason that matters.
    const ofGroup = queue?.choice === undefined ? group?.last : group?.lastInRole;
    const last = ((queue?.last?.serial ?? 0) > (ofGroup?.serial ?? 0) ? queue?.last : ofGroup) ?? group?.last;
    return last && { code: last.code, message: last.message, rejected };
  }

  rejectedOffers(demand: Demand): RejectedOffer[] {
    const queue = this.#queueOf(demand);
    return [...this.#rejectedOffers.values()].flatMap(({ offer, reasons }) => {
      const reason = queue && (reasons.get(queue) ?? reasons.get(queue.group));
      return reason === undefined ? [] : [{ offer, reason }];
    });
  }

  /** Launches the tasks that fit, as far as the plan's room and the owner's budget allow. `launch` must delete its task. */
  place(plan: OfferPlan, launch: Launch): void {
    const spend: Spend = (cost) => plan.spend(this.#hasBudget ? cost : 0);
    const turn: Turn = { plan, launch, spend, rejected: new Set(), fitting: new Set(), served: new Set(), reasons: new Map() };
    const source = `${plan.offer.agentId?.value} ${plan.pool.role}`;
    const next = this.#search(turn, source);
    for (const queue of turn.served) {
      queue.position = ++this.#serial;
      if (this.#queues.delete(queue)) this.#queues.add(queue);
    }
    const isUnfinished = this.#hasBudget && this.#progress.stop(source, next?.position, this.#serial);
    if (isUnfinished) plan.resumeAfter(this.#progress.pauseSeconds);
    if (turn.reasons.size > 0) this.#rememberOffer(turn, source);
  }

  #newQueue(group: Group, { desired: { spread, agentId } }: Demand): Queue {
    const choice = spread === undefined || agentId !== undefined ? undefined : new OfferChoice(this.#spreading, spread);
    return { counts: new Map(), group, tasks: new Set(), choice, position: ++this.#serial };
  }

  #noteIfUnsuitable({ plan, reasons }: Turn, queue: Queue): void {
    if (!reasons.has(queue) && !reasons.has(queue.group)) return;
    if (!queue.choice!.noteUnsuitable(plan.offer)) this.#choosing.delete(queue);
  }

  #rememberOffer({ plan: { offer }, reasons }: Turn, source: string): void {
    const offers = this.#rejectedOffers;
    offers.delete(source);
    offers.set(source, { offer, reasons });
    if (offers.size > MAX_REJECTED_OFFERS) offers.delete(offers.keys().next().value!);
  }

  /** Returns the first queue that is still to be compared, if any. */
  #search(turn: Turn, source: string): Queue | undefined {
    const { plan, rejected, served } = turn;
    this.#progress.beginOffer();
    for (const queue of this.#progress.order(source, this.#queues)) {
      if (rejected.size === this.#groups.size && this.#choosing.size === 0) break;
      if (!plan.hasRoom || !this.#progress.hasCredit) return queue;
      const spentBefore = plan.spent;
      turn.spend(COSTS.queue);
      if (!rejected.has(queue.group)) this.#placeQueue(turn, queue);
      if (this.#choosing.has(queue)) this.#noteIfUnsuitable(turn, queue);
      this.#progress.spend(plan.spent - spentBefore, served.has(queue));
    }
    return undefined;
  }

  #placeQueue(turn: Turn, queue: Queue): void {
    const { plan, spend, fitting } = turn;
    for (const demand of queue.tasks) {
      if (!plan.hasRoom) return;
      const allocation = fitting.has(queue.group) ? undefined : this.#match(turn, queue.group, demand);
      if (turn.rejected.has(queue.group)) return;
      spend(COSTS.placement);
      const verdict = demand.desired.placement === undefined || demand.desired.placement(plan.offer, plan.planned, spend);
      if (verdict !== true) {
        turn.reasons.set(queue, "placement");
        return this.#reject(queue, "placement", "placement", `${plan.offer.hostname ?? ""}: ${verdict || "rejected by the placement rule"}`);
      }
      if (queue.choice !== undefined) this.#choosing.add(queue);
      if (queue.choice?.accepts(plan, queue.tasks.size, spend) === false) {
        queue.passedAt = this.#spreading.agents.now;
        queue.last = { serial: ++this.#serial, code: "placement", message: "an offer was passed over for a less crowded zone or host" };
        return;
      }
      // The allocation of another task of the group cannot be reused, because its ports may be in another order.
      turn.launch(demand, allocation ?? this.#match(turn, queue.group, demand)!);
      spend(demand.desired.buildCost ?? 0);
      turn.served.add(queue);
      fitting.clear();
    }
  }

  /** Adds the group to the turn's `fitting` or `rejected`. */
  #match({ plan, spend, fitting, rejected, reasons }: Turn, group: Group, { desired, request, executor }: Demand): Allocation | undefined {
    const { offer, pool } = plan;
    const host = offer.hostname ?? "";
    if (desired.role !== undefined && desired.role !== (pool.role ?? desired.role)) {
      rejected.add(group);
      return void this.#reject(group, "role", "role", `the offer of ${host} is not for role ${desired.role}`);
    }
    spend(COSTS.match + COSTS.resource * (desired.resources.length + offer.resources.length / 4) + COSTS.port * request.ports.length);
    const allocation = pool.match(request, executor === undefined || plan.executorIds.has(executor.id) ? undefined : executor.request);
    if (typeof allocation === "string") {
      reasons.set(group, allocation);
      rejected.add(group);
      this.#reject(group, "resources", allocation, `not enough ${allocation} in the offer of ${host}`);
      group.lastInRole = group.last;
      return undefined;
    }
    fitting.add(group);
    return allocation;
  }

  #queueOf({ signature, rules }: Demand): Queue | undefined {
    return this.#groups.get(signature)?.queues.get(rules);
  }

  #reject(target: Rejections, code: WaitReason["code"], counter: string, message: string): void {
    target.counts.set(counter, (target.counts.get(counter) ?? 0) + 1);
    target.last = { serial: ++this.#serial, code, message };
  }
}
