/** Applies quota limits, and the guarantees of other roles, to the placements of a trial (16.3). */
import { isRevocable } from "../../../core/model/resources/resource-traits.ts";
import type { Resources } from "../../../core/model/resources/resources.ts";
import { THOUSANDTHS } from "../../../core/model/resources/scalars.ts";
import { countsAgainst } from "../../../core/model/offers/role-consumption.ts";
import { ancestorsOf } from "../../../core/model/offers/roles.ts";
import type { QuotaView } from "../../../sdk/index.ts";
import type { Obstacle } from "./demand.ts";
import type { ClusterSnapshot } from "./snapshot.ts";

/** Stands for the whole cluster, against which only unreserved resources count. */
const CLUSTER = "";

export class TrialQuota {
  readonly #snapshot: ClusterSnapshot;
  readonly #byRole: ReadonlyMap<string, QuotaView>;
  /** The amounts that the trial has placed, by role and resource name. */
  readonly #added: Map<string, number> = new Map();
  /** By resource name: the free unreserved amount of the active agents, before the trial. */
  readonly #unused: Map<string, number> = new Map();

  constructor(snapshot: ClusterSnapshot) {
    this.#snapshot = snapshot;
    this.#byRole = new Map(snapshot.quotas.map((quota) => [quota.role, quota]));
  }

  obstacle(role: string, taken: Resources): Obstacle | undefined {
    const own = this.#quotasOf(role);
    for (const name of scalarNames(taken)) {
      for (const quota of own) {
        const needed = amountAgainst(quota.role, taken, name);
        const limit = thousandths(quota.limits[name] ?? Infinity);
        const available = Math.max(0, limit - this.#consumed(quota, name));
        if (needed > available) return { code: "quota_limit", subject: name, needed, available, quota: { role: quota.role, limit } };
      }
      if (this.#isHeldBack(own, name, amountAgainst(CLUSTER, taken, name))) return { code: "quota_guarantees", subject: name };
    }
    return undefined;
  }

  charge(role: string, taken: Resources, sign: 1 | -1): void {
    for (const name of scalarNames(taken)) {
      for (const account of [CLUSTER, ...this.#quotasOf(role).map((quota) => quota.role)]) {
        this.#added.set(`${account} ${name}`, this.#addedTo(account, name) + sign * amountAgainst(account, taken, name));
      }
    }
  }

  /** A parent's guarantee includes those of its children, so only top-level roles are added up. */
  #isHeldBack(own: readonly QuotaView[], name: string, needed: number): boolean {
    const unmet = (quota: QuotaView): number => Math.max(0, thousandths(quota.guarantees[name] ?? 0) - this.#consumed(quota, name));
    if (needed === 0 || own.some((quota) => unmet(quota) >= needed)) return false;
    const others = this.#snapshot.quotas.filter((quota) => !quota.role.includes("/") && !own.includes(quota));
    const heldBack = others.reduce((sum, quota) => sum + unmet(quota), 0);
    return heldBack > 0 && !this.#snapshot.isPartial && needed > this.#unusedOf(name) - this.#addedTo(CLUSTER, name) - heldBack;
  }

  #unusedOf(name: string): number {
    if (!this.#unused.has(name)) {
      const active = this.#snapshot.agents.filter(({ outage }) => outage === undefined);
      const unused = active.reduce((sum, { total, used }) => sum + amountAgainst(CLUSTER, total, name) - amountAgainst(CLUSTER, used, name), 0);
      this.#unused.set(name, unused);
    }
    return this.#unused.get(name)!;
  }

  #quotasOf(role: string): QuotaView[] {
    return [role, ...ancestorsOf(role)].flatMap((each) => this.#byRole.get(each) ?? []);
  }

  #consumed({ role, consumed }: QuotaView, name: string): number {
    return thousandths(consumed[name] ?? 0) + this.#addedTo(role, name);
  }

  #addedTo(role: string, name: string): number {
    return this.#added.get(`${role} ${name}`) ?? 0;
  }
}

/** A role's own reservations count against its quota already, whether or not a task uses them. */
function amountAgainst(role: string, taken: Resources, name: string): number {
  return taken.filter((entry) => !isRevocable(entry) && countsAgainst(role, entry.role)).scalar(name);
}

function scalarNames({ entries }: Resources): Set<string> {
  return new Set(entries.filter(({ kind }) => kind === "scalar").map(({ name }) => name));
}

function thousandths(amount: number): number {
  return Math.round(amount * THOUSANDTHS);
}
