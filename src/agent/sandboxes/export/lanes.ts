/**
 * The queues of the logs that may have unread lines, and the limits on their requests. log-routing.ts explains the lanes.
 *
 *     all lanes together    4 MiB and 64 requests a second, and none during a pause that the collector has asked for
 *     each lane             a burst of 16 failed requests, and then one a second
 */
import { delay } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { Wakeup } from "../../../util/async/wakeup.ts";
import { FairQueue } from "../../../util/base/fair-queue.ts";
import { nextTokenAt, takeTokens } from "../../../util/base/token-bucket.ts";
import type { Portion } from "./log-reader.ts";
import type { LaneName } from "./log-routing.ts";

interface Lane<Log> {
  readonly queue: FairQueue<Log>;
  readonly wakeup: Wakeup;
  /** The token bucket of its failures. */
  fullAt: number;
  restsUntil: number;
}

/** A batch is serialized in one step of the event loop. */
export const BATCH_COST = 256 * 1024;
const MIN_REQUEST_COST = 64 * 1024;
/** A record takes about this many bytes besides its text. So empty lines are bounded too. */
const LINE_COST = 64;
/** The attributes of a task take about this many. So a batch has a bounded number of tasks. */
const PORTION_COST = 1_024;
/** Bounds the agent's processor time and traffic. */
const COST_PER_MS = (4 * 1024 * 1024) / 1_000;
const FAILURE_BURST = 16;
const FAILURE_INTERVAL_MS = 1_000;
/** A pause that a blamed log causes stops all others too. So its lane then rests this many times longer, up to the maximum. */
const REST_FACTOR = 10;
const MAX_REST_MS = 600_000;
const IDLE_MS = 3_600_000;

/** Skipping a hole takes a program, so it costs as much as a batch. */
export function costOf(portion: Portion | undefined): number {
  if (portion === undefined) return PORTION_COST;
  return portion.followsHole ? BATCH_COST : PORTION_COST + portion.bytes + portion.lines.length * LINE_COST;
}

export class Lanes<Log> {
  readonly #clock: Clock;
  readonly #lanes: Readonly<Record<LaneName, Lane<Log>>>;
  /** The rate allows the next request from this time on. */
  #nextRequestAt = 0;
  #pausedUntil = 0;

  constructor(clock: Clock) {
    const lane = (): Lane<Log> => ({ queue: new FairQueue(), wakeup: new Wakeup(clock), fullAt: 0, restsUntil: 0 });
    this.#clock = clock;
    this.#lanes = { shared: lane(), apart: lane(), blamed: lane() };
  }

  /** The rest of the collector's pause. */
  get pauseMs(): number {
    return Math.max(this.#pausedUntil - this.#clock.now(), 0);
  }

  /** The parties of a lane take turns. */
  add(name: LaneName, party: string, log: Log): void {
    this.#lanes[name].queue.add(party, log);
    this.#lanes[name].wakeup.notify();
  }

  take(name: LaneName): Log | undefined {
    return this.#lanes[name].queue.take();
  }

  /** Resolves when the lane has a log, and may send. Rejects only when the signal fires. */
  async untilReady(name: LaneName, signal: AbortSignal): Promise<void> {
    const { queue, wakeup, fullAt, restsUntil } = this.#lanes[name];
    while (queue.isEmpty && !signal.aborted) await wakeup.wait(IDLE_MS, signal);
    const readyAt = Math.max(this.#nextRequestAt, this.#pausedUntil, restsUntil, nextTokenAt(fullAt, FAILURE_BURST, FAILURE_INTERVAL_MS));
    await delay(readyAt - this.#clock.now(), signal, this.#clock);
  }

  charge(cost: number, hasRequest: boolean, startedAt: number): void {
    this.#nextRequestAt = takeTokens(this.#nextRequestAt, Math.max(cost, hasRequest ? MIN_REQUEST_COST : 0) / COST_PER_MS, startedAt);
  }

  noteFailure(name: LaneName, pauseMs: number): void {
    const [lane, now] = [this.#lanes[name], this.#clock.now()];
    lane.fullAt = takeTokens(lane.fullAt, FAILURE_INTERVAL_MS, now);
    this.#pausedUntil = Math.max(this.#pausedUntil, now + pauseMs);
    if (name === "blamed") lane.restsUntil = now + pauseMs + Math.min(REST_FACTOR * pauseMs, MAX_REST_MS);
  }
}
