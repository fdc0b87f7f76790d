/**
 * Makes a host the last choice of a task if it is cut off from the cluster network (29.4), or if its containers fail (8.21).
 *
 * Offers arrive one at a time, so a task cannot compare them. It passes over such a host for a while instead: if another host
 * suited it, it would have started there by then.
 */
import { CUT_OFF_VALUE, NO_NETWORK_ATTRIBUTE } from "../../../core/model/network/cluster-network.ts";
import type { AgentTraits, Offer, Placement } from "../../../sdk/index.ts";
import type { Demand } from "../waiting/demand.ts";
import { FAILING_RUNTIME_ATTRIBUTE } from "../../../core/model/containers/runtime-failures.ts";

const LAST_CHOICE_MS = 10_000;
/** A declined offer returns after 5 s. A longer gap, as in a failover, shows nothing about the time in between. */
const MAX_STEP_MS = 6_000;
/** Cron compares a run with offers only in turns, so shorter gaps do not begin a new count. */
const MAX_GAP_MS = 60_000;
const OTHERS_FIRST = "it is cut off from the cluster network, so other hosts are tried first; see `mesarch network list`";
export const CONTAINERS_FAIL = "containers fail there, so other hosts are tried first; see `mesarch status`";

/** Measures how long a condition has held, from repeated observations of it. */
export class ObservedDuration {
  ms: number = 0;
  #lastAt: number = -Infinity;

  observe(at: number): void {
    const gapMs = at - this.#lastAt;
    if (gapMs <= 0) return;
    this.ms = gapMs > MAX_GAP_MS ? 0 : this.ms + Math.min(gapMs, MAX_STEP_MS);
    this.#lastAt = at;
  }

  reset(): void {
    this.ms = 0;
    this.#lastAt = -Infinity;
  }
}

export function isCutOff({ attributes }: AgentTraits): boolean {
  return attributes.some(({ name, text }) => name === NO_NETWORK_ATTRIBUTE && text?.value === CUT_OFF_VALUE);
}

export function hasFailingRuntime({ attributes }: AgentTraits): boolean {
  return attributes.some(({ name }) => name === FAILING_RUNTIME_ATTRIBUTE);
}

/** `isDue` is called for each offer that `placement` rejects only because its host is a last choice, and decides on it. */
export function withLastChoice(placement: Placement, isDue: (offer: Offer) => boolean): Placement {
  return (offer, planned, spend) => {
    const result = placement(offer, planned, spend);
    if (result === true || !isLastChoice(offer)) return result;
    const ifRepaired = placement(asRepaired(offer), planned, spend);
    return ifRepaired === true ? isDue(offer) || (isCutOff(offer) ? OTHERS_FIRST : CONTAINERS_FAIL) : ifRepaired;
  };
}

/** Returns an `isDue` for `withLastChoice`. A task that is given up after a short `timeoutMs` has no time for a preference. */
export function afterWaiting(now: () => number, timeoutMs: number = Infinity): () => boolean {
  const waitMs = timeoutMs < 2 * LAST_CHOICE_MS ? 0 : LAST_CHOICE_MS;
  const passedOver = new ObservedDuration();
  return () => {
    passedOver.observe(now());
    return passedOver.ms >= waitMs;
  };
}

/** A trial asks whether a task starts at all, so a last choice counts like any other host. */
export function tryingLastChoice(demand: Demand): Demand {
  return { ...demand, rules: (offer) => demand.rules?.(isLastChoice(offer) ? asRepaired(offer) : offer) };
}

function isLastChoice(offer: Offer): boolean {
  return isCutOff(offer) || hasFailingRuntime(offer);
}

function asRepaired(offer: Offer): Offer {
  const marks = isCutOff(offer) ? [NO_NETWORK_ATTRIBUTE, FAILING_RUNTIME_ATTRIBUTE] : [FAILING_RUNTIME_ATTRIBUTE];
  return { ...offer, attributes: offer.attributes.filter(({ name = "" }) => !marks.includes(name)) };
}
