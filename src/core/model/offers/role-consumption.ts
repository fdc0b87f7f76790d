/**
 * The amounts that count against each role's quota (16.2): reservations of the role and its descendants, whether used or not, and
 * all other resources that they hold. Revocable resources do not count. Amounts are thousandths of scalars, by name.
 */
import { UNRESERVED } from "../resources/resource-traits.ts";
import type { Resources } from "../resources/resources.ts";
import { isWithin } from "./roles.ts";

export type Quantities = ReadonlyMap<string, number>;

const NOTHING: Quantities = new Map();

export class RoleConsumption {
  /** Increases with every change. */
  version: number = 0;
  readonly #byRole = new Map<string, Map<string, number>>();

  /** Includes the descendants of the role. */
  of(role: string): Quantities {
    return this.#byRole.get(role) ?? NOTHING;
  }

  /** The roles that consume anything. */
  get roles(): Iterable<string> {
    return this.#byRole.keys();
  }

  /** Counts resources that are used by, or offered to, a framework in `role`. */
  countHeld(role: string, { entries }: Resources, sign: 1 | -1): void {
    if (role === UNRESERVED) return;
    for (const entry of entries) {
      if (entry.kind !== "scalar" || entry.traits?.revocable === true || entry.traits?.shared === true) continue;
      for (let each = role; each !== "" && countsAgainst(each, entry.role); each = parentOf(each)) this.#add(each, entry.name, sign * entry.value);
    }
  }

  /** Counts the reservations in an agent's total. */
  countReserved({ entries }: Resources, sign: 1 | -1): void {
    for (const entry of entries) {
      if (entry.kind !== "scalar" || entry.role === UNRESERVED || entry.traits?.revocable === true) continue;
      for (let each = entry.role; each !== ""; each = parentOf(each)) this.#add(each, entry.name, sign * entry.value);
    }
  }

  #add(role: string, name: string, amount: number): void {
    let amounts = this.#byRole.get(role);
    if (amounts === undefined) this.#byRole.set(role, (amounts = new Map<string, number>()));
    const sum = (amounts.get(name) ?? 0) + amount;
    if (sum === 0) amounts.delete(name);
    else amounts.set(name, sum);
    if (amounts.size === 0) this.#byRole.delete(role);
    this.version += 1;
  }
}

/** Whether holding a resource adds to the role's consumption. The role's own reservations, and its descendants', are counted already. */
export function countsAgainst(role: string, reservedTo: string): boolean {
  return reservedTo === UNRESERVED || isWithin(role, reservedTo);
}

/** Returns the empty string for a top-level role. */
export function parentOf(role: string): string {
  return role.slice(0, Math.max(0, role.lastIndexOf("/")));
}
