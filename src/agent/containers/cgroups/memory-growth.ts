/**
 * Finds the runs that took the last of a host's memory. The memory in use is a stack: growth adds a layer on top, and a run that shrinks
 * loses its own newest layers. So a leak reaches the top however slow it is, and a use that rises and falls again leaves nothing.
 *
 *     oldest                                               newest
 *     | database                  | web | leak | web | leak     |
 *                                          |<- the last eighth ->|
 *
 * An instance whose predecessor ended in order gets that one's layers back as it returns to its size, as if it had never been restarted.
 */

export interface MemorySample {
  readonly usedBytes: number;
  readonly reservedBytes: number;
  /** The same for the owners that replace each other. */
  readonly instance?: string | undefined;
}

interface Layer {
  readonly owner: string;
  readonly at: number;
  readonly fromBytes: number;
  toBytes: number;
  /** A predecessor took this memory, so it never counts as recent growth. */
  readonly isInherited?: true;
}

interface Stack {
  readonly usedBytes: number;
  /** Lowest first. */
  layers: Layer[];
}

interface Account extends MemorySample, Stack {
  readonly startedAt: number;
  isEndingInOrder: boolean;
}

const COMPARED_SHARE = 1 / 8;
/** Use is rounded down to this part of the total, which bounds the number of layers. */
const RESOLUTION = 1 / 1_000;
/** Recent growth beyond a reservation weighs more, so that even a small leak outweighs a large run that has long been steady. */
const RECENT = { ms: 10 * 60_000, weight: 4 } as const;
/** Later growth is the successor's own. Otherwise a slow leak would be excused after each update. */
const RETURN_MS = 60 * 60_000;
const MAX_PREDECESSORS = 1_000;

export class MemoryGrowth {
  #accounts: ReadonlyMap<string, Account> | undefined;
  /** By instance, oldest first. */
  readonly #predecessors = new Map<string, Stack>();

  /** An owner is a run, or a group of runs that share their limits. Owners without a sample are forgotten. */
  record(samples: ReadonlyMap<string, MemorySample>, totalBytes: number, now: number): void {
    const unit = Math.ceil(totalBytes * RESOLUTION);
    const accounts = new Map<string, Account>();
    // A restarted agent does not know how its runs have grown. Their use beyond their reservations counts as old growth.
    const isFirst = this.#accounts === undefined;
    for (const [owner, { instance, isEndingInOrder }] of this.#accounts ?? []) {
      if (instance !== undefined && !samples.has(owner) && !isEndingInOrder) this.#predecessors.delete(instance);
    }
    for (const [owner, sample] of samples) {
      const usedBytes = sample.usedBytes - (sample.usedBytes % unit);
      const before = this.#accounts?.get(owner);
      const account: Account = { layers: [], startedAt: now, isEndingInOrder: false, ...before, ...sample, usedBytes };
      const fromBytes = before?.usedBytes ?? (isFirst ? sample.reservedBytes : 0);
      const layer: Layer = { owner, at: isFirst ? -Infinity : now, fromBytes, toBytes: usedBytes };
      if (usedBytes > fromBytes) account.layers.push(...this.#inherit(account, layer));
      else shrink(account.layers, usedBytes);
      accounts.set(owner, account);
    }
    this.#accounts = accounts;
  }

  /** Call it when the owner is asked to stop, because it may shrink before it ends, and when it has ended with success. */
  noteOrderlyEnd(owner: string): void {
    const account = this.#accounts?.get(owner);
    if (account?.instance === undefined || account.isEndingInOrder) return;
    account.isEndingInOrder = true;
    const { instance, usedBytes, layers } = account;
    this.#predecessors.delete(instance);
    this.#predecessors.set(instance, { usedBytes, layers: layers.map((layer) => ({ ...layer })) });
    if (this.#predecessors.size > MAX_PREDECESSORS) this.#predecessors.delete(this.#predecessors.keys().next().value!);
    // In a rolling update, the successor has started already.
    const successors = this.#accounts!.values().filter((other) => other.instance === instance && !other.isEndingInOrder);
    for (const successor of successors) successor.layers = successor.layers.flatMap((layer) => this.#inherit(successor, layer));
  }

  /** Replaces the part of a layer that is below the predecessor's size with that one's layers. */
  #inherit({ instance, startedAt }: Account, layer: Layer): Layer[] {
    const predecessor = instance === undefined ? undefined : this.#predecessors.get(instance);
    if (predecessor === undefined || layer.at - startedAt > RETURN_MS) return [layer];
    const { owner, fromBytes, toBytes } = layer;
    const inherited = predecessor.layers.flatMap((each) => clip(each, fromBytes, toBytes));
    return [...inherited.map((each): Layer => ({ ...each, owner, isInherited: true })), ...clip(layer, predecessor.usedBytes, Infinity)];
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
      for (const { owner, fromBytes, toBytes, isInherited } of layers) {
        const bytes = part * (toBytes - fromBytes);
        const excessBytes = Math.max(0, toBytes - this.#accounts!.get(owner)!.reservedBytes);
        const recentBytes = now - at < RECENT.ms && isInherited !== true ? Math.min(bytes, excessBytes) : 0;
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
  const top = layers.at(-1);
  if (top !== undefined) top.toBytes = Math.min(top.toBytes, usedBytes);
}

function clip(layer: Layer, lowBytes: number, highBytes: number): Layer[] {
  const [fromBytes, toBytes] = [Math.max(layer.fromBytes, lowBytes), Math.min(layer.toBytes, highBytes)];
  return fromBytes < toBytes ? [{ ...layer, fromBytes, toBytes }] : [];
}
