/**
 * Holds a query until its answer differs from the one that the caller has (18.12). Daemons follow the address of a framework and the
 * list of the cluster's hosts this way. A changed answer is then read like any other.
 */
import type { EdgeCaller } from "../../core/model/access/caller.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { type Clock, untilTick } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { sameContent } from "../../util/base/same-content.ts";
import { Shares } from "../../util/base/shares.ts";
import { FrameworkAddress, type OperatorRequest, type OperatorResponse } from "../../wire/gen/mesarch/v1/operator.ts";

/** Clients give up an attempt after 5 s. So they notice a cut link or a frozen leader as early as without a hold. */
const HOLD_MS = 3_000;
/** The answers are compared in memory, on a wake-up that the leader has anyway. */
const CHECK_MS = 200;
const TURN_MS = 5;

interface Held {
  readonly isUnchanged: () => Promise<boolean>;
  readonly endsAt: number;
  readonly release: () => void;
}

export function asksForHold({ call }: OperatorRequest): boolean {
  if (call?.$case === "findFramework") return call.value.waitsWhile !== undefined;
  return call?.$case === "getHostAccess" && call.value.waitsForChange === true;
}

export function isKnownAnswer({ call }: OperatorRequest, response: OperatorResponse | undefined): boolean {
  const answer = response?.answer;
  if (call?.$case === "getHostAccess") return answer?.$case === "hostAccess" && answer.value.digest === call.value.knownDigest;
  if (call?.$case !== "findFramework" || answer?.$case !== "frameworkAddress") return false;
  return sameContent(FrameworkAddress.fromPartial(answer.value), FrameworkAddress.fromPartial(call.value.waitsWhile ?? {}));
}

export class HeldQueries {
  readonly #clock: Clock;
  readonly #held = new Set<Held>();
  readonly #shares = new Shares(pools.heldQueries);
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves immediately if the caller has used up its share. It then polls, as it does with an earlier release. */
  async hold(caller: EdgeCaller, isUnchanged: () => Promise<boolean>): Promise<void> {
    const consumer = consumerOf(caller);
    if (!(await isUnchanged()) || !this.#shares.tryAcquire(consumer)) return;
    const { promise, resolve: release } = Promise.withResolvers<void>();
    const held: Held = { isUnchanged, endsAt: this.#clock.now() + HOLD_MS, release };
    this.#held.add(held);
    this.#schedule();
    await promise;
    this.#held.delete(held);
    this.#shares.release(consumer);
  }

  releaseAll(): void {
    for (const { release } of this.#held) release();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#held.size === 0) return;
    this.#isScheduled = true;
    this.#clock.after(untilTick(this.#clock, CHECK_MS), () => void this.#checkAll());
  }

  async #checkAll(): Promise<void> {
    await inTurns(this.#clock, TURN_MS, [...this.#held], ({ isUnchanged, endsAt, release }) => {
      if (this.#clock.now() + CHECK_MS > endsAt) release();
      else isUnchanged().then((isSame) => isSame || release(), release);
    });
    this.#isScheduled = false;
    this.#schedule();
  }
}
