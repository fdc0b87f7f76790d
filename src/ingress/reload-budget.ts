/**
 * Decides whose changes may reload HAProxy. A reload delays all other changes, and leaves an old worker behind for as long as that has
 * connections. Both are charged to the owner who needed it. As in util/base/shares.ts, an owner may hold only as much as it leaves free.
 */
import type { WaitReason } from "../frameworks/routing/table.ts";
import { takeTokens } from "../util/base/token-bucket.ts";

/** An owner's reloads may take a tenth of the time, and each counts as at least a second. */
const COST_FACTOR = 10;
const MIN_COST_MS = 1_000;
export const BURST_MS = 20_000;

export class ReloadBudget {
  /** The number of old workers that all owners together may cause. One owner alone gets half of it. */
  readonly #capacity: number;
  /** By the process id of an old worker. */
  readonly #causes = new Map<number, string>();
  /** By owner: when its reloads are paid off. */
  readonly #paidAt = new Map<string, number>();

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Returns undefined if the owner may reload now. */
  obstacle(owner: string, oldWorkers: readonly number[], now: number): WaitReason | undefined {
    const held = oldWorkers.filter((pid) => this.#causes.get(pid) === owner).length;
    if (held >= this.#capacity - oldWorkers.length) return "old_workers";
    return (this.#paidAt.get(owner) ?? now) - now >= BURST_MS ? "reload_rate" : undefined;
  }

  /** @param oldWorkers those after the reload, of which `replaced` was the current one before. */
  charge(owner: string, replaced: number, oldWorkers: readonly number[], startedAt: number, now: number): void {
    for (const pid of this.#causes.keys()) if (!oldWorkers.includes(pid)) this.#causes.delete(pid);
    for (const [each, paidAt] of this.#paidAt) if (paidAt <= now) this.#paidAt.delete(each);
    this.#causes.set(replaced, owner);
    this.#paidAt.set(owner, takeTokens(this.#paidAt.get(owner) ?? now, Math.max(MIN_COST_MS, COST_FACTOR * (now - startedAt)), now));
  }
}
