/** The services framework's decisions: inputs and the time in; writes, calls and events out. It does no I/O and reads no clock. */
import type { PipelineChange, SchedulerEvent, TrackerCall } from "../../../sdk/index.ts";
import type { ClockOffset } from "../../common/clock-stamps.ts";
import type { Call } from "../../common/machine-runner.ts";
import { drainTracker } from "../../common/tracking.ts";
import type { ServicesEvent } from "../views.ts";
import { prepareCopies } from "./volumes/copies/copy-offers.ts";
import { holdDrains } from "./volumes/copies/drains.ts";
import { followInventory, repeatQuestion } from "./volumes/inventory/inventory.ts";
import { requestSeal } from "./volumes/copies/kept-sets.ts";
import { noteRenewal } from "./volumes/copies/leases.ts";
import { followListings } from "./volumes/copies/listings.ts";
import { followSetHosts } from "./volumes/review-sets.ts";
import { wakeSet } from "./volumes/copies/sets.ts";
import { releaseSpareHeadroom } from "./volumes/copies/spare-headroom.ts";
import { fillOfferedHost } from "./every-host/launches.ts";
import { receiveAgents, selectHosts } from "./every-host/selection.ts";
import type { Feature, Loader } from "./feature.ts";
import { reviewInstance } from "./instances/instances.ts";
import { expireOneOff } from "./tasks/one-offs.ts";
import { killWhenDrained, noteUnknownEnd } from "./instances/orphans.ts";
import { replaceBatch } from "./instances/replacements.ts";
import { declineIfSilent, followHosts, reviewHosts } from "./tasks/silent-hosts.ts";
import { applyTaskChange } from "./converge/task-changes.ts";
import { finishLoading, loadEntry, loadersOf } from "./load.ts";
import {
  answerInverseOffers,
  awaitRenewals,
  forgetAgent,
  markDisplaced,
  receiveInverseOffer,
  rescindInverseOffer,
  reviewAgent,
} from "./converge/draining.ts";
import { rebalance, reviewDestination, scheduleSearch } from "./placement/rebalance.ts";
import { keepRoomForRecoveries, noteLacks } from "./room/lacks.ts";
import { reviewNeed } from "./room/needs.ts";
import { converge } from "./converge/converge.ts";
import { beginHold, reviewHold, reviewHoldsOn, sweepHolds, withoutHeldEnds } from "./instances/address-holds.ts";
import { isSettling, settleRestore } from "./tasks/restores.ts";
import type { Settings } from "./settings.ts";
import { State } from "./state.ts";
import { reviewHealth, scheduleReview } from "./views/health-review.ts";
import { Queries } from "./views/queries.ts";
import { beginRetentions, expireRemoval } from "./volumes/set-aside.ts";
import { isProbeAnswer, probeAgent, probeWhileWaiting, receiveProbeAnswer } from "./volumes/volume-agents.ts";
import { prepareVolumes } from "./volumes/volume-waits.ts";
import { endRelease, releaseOffered } from "./volumes/volumes.ts";
import { openNeedsAtHomes } from "./room/home-room.ts";
import { followRoom } from "./tasks/full-homes.ts";

/** Store the writes in order. Only then make the calls, publish the events, and answer the commands. */
export interface Output {
  readonly writes: readonly PipelineChange[];
  readonly calls: readonly Call[];
  readonly events: readonly ServicesEvent[];
  /** The tasks that were found running without a service. They are left alone. */
  readonly abandoned: readonly string[];
  /** The tasks to look up at the masters. Pass each result to `describeOrphan`. */
  readonly lookups: readonly string[];
  /** When to call `take` again if there is no input before. */
  readonly wakeAt: number | undefined;
}

/** One `take` handles services until it has looked at about this many instances. The rest is due immediately. */
const INSTANCES_PER_TAKE = 100;
/** If a `take` is later than this, the process was paused or starved. */
const MAX_LATENESS_MS = 1_000;

