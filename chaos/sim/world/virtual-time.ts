/**
 * One clock for a whole cluster in one process. Nothing happens between events, and events of one moment happen in an
 * order that the seed decides, so a run is a function of its seed.
 */
import type { Clock } from "../../../src/util/async/clock.ts";
import type { Random } from "../../../src/util/base/random.ts";

interface Entry {
  readonly due: number;
  readonly tie: number;
  readonly serial: number;
  run: (() => void) | undefined;
}

/** What makes things happen later. */
export interface Schedule {
  /** Milliseconds. */
  readonly now: number;
  /** Runs `run` after `ms`; returns what takes that back. */
  after(ms: number, run: () => void): () => void;
  /** The same, in the order of the calls among those of one moment: for messages of one stream. */
  afterInOrder(ms: number, run: () => void): () => void;
}

/** After so many events the process looks at the world: at its parent's messages and at signals. */
const BREATHE_EVERY = 1_000;

const settled = Promise.resolve();

/**
 * Returns what runs `next` once all promises are through, and all that they set going: nothing here waits for the world.
 * Node empties the queue of promises before it looks for the next tick, and a tick costs far less than a turn of the event
 * loop; `then` costs less than `queueMicrotask`, which makes an async resource each time.
 */
function afterPromises(next: () => void): () => void {
  const tick = (): void => process.nextTick(next);
  return () => void settled.then(tick);
}

export class VirtualTime implements Schedule {
  readonly #random: Random;
  readonly #heap: Entry[] = [];
  #now = 0;
  #serial = 0;
  /** Events so far. */
  events = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Milliseconds since the run began. */
  get now(): number {
    return this.#now;
  }

  /** Events of one moment are shuffled. */
  after(ms: number, run: () => void): () => void {
    return this.#add(this.#now + Math.max(0, ms), this.#random.uniform(), run);
  }

  afterInOrder(ms: number, run: () => void): () => void {
    return this.#add(this.#now + Math.max(0, ms), 0.5, run);
  }

  /** Lets everything happen that is due before `end`, and all that follows from it. */
  async runUntil(end: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const turn = (): void => {
        try {
          const next = this.#next(end);
          if (next?.run === undefined) {
            this.#now = end;
            return resolve();
          }
          this.#now = next.due;
          this.events += 1;
          next.run();
          if (this.events % BREATHE_EVERY === 0) setImmediate(turn);
          else goOn();
        } catch (error) {
          reject(error);
        }
      };
      const goOn = afterPromises(turn);
      setImmediate(turn);
    });
  }

  /** Takes out the first event that is due by `end` and was not taken back. */
  #next(end: number): Entry | undefined {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.due > end) return undefined;
      this.#pop();
      if (first.run !== undefined) return first;
    }
  }

  #add(due: number, tie: number, run: () => void): () => void {
    const entry: Entry = { due, tie, serial: (this.#serial += 1), run };
    this.#push(entry);
    return () => {
      entry.run = undefined;
    };
  }

  #push(entry: Entry): void {
    const heap = this.#heap;
    let at = heap.push(entry) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!before(entry, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = entry;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child += 1;
      if (!before(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}

function before(a: Entry, b: Entry): boolean {
  if (a.due !== b.due) return a.due < b.due;
  if (a.tie !== b.tie) return a.tie < b.tie;
  return a.serial < b.serial;
}

/** The wall clock when a run begins; any will do. */
export const WALL_START = 1_700_000_000_000;

/**
 * A process on a host: what reaches it, time included, reaches it only while it lives, and waits while it is frozen.
 * Its monotonic clock is that of the run; its wall clock can jump.
 */
export class SimProcess {
  readonly name: string;
  readonly host: string;
  readonly clock: Clock;
  readonly #time: Schedule;
  readonly #onDeath = new Set<() => void>();
  #alive = true;
  #frozen = false;
  #frozenSince = 0;
  #frozenMs = 0;
  #waiting: (() => void)[] = [];
  #catchingUp = false;
  #wallOffset = 0;

  constructor(time: Schedule, name: string, host: string) {
    this.name = name;
    this.host = host;
    this.#time = time;
    this.clock = {
      now: () => time.now,
      wall: () => WALL_START + time.now + this.#wallOffset,
      after: (ms, callback) => {
        let cancelled = false;
        const cancel = time.after(ms, () => this.deliver(() => void (cancelled || callback())));
        return () => {
          cancelled = true;
          cancel();
        };
      },
    };
  }

  get alive(): boolean {
    return this.#alive;
  }

  get frozen(): boolean {
    return this.#frozen;
  }

  /** Whether it does anything at all now. */
  get runs(): boolean {
    return this.#alive && !this.#frozen;
  }

  /** A clock that stands still while it is frozen. */
  get ranMs(): number {
    return (this.#frozen ? this.#frozenSince : this.#time.now) - this.#frozenMs;
  }

  /** Something reaches the process, behind what reached it while it was frozen. */
  deliver(what: () => void): void {
    if (!this.#alive) return;
    if (this.#frozen || this.#waiting.length > 0) this.#waiting.push(what);
    else what();
  }

  freeze(): void {
    if (!this.#frozen) this.#frozenSince = this.#time.now;
    this.#frozen = true;
  }

  thaw(): void {
    if (!this.#frozen) return;
    this.#frozen = false;
    this.#frozenMs += this.#time.now - this.#frozenSince;
    this.#catchUp();
  }

  /** One after the other, as an event loop would find them. */
  #catchUp(): void {
    if (this.#waiting.length === 0 || this.#catchingUp) return;
    this.#catchingUp = true;
    this.#time.afterInOrder(0, () => {
      this.#catchingUp = false;
      if (this.#frozen) return;
      this.#waiting.shift()?.();
      this.#catchUp();
    });
  }

  kill(): void {
    if (!this.#alive) return;
    this.#alive = false;
    this.#waiting = [];
    for (const tell of this.#onDeath) tell();
    this.#onDeath.clear();
  }

  /** Returns what takes it back. */
  onDeath(tell: () => void): () => void {
    this.#onDeath.add(tell);
    return () => void this.#onDeath.delete(tell);
  }

  jumpWall(ms: number): void {
    this.#wallOffset += ms;
  }
}
