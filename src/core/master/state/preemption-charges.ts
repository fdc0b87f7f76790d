/** Counts the resources that each role with a quota limit has recently preempted and not used (20.6). A new leader starts at zero. */
import type { Resources } from "../../model/resources/resources.ts";

const CHARGE_MS = 300_000;

/** One limit of one role. */
export interface Account {
  readonly role: string;
  readonly name: string;
}

/** Thousandths of the victims' resources. */
export interface Debit extends Account {
  readonly amount: number;
}

interface Charge {
  readonly place: string;
  readonly expiresAt: number;
  readonly entries: readonly (Account & { amount: number; refundable: number })[];
}

export class PreemptionCharges {
  readonly #totals = new Map<string, number>();
  /** Oldest first. */
  readonly #charges = new Set<Charge>();
  /** The newest charge of each framework on each agent. */
  readonly #byPlace = new Map<string, Charge>();

  totalOf(account: Account, now: number): number {
    this.#expire(now);
    return this.#totals.get(keyOf(account)) ?? 0;
  }

  /** Launches can refund up to `claimed`, so that small tasks in a row do not pay for a large victim. */
  add(frameworkId: string, agentId: string, debits: readonly Debit[], claimed: Resources, now: number): void {
    if (debits.length === 0) return;
    const entries = debits.map((debit) => ({ ...debit, refundable: Math.min(debit.amount, claimed.scalar(debit.name)) }));
    const charge = { place: `${frameworkId} ${agentId}`, expiresAt: now + CHARGE_MS, entries };
    for (const entry of entries) this.#count(entry, entry.amount);
    this.#charges.add(charge);
    this.#byPlace.set(charge.place, charge);
  }

  /** Quota counts a launched task itself. */
  refund(frameworkId: string, agentId: string, launched: Resources): void {
    if (this.#byPlace.size === 0) return;
    for (const entry of this.#byPlace.get(`${frameworkId} ${agentId}`)?.entries ?? []) {
      const amount = Math.min(entry.refundable, launched.scalar(entry.name));
      entry.refundable -= amount;
      entry.amount -= amount;
      this.#count(entry, -amount);
    }
  }

  #expire(now: number): void {
    for (const charge of this.#charges) {
      if (charge.expiresAt > now) return;
      for (const entry of charge.entries) this.#count(entry, -entry.amount);
      this.#charges.delete(charge);
      if (this.#byPlace.get(charge.place) === charge) this.#byPlace.delete(charge.place);
    }
  }

  #count(account: Account, change: number): void {
    const key = keyOf(account);
    const total = (this.#totals.get(key) ?? 0) + change;
    if (total === 0) this.#totals.delete(key);
    else this.#totals.set(key, total);
  }
}

function keyOf({ role, name }: Account): string {
  return `${role} ${name}`;
}