/** Each returns whether it has answered the offer. The tracker gets the other offers. */
const OFFER_HANDLERS = [declineIfSilent, releaseOffered, prepareVolumes, prepareCopies, releaseSpareHeadroom] as const;

type DeadlineHandler = (state: State, id: string) => void;

const deadlineHandlers: Readonly<Record<string, DeadlineHandler>> = {
  instance: (state, taskId) => reviewInstance(state, state.instances.byTaskId.get(taskId)!),
  service: (state, id) => void state.dirty.add(state.services.get(id)!),
  vacate: reviewAgent,
  stay: forgetAgent,
  orphan: killWhenDrained,
  orphanLookup: (state, taskId) => void state.orphans.lookups.push(taskId),
  release: endRelease,
  removal: expireRemoval,
  probe: probeWhileWaiting,
  replacements: replaceBatch,
  selection: selectHosts,
  rebalance,
  room: reviewNeed,
  oneOff: expireOneOff,
  seal: requestSeal,
  inventory: repeatQuestion,
  hold: reviewHold,
  holdSweep: sweepHolds,
};

/** All times are milliseconds since 1970, from a clock that never goes back. */
export class ServicesMachine {
  readonly queries: Queries;
  readonly #state: State;
  readonly #loaders: ReadonlyMap<string, Loader>;
  readonly #deadlineHandlers: typeof deadlineHandlers;
  #trackerWakeAt: number | undefined;

