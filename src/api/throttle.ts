/**
 * Calls of frameworks at the rate that their principal has (Mesos 20.3). Whoever calls more often waits in a lane of its own, as
 * far as the lane has room, and so holds up nobody else.
 */
import type { Clock } from "../async/clock.ts";
import { Fifo } from "../async/fifo.ts";
import { printable } from "../base/printable.ts";
import { limits } from "../model/limits.ts";
import type { Rate, RateLimits } from "../model/rate-limits.ts";

interface Waiting {
  readonly bytes: number;
  readonly begin: () => void;
}

export class Throttle {
  readonly #clock: Clock;
  #lanes: ReadonlyMap<string, Lane | undefined> = new Map();
  #others: Lane | undefined;

  constructor(rates: RateLimits, clock: Clock) {
    this.#clock = clock;
    this.change(rates);
  }

  /** Who waits by the rates of before begins at once: at most as many as may wait. */
  change({ byPrincipal, others }: RateLimits): void {
    const before = this.#all();
    const lane = (rate: Rate | undefined): Lane | undefined => rate && new Lane(rate, this.#clock);
    this.#lanes = new Map([...byPrincipal].map(([principal, rate]) => [principal, lane(rate)]));
    this.#others = lane(others);
    for (const each of before) each.release();
  }

  /** Calls `begin` when it is its turn, perhaps at once. Returns why it never will be, if too much waits. */
  pass(principal: string, bytes: number, begin: () => void): string | undefined {
    const isListed = this.#lanes.has(principal);
    const lane = isListed ? this.#lanes.get(principal) : this.#others;
    if (lane === undefined) begin();
    else if (!lane.pass({ bytes, begin })) {
      const who = isListed ? `principal '${printable(principal)}'` : "all frameworks without their own rate limit";
      return `${who} may make ${lane.rate.perSecond} calls per second (--rate-limits), and too many are already queued (${lane.waiting}); call less often`;
    }
    return undefined;
  }

  /** Forgets all that wait. */
  clear(): void {
    for (const lane of this.#all()) lane.clear();
  }

  #all(): Lane[] {
    return [...this.#lanes.values(), this.#others].filter((lane) => lane !== undefined);
  }
}

class Lane {
  readonly rate: Rate;
  readonly #clock: Clock;
  readonly #waiting = new Fifo<Waiting>();
  #bytes = 0;
  /** When the next one may begin. */
  #next = -Infinity;
  #cancel: () => void = () => {};

  constructor(rate: Rate, clock: Clock) {
    this.rate = rate;
    this.#clock = clock;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  pass(call: Waiting): boolean {
    const now = this.#clock.now();
    if (this.waiting === 0 && now >= this.#next) {
      this.#next = now + 1_000 / this.rate.perSecond;
      call.begin();
      return true;
    }
    if (this.waiting >= this.rate.capacity || this.#bytes + call.bytes > limits.throttledBytes) return false;
    this.#waiting.push(call);
    this.#bytes += call.bytes;
    if (this.waiting === 1) this.#wait();
    return true;
  }

  release(): void {
    const waiting = this.#waiting.take(Infinity);
    this.clear();
    for (const { begin } of waiting) begin();
  }

  clear(): void {
    this.#cancel();
    this.#waiting.clear();
    this.#bytes = 0;
  }

  #wait(): void {
    this.#cancel();
    this.#cancel = this.#clock.after(this.#next - this.#clock.now(), () => this.#goOn());
  }

  /** Timers are slower than some rates: then several are due. */
  #goOn(): void {
    const now = this.#clock.now();
    while (this.waiting > 0 && this.#next <= now) {
      const { bytes, begin } = this.#waiting.shift()!;
      this.#bytes -= bytes;
      this.#next += 1_000 / this.rate.perSecond;
      begin();
    }
    if (this.waiting > 0) this.#wait();
  }
}
