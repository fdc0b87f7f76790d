/**
 * Places tasks on a snapshot of the cluster, without launching anything, to find out why they would wait.
 *
 * For example, three instances need port 31080, and there are two agents. The trial places one on each. For the third, both agents
 * have the obstacle "another instance holds the port", so the result is two placed instances and that cause.
 *
 * A task that may preempt is placed on a second copy of the cluster, in which the batch tasks have ended. The guarantees of their roles
 * then hold back what preemption must not take.
 */
import { assign } from "../../../core/model/resources/fits.ts";
import { Resources } from "../../../core/model/resources/resources.ts";
import { ancestorsOf } from "../../../core/model/offers/roles.ts";
import type { Steps } from "../steps.ts";
import { type Demand, fit, type Obstacle, wantedBy } from "./demand.ts";
import type { AgentSnapshot, ClusterSnapshot } from "./snapshot.ts";
import { TrialQuota } from "./trial-quota.ts";

export interface Shortfall {
  readonly role: string;
  /** How many tasks fit. */
  readonly placed: number;
  /** One for each agent, for the first task that does not fit. */
  readonly obstacles: readonly Obstacle[];
  readonly isPartial: boolean;
  /** The task can run on only one agent. */
  readonly isPinned: boolean;
}

/** `unknown`: the trial has used up its comparisons, or does not know the task's agent. */
export type Outcome = Shortfall | "fits" | "unknown";

/** Bounds the work of one request, in comparisons of a task with an agent. */
const MAX_COMPARISONS = 10_000;

export type Needs = Pick<Demand, "role" | "priority" | "scalars" | "ports">;

export class Trial {
  readonly #priorities: ClusterSnapshot["priorities"];
  readonly #current: TrialCluster;
  readonly #afterPreemption: TrialCluster | undefined;

  constructor(snapshot: ClusterSnapshot) {
    const budget = { comparisons: MAX_COMPARISONS };
    this.#priorities = snapshot.priorities;
    this.#current = new TrialCluster(snapshot, budget);
    this.#afterPreemption = snapshot.priorities && new TrialCluster(snapshot, budget);
  }

  /** A count of 0 only tests one task. */
  *place(demand: Demand, count: number): Steps<Outcome> {
    if (this.#afterPreemption === undefined || demand.makesClaim !== true || this.#isBatch(demand)) return yield* this.#current.place(demand, count);
    yield* this.#afterPreemption.endBatchTasks();
    return yield* this.#afterPreemption.place(demand, count);
  }

  /** Frees the resources of a task that would be stopped. */
  release(agentId: string, task: Needs): void {
    this.#current.release(agentId, task);
    if (!this.#isBatch(task)) this.#afterPreemption?.release(agentId, task);
  }

  #isBatch({ role, priority }: Needs): boolean {
    const nearestFirst = [role, ...ancestorsOf(role)].sort((a, b) => b.length - a.length);
    return (priority ?? nearestFirst.flatMap((each) => this.#priorities?.get(each) ?? [])[0]) === "batch";
  }
}

class TrialCluster {
  readonly #snapshot: ClusterSnapshot;
  readonly #agents: ReadonlyMap<string, AgentSnapshot>;
  /** The agents whose use differs from the snapshot. */
  readonly #used: Map<string, Resources> = new Map();
  readonly #quota: TrialQuota;
  readonly #budget: { comparisons: number };
  #hasBatchTasks: boolean = true;

  constructor(snapshot: ClusterSnapshot, budget: { comparisons: number }) {
    this.#budget = budget;
    this.#snapshot = snapshot;
    this.#agents = new Map(snapshot.agents.map((agent) => [agent.id, agent]));
    this.#quota = new TrialQuota(snapshot);
  }

  /** Visits the agents in turn, until all tasks are placed or every agent has refused the next one. */
  *place(demand: Demand, count: number): Steps<Outcome> {
    const pinned = this.#agents.get(demand.agentId ?? "");
    if (demand.agentId !== undefined && pinned === undefined) return "unknown";
    const agents = demand.agentId === undefined ? this.#snapshot.agents : [pinned!];
    const wanted = wantedBy(demand);
    let obstacles: Obstacle[] = [];
    let placed = 0;
    for (let position = 0; obstacles.length < agents.length; position = (position + 1) % agents.length) {
      if (--this.#budget.comparisons < 0) return "unknown";
      yield;
      const agent = agents[position]!;
      const result = this.#compare(demand, wanted, agent);
      if (result instanceof Resources) {
        if (count > 0) this.#take(demand, agent, result);
        if (++placed >= count) return "fits";
        obstacles = [];
      } else obstacles.push(result);
    }
    return { role: demand.role, placed, obstacles, isPartial: this.#snapshot.isPartial, isPinned: demand.agentId !== undefined };
  }

  *endBatchTasks(): Steps<void> {
    if (!this.#hasBatchTasks) return;
    this.#hasBatchTasks = false;
    for (const agent of this.#snapshot.agents.filter(({ outage }) => outage === undefined)) {
      for (const [role, resources] of agent.preemptible) {
        yield;
        this.#free(agent, role, resources);
      }
    }
  }

  release(agentId: string, task: Needs): void {
    const agent = this.#agents.get(agentId);
    if (agent === undefined) return;
    const freed = assign(this.#usedOn(agent).usableBy(task.role), wantedBy(task));
    if (typeof freed !== "string") this.#free(agent, task.role, freed);
  }

  #free(agent: AgentSnapshot, role: string, freed: Resources): void {
    const rest = this.#usedOn(agent).subtract(freed);
    if (rest === undefined) return;
    this.#used.set(agent.id, rest);
    this.#quota.charge(role, freed, -1);
  }

  #compare(demand: Demand, wanted: Resources, agent: AgentSnapshot): Resources | Obstacle {
    const { id, total, outage, offer } = agent;
    const free = total.exclusive().subtract(this.#usedOn(agent).exclusive()) ?? Resources.none;
    const refusal = demand.rules?.({ ...offer, resources: free.toMesos({ reservations: "refined" }) });
    if (refusal?.code === "constraint") return refusal;
    const taken = fit(demand, wanted, { id, total, free });
    // The return of an agent that is too small would not help.
    if (!(taken instanceof Resources) && (taken.code === "too_small" || taken.code === "port_not_offered")) return taken;
    const unavailable =
      outage === undefined ? refusal : { code: outage, ...(outage === "disconnected" && agent.hasFailedDisk && { subject: "disk" }) };
    if (unavailable !== undefined) return { ...unavailable, example: offer.hostname };
    return taken instanceof Resources ? (this.#quota.obstacle(demand.role, taken) ?? taken) : taken;
  }

  #take(demand: Demand, agent: AgentSnapshot, taken: Resources): void {
    this.#used.set(agent.id, this.#usedOn(agent).add(taken));
    this.#quota.charge(demand.role, taken, 1);
    demand.onPlaced?.(agent.offer);
  }

  #usedOn({ id, used }: AgentSnapshot): Resources {
    return this.#used.get(id) ?? used;
  }
}