  constructor(settings: Settings, features: readonly Feature[], now: number) {
    this.#state = new State(settings, features, now);
    this.#loaders = loadersOf(features);
    this.#deadlineHandlers = Object.assign({}, deadlineHandlers, ...features.map(({ deadlines }) => deadlines));
    this.queries = new Queries(this.#state);
  }

  /** The prefixes of the stored entries. */
  get loadOrder(): string[] {
    return [...this.#loaders.keys()];
  }

  /** Pass all stored entries in `loadOrder`, and then call `finishLoading`, before any other input. */
  load(key: string, value: Uint8Array): void {
    loadEntry(this.#state, this.#loaders.get(key.slice(0, key.indexOf("/") + 1))!, key, value);
  }

  finishLoading(): void {
    finishLoading(this.#state);
  }

  /** Whether the state of every loaded instance is known, and the agents have had time to report after a restore. */
  get isReconciled(): boolean {
    const state = this.#state;
    return state.instances.unconfirmed.size + state.orphans.unconfirmed.size === 0 && !isSettling(state);
  }

  /** Set it before the first `load`, and after each subscription. */
  set clockOffset(offset: ClockOffset) {
    this.#state.clockOffset = offset;
  }

  set isStoreFull(isFull: boolean) {
    this.#state.isStoreFull = isFull;
  }

  /** Runs one of the functions of commands.ts or secrets.ts. */
  command<T>(now: number, run: (state: State) => T): T {
    this.#state.now = now;
    return run(this.#state);
  }

  handle(event: SchedulerEvent, now: number): void {
    const state = this.#state;
    state.now = now;
    followHosts(state, event);
    if (event.type === "subscribed") state.placement.localRegion = event.region;
    if (event.type === "subscribed") state.subscribedAt = now;
    if (event.type === "disconnected") state.subscribedAt = undefined;
    if (event.type === "subscribed") awaitRenewals(state);
    if (event.type === "offers") for (const offer of event.offers) fillOfferedHost(state, offer);
    if (event.type === "offers") for (const offer of event.offers) beginRetentions(state, offer);
    if (event.type === "offers") for (const offer of event.offers) noteLacks(state, offer);
    followRoom(state, event);
    if (event.type === "agents") receiveAgents(state, event);
    if (event.type === "agents") for (const { agentId } of event.agents) reviewDestination(state, agentId);
    if (event.type === "agents") for (const { agentId } of event.agents) reviewHoldsOn(state, agentId);
    if (event.type === "update") noteRenewal(state, event.status);
    if (event.type === "update") noteUnknownEnd(state, event.status);
    if (event.type === "update") beginHold(state, event.status);
    for (const feature of state.features) feature.handle?.(state, event);
    followSetHosts(state, event);
    followInventory(state, event);
    followListings(state, event);
    if (event.type === "inverseOffers") for (const offer of event.offers) receiveInverseOffer(state, offer);
    else if (event.type === "inverseOfferRescinded") rescindInverseOffer(state, event.offerId);
    else if (event.type === "offers")
      state.tracker.handle({
        type: "offers",
        offers: event.offers.filter((offer) => !OFFER_HANDLERS.some((handle) => handle(state, offer))),
      });
    else if (event.type === "failure") probeAgent(state, event.agentId ?? "");
    else if (event.type === "update" && isProbeAnswer(event.status)) receiveProbeAnswer(state, event.status);
    else state.tracker.handle(event);
    // Commands and queries must see the effect of an update, even before the next `take`.
    if (event.type === "update" || event.type === "offers") this.#drainTracker();
  }

  callFailed(call: TrackerCall, error: unknown): void {
    this.#state.tracker.callFailed(call, error);
  }

  /** Does the work that is due, and returns the output since the last `take`. */
  take(now: number): Output {
    const state = this.#state;
    state.now = now;
    reviewHosts(state);
    this.#drainTracker();
    let budget = INSTANCES_PER_TAKE;
    for (let key; budget-- > 0 && (key = state.deadlines.takeDue(now)) !== undefined;) {
      const colon = key.indexOf(":");
      this.#deadlineHandlers[key.slice(0, colon)]!(state, key.slice(colon + 1));
    }
    budget = INSTANCES_PER_TAKE;
    for (const service of state.dirty) {
      if (budget <= 0) break;
      state.dirty.delete(service);
      scheduleReview(state, service);
      markDisplaced(state, service);
      converge(state, service);
      keepRoomForRecoveries(state, service);
      openNeedsAtHomes(state, service);
      scheduleSearch(state, service);
      budget -= 1 + service.instances.size;
    }
    answerInverseOffers(state);
    this.#drainTracker();
    reviewHealth(state, this.queries);
    const settledAt = settleRestore(state);
    if (this.isReconciled && state.servingSince === undefined) {
      state.servingSince = now;
      for (const writer of state.copies.writers.values()) wakeSet(state, writer);
      for (const id of state.orphans.byService.keys()) if (state.services.has(id)) state.dirty.add(state.services.get(id)!);
    }
    const hasWork = state.dirty.size > 0 || state.instances.changedHosts.size > 0;
    const dueTimes = [state.deadlines.next(), state.reviews.next(), state.instances.silentHosts.expiresAt, this.#trackerWakeAt, settledAt];
    dueTimes.push(...state.features.map((feature) => feature.finishStep?.(state)));
    const wakeAt = hasWork ? now : Math.min(...dueTimes.filter((time) => time !== undefined));
    const isServing = state.servingSince !== undefined && state.subscribedAt !== undefined;
    state.contact.run(now, isServing ? Math.max(now, wakeAt) + MAX_LATENESS_MS : now);
    const output = {
      writes: state.writes,
      calls: holdDrains(state, withoutHeldEnds(state, state.calls)),
      events: state.events,
      abandoned: state.abandoned,
      lookups: state.orphans.lookups.splice(0),
      wakeAt: wakeAt === Infinity ? undefined : wakeAt,
    };
    [state.writes, state.calls, state.events, state.abandoned] = [[], [], [], []];
    return output;
  }

  #drainTracker(): void {
    const state = this.#state;
    this.#trackerWakeAt = drainTracker(state.tracker, state.now, state.calls, (change) => applyTaskChange(state, change));
  }
}
