/**
 * Applies the decisions of decision.ts to one service. The load and the room in the cluster are inputs, which ../../autoscaler.ts reads:
 * `reviewLoad` returns a plan if there is something to store, `tryGrowth` finds out how much of it fits, and `carryOut` stores it.
 */
import { sameContent } from "../../../../../util/base/same-content.ts";
import type { Steps } from "../../../../common/steps.ts";
import { describe } from "../../../../common/waiting/describe.ts";
import type { Shortfall, Trial } from "../../../../common/waiting/trial.ts";
import type { Autoscale } from "../../../definitions/autoscale.ts";
import type { ServiceLoad } from "../../usage/load.ts";
import { tryFurther, tryUpdate } from "../../../machine/views/demands.ts";
import { failureOf } from "../../../machine/rules/rollout-view.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../../../machine/state.ts";
import { recordEvent, storeHistory } from "../../../machine/history/history.ts";
import { Autoscaled, type AutoscaleState, type Hold } from "./autoscale-state.ts";
import { describeLoad } from "./autoscale-views.ts";
import { averageOf, decide } from "./decision.ts";
import { measure } from "./measurement.ts";
import { resize } from "./resize.ts";

export interface Plan {
  readonly id: string;
  /** The plan is void if a user has changed the service since. */
  readonly version: string;
  readonly from: number;
  readonly to: number;
  /** Why `to` is less than the load needs. */
  readonly hold?: Hold | undefined;
}

/** The time between two attempts to add instances. It bounds the writes, and the reads of the cluster's state. */
const GROWTH_INTERVAL_MS = 15_000;
/** After a longer time without a review, the load in between counts as unknown. */
const MAX_REVIEW_GAP_MS = 60_000;

const AT_MAXIMUM: Hold = { message: "it has reached autoscale.max", remedy: "Raise autoscale.max, or give each instance more resources." };
const STILL_WAITING: Hold = { message: "an instance is still waiting for an agent", remedy: "Add an agent, or raise the quota of its role." };
const KEPT_FOR_UPDATES = "Room for one instance is kept free for updates, unless upgradeStrategy has maxUnavailable: 1. ";

/** Stores nothing. It takes time in proportion to the service's instances. */
export function reviewLoad(state: State, id: string, load: ServiceLoad): Plan | undefined {
  const service = state.services.get(id);
  if (service === undefined) return undefined;
  const { app, version } = currentVersion(service);
  const { autoscale, instances: count } = app;
  const { byService } = state.of(Autoscaled);
  if (autoscale === undefined || count === 0 || isRemoving(service)) return void byService.delete(service);
  const plan = { id, version, from: count, to: count };
  const own = stateFor(byService.get(service), autoscale, count, state.now);
  byService.set(service, own);
  // A takeover came between the two writes of a resize.
  if (count !== service.record.indexes.length) return plan;

  const measurement = measure(state, service, autoscale, load);
  // The instances of a rollout are about to change, so their load does not show what their successors need.
  const isSettled = !isDeploying(service) || failureOf(service) !== undefined;
  const decision = decide(autoscale, count, { ...measurement, isComplete: measurement.isComplete && isSettled }, own.needs, state.now);
  const { cpuPercents, requestsPerSecond, gap } = measurement;
  own.reviewedAt = state.now;
  own.needs = decision.needs;
  own.gap = gap && isSettled ? { ...gap, since: own.gap?.since ?? state.now } : undefined;
  own.view = {
    cpuPercent: averageOf(cpuPercents),
    requestsPerSecond: requestsPerSecond && requestsPerSecond / Math.max(1, Math.min(count, service.readyCount)),
    needed: cpuPercents.length > 0 || requestsPerSecond !== undefined ? decision.needed : undefined,
    scalesDownAt: decision.scalesDownAt,
  };
  if (service.readyCount >= count) own.grownFrom = undefined;

  if (decision.needed <= count || service.record.proven.length === 0) {
    own.hold = undefined;
    return decision.count < count ? { ...plan, to: decision.count } : undefined;
  }
  if (count === autoscale.max) return own.hold === AT_MAXIMUM ? undefined : { ...plan, hold: AT_MAXIMUM };
  if (state.now < own.growsAt || state.subscribedAt === undefined) return undefined;
  own.growsAt = state.now + GROWTH_INTERVAL_MS;
  return { ...plan, to: decision.count };
}

