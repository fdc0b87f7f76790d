/**
 * Finds the runs that took the last of a host's memory. The memory in use is a stack: growth adds a layer on top, and a run that shrinks
 * loses its own newest layers. So a leak reaches the top however slow it is, and a use that rises and falls again leaves nothing.
 *
 *     oldest                                               newest
 *     | database                  | web | leak | web | leak     |
 *                                          |<- the last eighth ->|
 */

export interface MemorySample {
  readonly usedBytes: number;
  readonly reservedBytes: number;
}

interface Layer {
  readonly owner: string;
  readonly at: number;
  readonly fromBytes: number;
  toBytes: number;
}

interface Account extends MemorySample {
  /** Oldest first. */
  readonly layers: Layer[];
}

const COMPARED_SHARE = 1 / 8;
/** Use is rounded down to this part of the total, which bounds the number of layers. */
const RESOLUTION = 1 / 1_000;
/** Recent growth beyond a reservation weighs more, so that even a small leak outweighs a large run that has long been steady. */
const RECENT = { ms: 10 * 60_000, weight: 4 } as const;

export class MemoryGrowth {
  #accounts: ReadonlyMap<string, Account> | undefined;

  /** An owner is a run, or a group of runs that share their limits. Owners without a sample are forgotten. */
  record(samples: ReadonlyMap<string, MemorySample>, totalBytes: number, now: number): void {
    const unit = Math.ceil(totalBytes * RESOLUTION);
    const accounts = new Map<string, Account>();
    // A restarted agent does not know how its runs have grown. Their use beyond their reservations counts as old growth.
    const isFirst = this.#accounts === undefined;
    for (const [owner, { usedBytes: exactBytes, reservedBytes }] of samples) {
      const usedBytes = exactBytes - (exactBytes % unit);
      const account = this.#accounts?.get(owner);
      const layers = account?.layers ?? [];
      const fromBytes = account?.usedBytes ?? (isFirst ? reservedBytes : 0);
      if (usedBytes > fromBytes) layers.push({ owner, at: isFirst ? -Infinity : now, fromBytes, toBytes: usedBytes });
      else shrink(layers, usedBytes);
      accounts.set(owner, { usedBytes, reservedBytes, layers });
    }
    this.#accounts = accounts;
  }

  /** Returns the weighted bytes that each of these owners has among the last that they took together. */
  compare(owners: ReadonlySet<string>, totalBytes: number, now: number): Map<string, number> {
    const newestFirst = [...owners].flatMap((owner) => this.#accounts?.get(owner)?.layers ?? []).sort((a, b) => b.at - a.at || 0);
    const growth = new Map<string, number>();
    let leftBytes = totalBytes * COMPARED_SHARE;
    for (const [at, layers] of Map.groupBy(newestFirst, (layer) => layer.at)) {
      // The layers of one measurement have no order, so the same part of each counts.
      const sum = layers.reduce((bytes, { fromBytes, toBytes }) => bytes + toBytes - fromBytes, 0);
      const part = Math.min(1, leftBytes / sum);
      for (const { owner, fromBytes, toBytes } of layers) {
        const bytes = part * (toBytes - fromBytes);
        const excessBytes = Math.max(0, toBytes - this.#accounts!.get(owner)!.reservedBytes);
        const recentBytes = now - at < RECENT.ms ? Math.min(bytes, excessBytes) : 0;
        growth.set(owner, (growth.get(owner) ?? 0) + bytes + (RECENT.weight - 1) * recentBytes);
      }
      leftBytes -= sum;
      if (leftBytes <= 0) break;
    }
    return growth;
  }
}

function shrink(layers: Layer[], usedBytes: number): void {
  layers.length = layers.findLastIndex(({ fromBytes }) => fromBytes < usedBytes) + 1;
  if (layers.length > 0) layers.at(-1)!.toBytes = usedBytes;
}
