/** Estimates whether other agents can take the instances that a drain displaces. It ignores ports, regions and quota. */
import { Resources } from "../../core/model/resources/resources.ts";
import { fieldOf, isSatisfied } from "../../frameworks/common/constraints.ts";
import type { Replacement } from "../../frameworks/services/machine/placement/drain-impact.ts";
import type { AgentView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Offer, Resource } from "../../wire/gen/mesos/v1/mesos.ts";

interface Candidate {
  /** Only its host name, attributes and domain are set. */
  readonly offer: Offer;
  readonly free: Resources;
  /** The amounts that earlier replacements use, in thousandths. */
  readonly taken: Map<string, number>;
}

export class Room {
  readonly #candidates: readonly Candidate[];

  constructor(agents: readonly AgentView[]) {
    const usable = agents.filter(({ connected, record, machineState }) => connected && record?.deactivated !== true && machineState !== "down");
    this.#candidates = usable.map(({ record, total, used }) => {
      const { hostname, attributes = [], domain } = record?.info ?? {};
      const free = resourcesOf(total).subtract(resourcesOf(used)) ?? Resources.none;
      return { offer: { hostname, attributes, domain, resources: [], executorIds: [] }, free, taken: new Map() };
    });
  }

  /** Places `count` replacements by first fit, and returns whether all of them fit. Later calls have that much less room. */
  place({ role, amounts, constraints }: Replacement, count: number): boolean {
    const needs = Object.entries(amounts).map(([name, amount]) => [name, Math.round(amount * 1_000)] as const);
    const rules = constraints.map((constraint) => ({
      constraint,
      spread: new Map(constraint.spread),
      instances: constraint.spread.reduce((sum, [, remaining]) => sum + remaining, count),
    }));
    const fits = ({ offer, free, taken }: Candidate): boolean =>
      needs.every(([name, amount]) => amount === 0 || free.usableBy(role).scalar(name) - (taken.get(name) ?? 0) >= amount) &&
      rules.every(({ constraint, spread, instances }) => isSatisfied(constraint, fieldOf(offer, constraint.field), spread, instances));
    for (let placed = 0; placed < count; placed++) {
      const chosen = this.#candidates.find(fits);
      if (chosen === undefined) return false;
      for (const [name, amount] of needs) increase(chosen.taken, name, amount);
      for (const { constraint, spread } of rules) increase(spread, fieldOf(chosen.offer, constraint.field) ?? "", 1);
    }
    return true;
  }
}

function resourcesOf(resources: readonly Resource[]): Resources {
  const read = Resources.fromMesos(resources);
  return read.ok ? read.value : Resources.none;
}

function increase(counts: Map<string, number>, key: string, amount: number): void {
  counts.set(key, (counts.get(key) ?? 0) + amount);
}
