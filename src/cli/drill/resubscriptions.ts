/**
 * Follows the frameworks that were subscribed before a fault. Their state at the end of the round counts, so one that subscribes again and
 * then crashes is absent.
 *
 *   the framework                                                      outcome
 *   is connected                                                       subscribed
 *   was removed by its failover timeout, with unfinished work          absent
 *   was removed otherwise, as by a teardown                            removed
 *   left a working leader after its last task had ended, or detached   finished
 *   is disconnected otherwise                                          absent
 */
import type { FrameworkReport } from "../../core/model/drill-report.ts";
import { DETACHED_LABEL } from "../../core/model/labels.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { delay } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";
import type { FrameworkView } from "../../wire/gen/mesarch/v1/operator.ts";
import { fateOf } from "./task-fates.ts";

type Operator = Pick<OperatorClient, "frameworks" | "tasks">;

interface Followed {
  view: FrameworkView;
  outcome: FrameworkReport["outcome"];
  afterMs: number | null;
  hadTasks: boolean;
  /** The drill has already waited a minute for it. */
  isOverdue: boolean;
}

/** A client of the HTTP API may need three heartbeats of 15 s to notice that its leader has gone. */
const RESUBSCRIBE_MS = 60_000;
const MIN_POLL_MS = 20;
const MAX_POLL_MS = 1_000;
/** The pause between two polls is this share of the time so far, which is also the precision of a measurement. */
const POLL_SHARE = 0.05;
const MAX_NAME_LENGTH = 128;

export class Resubscriptions {
  readonly #operator: Operator;
  readonly #clock: Clock;
  readonly #startedAt: number;
  readonly #followed: readonly Followed[];

  /** Create it just before the fault. */
  constructor(operator: Operator, frameworks: readonly FrameworkView[], clock: Clock = systemClock) {
    this.#operator = operator;
    this.#clock = clock;
    this.#startedAt = clock.now();
    this.#followed = frameworks
      .filter(({ connected }) => connected)
      .map((view) => ({ view, outcome: "subscribed", afterMs: null, hadTasks: view.tasks > 0, isOverdue: false }));
  }

  /** Polls during the fault, until the signal fires. */
  async follow(signal: AbortSignal): Promise<void> {
    while (this.#followed.length > 0) {
      await this.#pause(signal);
      // The request fails while no master leads.
      await this.#poll(signal).catch(() => {});
    }
  }

  /** Call it after `follow` has ended. Waits up to a minute for the absent frameworks, and first passes their number to `onWait`. */
  async outcomes(signal: AbortSignal, onWait: (count: number) => void): Promise<FrameworkReport[]> {
    const deadline = this.#clock.now() + RESUBSCRIBE_MS;
    const awaited = (): Followed[] => this.#followed.filter(({ view, outcome, isOverdue }) => outcome === "absent" && !isOverdue && !isRemoved(view));
    await this.#poll(signal);
    if (awaited().length > 0) onWait(awaited().length);
    while (awaited().length > 0 && this.#clock.now() < deadline) {
      await this.#pause(signal);
      await this.#poll(signal).catch(() => {});
    }
    for (const framework of awaited()) framework.isOverdue = true;
    return this.#followed.map(reportOf);
  }

  #pause(signal: AbortSignal): Promise<void> {
    const ms = POLL_SHARE * (this.#clock.now() - this.#startedAt);
    return delay(Math.min(MAX_POLL_MS, Math.max(MIN_POLL_MS, ms)), signal, this.#clock);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const views = new Map((await this.#operator.frameworks({ signal })).map((view) => [view.id, view]));
    for (const framework of this.#followed) {
      const view = views.get(framework.view.id);
      framework.outcome = await this.#outcomeOf(framework, view, signal);
      if (view === undefined) continue;
      if (isNewSubscription(framework.view, view)) framework.afterMs = Math.round(this.#clock.now() - this.#startedAt);
      framework.hadTasks ||= view.tasks > 0;
      framework.view = view;
    }
  }

  async #outcomeOf(before: Followed, view: FrameworkView | undefined, signal: AbortSignal): Promise<FrameworkReport["outcome"]> {
    // The masters keep only the latest removed frameworks.
    if (view === undefined) return before.outcome === "subscribed" ? "removed" : before.outcome;
    if (view.connected) return "subscribed";
    if (isRemoved(view)) return view.record?.isAbandoned === true ? "absent" : "removed";
    if (view.record?.info?.labels?.labels.some(({ key }) => key === DETACHED_LABEL)) return "finished";
    if (!hasLeft(view) || !before.hadTasks) return "absent";
    // The tasks of a crashed framework may also end later, so they are checked only once.
    if (hasLeft(before.view)) return before.outcome;
    const { tasks } = await this.#operator.tasks({ frameworkId: view.id }, { signal });
    return tasks.every((task) => fateOf(task) === "ended") ? "finished" : "absent";
  }
}

function reportOf({ view: { id, record }, outcome, afterMs }: Followed): FrameworkReport {
  return { id, name: (record?.info?.name ?? "").slice(0, MAX_NAME_LENGTH), outcome, after_ms: outcome === "subscribed" ? afterMs : null };
}

function isRemoved({ record }: FrameworkView): boolean {
  return record?.standing?.$case === "removedAt";
}

/** Whether its stream ended while the leader was working. */
function hasLeft({ record }: FrameworkView): boolean {
  return record?.standing?.$case === "disconnectedAt" && !record.lostByMaster;
}

function isNewSubscription(before: FrameworkView, now: FrameworkView): boolean {
  return now.connected && (!before.connected || compareEpochs(epochOf(now), epochOf(before)) > 0);
}

/** The epoch of the leader to which it has last subscribed. */
function epochOf({ record }: FrameworkView): Epoch {
  return record?.standing?.$case === "subscribed" ? record.standing.value : NO_EPOCH;
}
