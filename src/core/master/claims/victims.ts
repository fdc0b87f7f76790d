/**
 * Chooses the tasks to preempt on one agent: few, and among those the youngest (20.4). The exact minimum is a covering problem, so
 * this is a greedy search with two corrections.
 *
 * Example: 5 cpus are missing, and the batch tasks are, youngest first, a (1 cpu), b (1), c (3) and d (4). Those that cover most are
 * added until the task fits: d and c. The last one is replaced by the youngest that is enough, which gives d and a. Then each victim
 * that is not needed is spared, which matters if a port or a quota is in the way.
 */
import type { AgentForecast } from "../../allocator/forecast.ts";
import { type Need, takeFor } from "../../model/offers/claims.ts";
import { generalPurpose } from "../../model/resources/fits.ts";
import { Resources } from "../../model/resources/resources.ts";
import { resourcesOf } from "../../registry/tables/tasks.ts";
import type { Occupant } from "./occupants.ts";

/** Their kill marks are written in one step. */
const MAX_VICTIMS = 500;

export interface Plan {
  /** The resources to hold back. */
  readonly resources: Resources;
  readonly victims: readonly Occupant[];
  readonly leaving: readonly Occupant[];
}

/** An agent's resources, supposing that some occupants have ended. */
export class Trial {
  readonly #agent: AgentForecast;
  readonly #freedByRole: Map<string, Resources> = new Map();
  #available: Resources;

  constructor(agent: AgentForecast, ended: readonly Occupant[] = []) {
    this.#agent = agent;
    this.#available = agent.unused;
    for (const occupant of ended) this.end(occupant);
  }

  get usable(): Resources {
    return this.#agent.usable(this.#available);
  }

  end(occupant: Occupant): void {
    this.#change(occupant, (sum, part) => sum.add(part));
  }

  spare(occupant: Occupant): void {
    this.#change(occupant, (sum, part) => sum.subtract(part)!);
  }

  /** Returns the resources for the tasks, or undefined if they do not fit, or quota forbids them. */
  take(need: Need, count: number = 1): Resources | undefined {
    const taken = takeFor(this.usable, need, count);
    return taken !== undefined && this.#agent.isWithinQuota(taken, this.#freedByRole) ? taken : undefined;
  }

  #change({ records }: Occupant, combine: (sum: Resources, part: Resources) => Resources): void {
    for (const record of records) {
      const part = resourcesOf(record).exclusive();
      this.#available = combine(this.#available, part);
      this.#freedByRole.set(record.role, combine(this.#freedByRole.get(record.role) ?? Resources.none, part));
    }
  }
}

/** Returns undefined if preemption cannot make room for `count` tasks. `occupants` are sorted youngest first. */
export function planFor(agent: AgentForecast, occupants: readonly Occupant[], need: Need, count: number = 1): Plan | undefined {
  const unused = new Trial(agent).take(need, count);
  if (unused !== undefined) return { resources: unused, victims: [], leaving: [] };
  const leaving = occupants.filter(({ kind }) => kind === "leaving");
  const candidates = occupants.filter(({ kind }) => kind === "preemptible");
  const trial = new Trial(agent, leaving);
  const fits = (): boolean => trial.take(need, count) !== undefined;
  const chosen: Occupant[] = [];
  const ranked = byCoverage(agent, candidates, shortfall(trial.usable, need, count));
  while (!fits()) {
    const next = ranked[chosen.length];
    if (next === undefined || chosen.length === MAX_VICTIMS) return undefined;
    chosen.push(next);
    trial.end(next);
  }
  if (chosen.length > 1) replaceLast(trial, chosen, candidates, fits);
  const victims = chosen.length > 1 ? withoutNeedless(trial, chosen, fits) : chosen;
  return countTasks(victims) > MAX_VICTIMS ? undefined : { resources: trial.take(need, count)!, victims, leaving };
}

export function countTasks(occupants: readonly Occupant[]): number {
  return occupants.reduce((sum, { tasks }) => sum + tasks, 0);
}

type Shortfall = readonly (readonly [name: string, amount: number])[];

export function shortfall(usable: Resources, { exact, general }: Need, count: number): Shortfall {
  const wanted = exact.add(general);
  const available = exact.hasTraits ? usable : generalPurpose(usable);
  const amounts = wanted.entries.map(({ name }) => [name, count * wanted.scalar(name) - available.scalar(name)] as const);
  return amounts.filter(([, amount]) => amount > 0);
}

/** The sort is stable, so the youngest stays first among equals. */
function byCoverage(agent: AgentForecast, candidates: readonly Occupant[], missing: Shortfall): Occupant[] {
  const scored = candidates.map((occupant) => {
    const usable = agent.usable(occupant.resources);
    const coverage = missing.reduce((sum, [name, amount]) => sum + Math.min(1, usable.scalar(name) / amount), 0);
    return { occupant, score: coverage / occupant.tasks };
  });
  return scored.sort((a, b) => b.score - a.score).map(({ occupant }) => occupant);
}

function replaceLast(trial: Trial, chosen: Occupant[], candidates: readonly Occupant[], fits: () => boolean): void {
  const last = chosen.pop()!;
  const taken = new Set(chosen);
  const others = candidates.filter((each) => !taken.has(each) && each.tasks <= last.tasks).slice(0, MAX_VICTIMS);
  trial.spare(last);
  for (const other of [...others, last]) {
    trial.end(other);
    if (fits()) return void chosen.push(other);
    trial.spare(other);
  }
}

/** The oldest are spared first. */
function withoutNeedless(trial: Trial, chosen: readonly Occupant[], fits: () => boolean): Occupant[] {
  const needed: Occupant[] = [];
  for (const occupant of chosen.toSorted((a, b) => a.launchedAt - b.launchedAt)) {
    trial.spare(occupant);
    if (fits()) continue;
    trial.end(occupant);
    needed.push(occupant);
  }
  return needed;
}
