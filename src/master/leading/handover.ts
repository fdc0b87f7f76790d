/**
 * A deliberate transfer of leadership, as on SIGTERM or a step-down (2.15). For example, the leader m1 stops while m2 and m3 are queued:
 *
 *   stage       m1                                                  m2
 *   preparing   waits for a candidate that follows closely          reports the revision of its copy in each heartbeat
 *               admits nothing new, and drains the admitted calls
 *   released    announces the handover in a heartbeat               deletes m1's key and leads, in one transaction
 *               sees that its key is gone, and stops leading
 *               stays idle for 300 ms, and then exits               takes over the agents and frameworks
 *
 * Every wait is bounded. If no successor deletes m1's key, m1 deletes it itself.
 *
 * The other masters keep their links to m1 for up to a second, so that the takeover does not have to close and reopen them.
 */
import type { Fence, Store } from "../../core/interfaces/registry.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { HandoverOrder } from "../../telemetry/traces/handover.ts";
import { anySignal, delay, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { type OwnCandidate, removeKey } from "../election/own-candidate.ts";
import type { KnownCandidate, Watchtower } from "../election/watchtower.ts";
import type { MasterOptions } from "../options.ts";
import { HandoverRecord } from "../reporting/handover-record.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { LeaderLoop } from "./leader-loop.ts";
import { startWatchdog } from "./watchdog.ts";

export interface HandoverDeps {
  readonly options: MasterOptions;
  readonly store: Store;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly watchtower: Watchtower;
  readonly loop: LeaderLoop;
  /** The leader's candidate key. */
  readonly fence: Fence;
  readonly own: OwnCandidate;
  readonly report: MasterReport;
  /** Returns a recent revision of the head. A master whose copy has reached it follows closely. */
  readonly recentHead: () => number;
}

type Stage =
  | "notStarted"
  | "preparing"
  /** Every admitted call has its response, and the other masters may take over. */
  | "released"
  /** The store was too slow for the drain. The other masters may take over anyway, and this one does not wait for them. */
  | "releasedUndrained";

/** The limit for writing a successor's name, and the time that the other masters then get to read it. */
const NAMING_MS = { write: 1_000, read: 200 } as const;
/** How long the leader leaves its key for the successor to delete. */
const PROMOTION_MS = 100;
/** How long a master that has handed over stays idle. A takeover in a small cluster is complete by then. */
const YIELD_MS = 300;
/** How often each wait checks its condition. */
const POLL_MS = { successor: 20, drain: 50, promotion: 10, yield: 50 } as const;

export class Handover {
  readonly #deps: HandoverDeps;
  #stage: Stage = "notStarted";

  constructor(deps: HandoverDeps) {
    this.#deps = deps;
  }

  get hasStarted(): boolean {
    return this.#stage !== "notStarted";
  }

  /** Whether the other masters should take over. This master's heartbeats announce it. */
  get isReleased(): boolean {
    return this.#stage === "released" || this.#stage === "releasedUndrained";
  }

  /**
   * Hands over to the candidate that is the reason for it, if there is one. Its name goes through the store, because the next in line
   * may be at the other end of a cut link, where no heartbeat of this master arrives.
   */
  async runFor(successor: KnownCandidate | undefined, order: HandoverOrder): Promise<void> {
    const { own, fence, watchtower, clock, telemetry } = this.#deps;
    if (successor !== undefined && successor.key !== watchtower.candidates[1]?.key) {
      using deadline = withDeadline(undefined, NAMING_MS.write, clock);
      await own.nameSuccessor(fence, successor.key, deadline.signal).catch((error: unknown) => {
        telemetry.log.debug("the successor could not be named", { error: String(error) });
      });
      await delay(NAMING_MS.read, undefined, clock);
    }
    if (this.#hasKey()) await this.run(order);
  }

  /** Hands over, and ends the leadership. A second call only waits for that end. `traceparent` identifies the operator's call. */
  async run(order: HandoverOrder, traceparent?: string): Promise<void> {
    const { loop, fence, store, watchtower, options, clock, telemetry } = this.#deps;
    if (this.hasStarted) {
      await loop.ended;
      return;
    }
    this.#stage = "preparing";
    const record = new HandoverRecord({ clock, telemetry, order, parent: traceparent, epoch: loop.epoch, master: options.name });

    await this.#waitForSuccessor();
    record.reached("successor");

    try {
      await this.#drain();
      this.#stage = "released";
      record.reached("drained");
    } catch {
      this.#stage = "releasedUndrained";
      telemetry.log.warn("handing over leadership before all calls were answered: etcd is slow");
    }
    // Announce the release now, instead of in the next regular heartbeat.
    watchtower.beat();

    if (this.#stage === "released") await this.#waitForPromotion();
    if (this.#hasKey()) await removeKey(store, fence, clock, telemetry);
    record.reached("key_removed");

    loop.end({ kind: "handedOver" });
    record.close();
  }

  /**
   * Call it after a handover, before enqueueing again or exiting. Both would give etcd, the other masters and the agents more work
   * during the takeover. It waits only while the same successor is first in line and has a standby.
   */
  async yieldToSuccessor(): Promise<void> {
    if (this.#stage !== "released" || this.#hasKey()) return;
    const { watchtower } = this.#deps;
    const firstKey = (): string | undefined => watchtower.candidates[0]?.key;
    const successorKey = firstKey();
    await this.#waitUntil(() => firstKey() !== successorKey, YIELD_MS, POLL_MS.yield);
  }

  /** Waits for a candidate that could lead immediately, and for its agents if they are still connecting. This master still serves meanwhile. */
  #waitForSuccessor(): Promise<void> {
    const { report, options, recentHead } = this.#deps;
    const revision = recentHead();
    const isReady = (): boolean => report.mayHaveSuccessor(revision) && !report.areSuccessorsConnecting(revision);
    return this.#waitUntil(isReady, options.stopGraceMs, POLL_MS.successor);
  }

  /** Lets all admitted calls become durable and get their responses. Rejects after the grace period, or if the store stops responding. */
  async #drain(): Promise<void> {
    const { loop, clock, options } = this.#deps;
    const startedAt = clock.now();
    const stalled = new AbortController();
    using grace = withDeadline(undefined, options.stopGraceMs, clock);
    using either = anySignal([grace.signal, stalled.signal]);
    const checkStore = (now: number): void => {
      // A stall that began earlier counts only from the start of the drain.
      const stalledMs = Math.min(loop.committer.stuckMs(now), now - startedAt);
      if (stalledMs >= options.stallAfterMs * 2) stalled.abort();
    };
    const stopChecking = startWatchdog(clock, POLL_MS.drain, checkStore, () => stalled.abort());
    try {
      await loop.drain(either.signal);
    } finally {
      stopChecking();
    }
  }

  /** The next in line deletes this master's key as it promotes itself. A second delete from here would only delay that transaction. */
  #waitForPromotion(): Promise<void> {
    return this.#waitUntil(() => !this.#hasKey(), PROMOTION_MS, POLL_MS.promotion);
  }

  /** Polls until the condition holds or the time is up. It also ends as soon as the queue has no standby. */
  async #waitUntil(isDone: () => boolean, timeoutMs: number, pollMs: number): Promise<void> {
    const { clock } = this.#deps;
    const deadline = clock.now() + timeoutMs;
    while (!isDone() && this.#hasStandby() && clock.now() < deadline) {
      await delay(pollMs, undefined, clock);
    }
  }

  #hasStandby(): boolean {
    return this.#deps.watchtower.candidates.length > 1;
  }

  #hasKey(): boolean {
    const { watchtower, fence } = this.#deps;
    return watchtower.candidates.some((one) => one.createRevision === fence.createRevision);
  }
}
