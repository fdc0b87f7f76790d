/**
 * In which order a leader takes what waits (3.17): what goes on with work or ends it first, then what may begin new work,
 * for which frameworks take turns. What came in one lane keeps its order.
 */
import { Fifo } from "../../async/fifo.ts";
import type { Queue } from "../../async/mailbox.ts";

export interface Waiting {
  /** Whose turn it has to wait for; undefined: it goes first. */
  readonly lane: string | undefined;
  /** What is left of something that was taken before. */
  readonly isBegun?: boolean;
}

/** So much goes first at most before a lane has its turn, whatever agents say. */
const PATIENCE = 1_000;

export class Turns<T extends Waiting> implements Queue<T> {
  readonly #mayBegin: () => boolean;
  readonly #mayRefuse: () => boolean;
  readonly #first = new Fifo<T>();
  /** Lanes in which something waits; the next one first. */
  readonly #lanes = new Map<string, Fifo<T>>();
  #inLanes = 0;
  /** Taken while a lane waited. */
  #passed = 0;

  /** Whether anything of a lane may be taken now; `mayRefuse`: or at least what is not begun yet, as nothing comes of it. */
  constructor(mayBegin: () => boolean, mayRefuse: () => boolean) {
    this.#mayBegin = mayBegin;
    this.#mayRefuse = mayRefuse;
  }

  /** All that waits. */
  get size(): number {
    return this.#first.length + this.#inLanes;
  }

  /** What can be taken now. */
  get length(): number {
    return this.#first.length + (this.#open() === undefined ? 0 : this.#inLanes);
  }

  /** Whether anything waits in a lane. */
  has(lane: string): boolean {
    return this.#lanes.has(lane);
  }

  push(item: T): void {
    this.#queueOf(item).push(item);
  }

  unshift(item: T): void {
    this.#queueOf(item).unshift(item);
  }

  take(max: number): T[] {
    const taken: T[] = [];
    while (taken.length < max && this.length > 0) taken.push(this.#next());
    return taken;
  }

  #next(): T {
    if (this.#first.length > 0 && (this.#inLanes === 0 || this.#passed < PATIENCE)) {
      this.#passed = this.#inLanes === 0 ? 0 : this.#passed + 1;
      return this.#first.shift()!;
    }
    this.#passed = 0;
    const lane = this.#open() ?? this.#lanes.keys().next().value!;
    const waiting = this.#lanes.get(lane)!;
    this.#inLanes -= 1;
    this.#lanes.delete(lane);
    const next = waiting.shift()!;
    if (waiting.length > 0) this.#lanes.set(lane, waiting);
    return next;
  }

  /** The lane whose turn it is, if anything may be taken of one. */
  #open(): string | undefined {
    if (this.#inLanes === 0 || this.#mayBegin()) return this.#lanes.keys().next().value;
    if (this.#mayRefuse()) for (const [lane, waiting] of this.#lanes) if (waiting.peek()?.isBegun !== true) return lane;
    return undefined;
  }

  #queueOf({ lane }: T): Fifo<T> {
    if (lane === undefined) return this.#first;
    this.#inLanes += 1;
    let queue = this.#lanes.get(lane);
    if (queue === undefined) this.#lanes.set(lane, (queue = new Fifo()));
    return queue;
  }
}
