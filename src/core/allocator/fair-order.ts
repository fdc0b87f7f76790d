/**
 * Orders claimants and other clients as offers are ordered: unmet guarantees first, then by weighted dominant share. Outstanding offers do
 * not count here, because a waiting framework is constantly offered leftovers that it cannot use.
 */
import { type Amounts, dominantShare } from "./quantities.ts";
import { Client, type ShareNode } from "./share-tree.ts";
import type { AllocatorState } from "./state.ts";

/** It caches the shares, so use it within one step only. */
export class FairOrder {
  readonly #state: AllocatorState;
  readonly #used: Map<ShareNode, Amounts> = new Map();

  constructor(state: AllocatorState) {
    this.#state = state;
  }

  /** Negative if `a` comes first. */
  compare(a: Client, b: Client): number {
    if (a === b) return 0;
    const [pathA, pathB] = [pathTo(a), pathTo(b)];
    const fork = pathA.findIndex((node, depth) => node !== pathB[depth]);
    return Number(this.#isOwed(b)) - Number(this.#isOwed(a)) || this.#shareOf(pathA[fork]!) - this.#shareOf(pathB[fork]!);
  }

  #isOwed({ role }: Client): boolean {
    const { quota } = this.#state;
    return (
      quota.hasUnmetGuarantee &&
      quota
        .scopeOf(role)
        .accounts.values()
        .some((account) => account.isOwed)
    );
  }

  #shareOf(node: ShareNode): number {
    return dominantShare(this.#usedBy(node), this.#state.tree.total) / node.weight;
  }

  #usedBy(node: ShareNode): Amounts {
    const known = this.#used.get(node);
    if (known !== undefined) return known;
    const used = node.held.map((amount, index) => (node instanceof Client ? amount - (node.offered[index] ?? 0) : 0));
    for (const child of node.children.values()) this.#usedBy(child).forEach((amount, index) => (used[index]! += amount));
    this.#used.set(node, used);
    return used;
  }
}

function pathTo(node: ShareNode): ShareNode[] {
  return node.parent === undefined ? [] : [...pathTo(node.parent), node];
}