/** The state is reset after a user has changed the count or the field. */
function stateFor(known: AutoscaleState | undefined, autoscale: Autoscale, count: number, now: number): AutoscaleState {
  if (known?.count === count && sameContent(known.autoscale, autoscale) && now - known.reviewedAt <= MAX_REVIEW_GAP_MS) return known;
  const unset = { gap: undefined, hold: undefined, recordedHold: undefined, grownFrom: undefined };
  return { autoscale, count, reviewedAt: now, needs: [], view: {}, growsAt: now, ...unset };
}

/**
 * Limits a plan to the instances that fit the agents and the quota, after those that are waiting already. Without a result of the trial, the
 * service grows only while none is waiting.
 *
 * It leaves room for the extra instance of an update. For example, if the quota allows five instances, the service grows to four.
 */
export function* tryGrowth(state: State, trial: Trial | undefined, plan: Plan): Steps<Plan> {
  const service = serviceOf(state, plan);
  if (service === undefined) return plan;
  // Until a new version has had a ready instance, the one before it takes the load.
  const runVersion = service.record.proven[0]!;
  const wanted = [...service.instances.values()].filter((instance) => instance !== service.move?.to);
  const waiting = wanted.filter(({ phase, record }) => phase === "waiting" && record.runVersion === runVersion).length;
  const outcome = trial === undefined ? "unknown" : yield* tryFurther(state, trial, service, runVersion, waiting + plan.to - plan.from, plan.to);
  if (outcome === "unknown" || (outcome !== "fits" && outcome.isPartial)) {
    return waiting === 0 ? plan : { ...plan, to: plan.from, hold: STILL_WAITING };
  }
  const to = outcome === "fits" ? plan.to : plan.from + Math.max(0, outcome.placed - waiting);
  const update = to > plan.from ? yield* tryUpdate(state, trial!, service, runVersion, to) : "fits";
  if (typeof update !== "string" && !update.isPartial) return { ...plan, to: to - 1, hold: holdFor(update, KEPT_FOR_UPDATES) };
  return outcome === "fits" ? plan : { ...plan, to, hold: holdFor(outcome) };
}

/** The note is part of the remedy, so that a hold is not recorded again while an update uses the room. */
function holdFor(outcome: Shortfall, note: string = ""): Hold {
  // Every reader of the service sees this text, so it has no figures of a role.
  const { causes } = describe(outcome, () => false);
  const { message, remedy } = causes.find(({ code }) => code === "quota_limit") ?? causes[0]!;
  return { message: `no further instance fits: ${message}`, remedy: `${note}${remedy}` };
}

export function carryOut(state: State, plan: Plan): void {
  const service = serviceOf(state, plan);
  const own = service && state.of(Autoscaled).byService.get(service);
  if (service === undefined || own === undefined) return;
  const { from, to, hold } = plan;
  const load = describeLoad(own.autoscale, currentVersion(service).app.cpus, own.view);
  own.hold = hold;
  if (to !== from || to !== service.record.indexes.length) resize(state, service, to);
  if (to !== from) {
    recordEvent(state, service, { kind: "scale", message: `scaled ${to > from ? "up" : "down"} from ${from} to ${to}: ${load}` });
    own.count = to;
    own.recordedHold = undefined;
    own.grownFrom = to > from ? (own.grownFrom ?? from) : undefined;
    if (to > from) own.needs = [];
  }
  if (hold !== undefined && hold.message !== own.recordedHold) {
    recordEvent(state, service, { kind: "scale", message: `held at ${to} of ${own.view.needed} needed instances: ${load}; ${hold.message}` });
    own.recordedHold = hold.message;
  }
  // Other events are stored with a delay, but a takeover must not separate a decision from its reason.
  storeHistory(state, service);
}

function serviceOf(state: State, { id, version, from }: Plan): Service | undefined {
  const service = state.services.get(id);
  const isUnchanged = service?.record.version === version && currentVersion(service).app.instances === from && !isRemoving(service);
  return isUnchanged ? service : undefined;
}
