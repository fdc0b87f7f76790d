/** Divides a worker's spare slots among the owners. Each may take only as many as it leaves free, so none can make the others need a reload. */
import type { RoutingTable } from "../frameworks/routing/table.ts";
import { type Layout, needsSlot, slotKey } from "./plan.ts";

export class SpareSlots {
  /** The keys of the pools that have a slot, or were promised one. */
  readonly #keys: Set<string>;
  readonly #slotCount: number;
  readonly #takenByOwner = new Map<string, number>();

  constructor({ slots, slotCount }: Layout) {
    this.#keys = new Set(slots.keys());
    this.#slotCount = slotCount;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Promises slots to new pools. Returns the owner and host of each route whose pool got none. */
  admit(services: RoutingTable["services"]): [string, string][] {
    const refused: [string, string][] = [];
    for (const [id, { owner = "", pools }] of services) {
      for (const pool of pools) {
        if (!needsSlot(pool) || this.#take(owner, slotKey(id, pool))) continue;
        for (const { host } of pool.httpRoutes) refused.push([owner, host]);
      }
    }
    return refused;
  }

  #take(owner: string, key: string): boolean {
    if (this.#keys.has(key)) return true;
    const taken = this.#takenByOwner.get(owner) ?? 0;
    if (taken >= this.#slotCount - this.#keys.size) return false;
    this.#takenByOwner.set(owner, taken + 1);
    this.#keys.add(key);
    return true;
  }
}
