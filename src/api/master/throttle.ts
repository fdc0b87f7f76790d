/**
 * Limits the rate of framework calls per principal (Mesos 20.3). Calls above the rate wait in the principal's own bounded queue, its
 * lane, so they do not delay other principals.
 */
import type { Clock } from "../../util/async/clock.ts";
import { FairQueue } from "../../util/base/fair-queue.ts";
import { printable } from "../../util/base/printable.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { Rate, RateLimits } from "../../core/model/bounds/rate-limits.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";

interface QueuedCall {
  readonly principal: string;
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

  /** Replaces the rates. Calls queued under the old rates start immediately; the queue capacities bound that burst. */
  change({ byPrincipal, others }: RateLimits): void {
    const before = this.#all();
    const lane = (rate: Rate | undefined): Lane | undefined => rate && new Lane(rate, this.#clock);
    this.#lanes = new Map([...byPrincipal].map(([principal, rate]) => [principal, lane(rate)]));
    this.#others = lane(others);
    for (const each of before) each.release();
  }

  /** Calls `begin` when the rate allows, possibly immediately. If the queue is full, drops the call and returns the reason. */
  submit(principal: string, bytes: number, begin: () => void): string | undefined {
    const isListed = this.#lanes.has(principal);
    const lane = isListed ? this.#lanes.get(principal) : this.#others;
    if (lane === undefined) begin();
    else if (!lane.pass({ principal, bytes, begin })) {
      const subject = isListed ? `principal '${printable(principal)}'` : "all frameworks without their own rate limit";
      return `${subject} may make ${lane.rate.perSecond} calls per second (--rate-limits), and too many are already queued (${lane.waiting}); call less often`;
    }
    return undefined;
  }

  /** Drops all queued calls. */
  clear(): void {
    for (const lane of this.#all()) lane.clear();
  }

  #all(): Lane[] {
    return [...this.#lanes.values(), this.#others].filter((lane) => lane !== undefined);
  }
}

/** A principal alone may fill the capacity that `--rate-limits` gives its lane. */
function consumerIn({ principal }: QueuedCall): Consumer {
  return { key: principal, tier: "open" };
}

class Lane {
  readonly rate: Rate;
  readonly #clock: Clock;
  /** Principals without a rate of their own share a lane. They take turns in it, and have a share of its queue each (13.17). */
  readonly #waiting = new FairQueue<QueuedCall>();
  readonly #calls: Shares;
  readonly #bytes = new Shares(limits.throttledBytes);
  /** The earliest time at which the next call may start. */
  #next = -Infinity;
  #cancel: () => void = () => {};

  constructor(rate: Rate, clock: Clock) {
    this.rate = rate;
    this.#calls = new Shares(Math.min(rate.capacity, Number.MAX_SAFE_INTEGER));
    this.#clock = clock;
  }

  get waiting(): number {
    return this.#calls.used;
  }

  pass(call: QueuedCall): boolean {
    const now = this.#clock.now();
    if (this.waiting === 0 && now >= this.#next) {
      this.#next = now + 1_000 / this.rate.perSecond;
      call.begin();
      return true;
    }
    const consumer = consumerIn(call);
    if (!this.#calls.tryAcquire(consumer)) return false;
    if (!this.#bytes.tryAcquire(consumer, Math.ceil(call.bytes))) {
      this.#calls.release(consumer);
      return false;
    }
    this.#waiting.add(call.principal, call);
    if (this.waiting === 1) this.#wait();
    return true;
  }

  release(): void {
    this.#cancel();
    while (this.waiting > 0) this.#take().begin();
  }

  clear(): void {
    this.#cancel();
    while (this.waiting > 0) this.#take();
  }

  #take(): QueuedCall {
    const call = this.#waiting.take()!;
    this.#calls.release(consumerIn(call));
    this.#bytes.release(consumerIn(call), Math.ceil(call.bytes));
    return call;
  }

  #wait(): void {
    this.#cancel();
    this.#cancel = this.#clock.after(this.#next - this.#clock.now(), () => this.#startDueCalls());
  }

  /** At high rates the timer fires less often than calls become due, so several calls may start here. */
  #startDueCalls(): void {
    const now = this.#clock.now();
    while (this.waiting > 0 && this.#next <= now) {
      const { begin } = this.#take();
      this.#next += 1_000 / this.rate.perSecond;
      begin();
    }
    if (this.waiting > 0) this.#wait();
  }
}
