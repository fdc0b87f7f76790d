/**
 * Chooses among offers for one kind of waiting task, by delay scheduling: an offer that fits is passed over while a better agent is
 * expected. It is declined, so other frameworks can use it. Otherwise it returns in the next round, which a REVIVE begins.
 *
 * Example: five tasks, and the hosts x, y and z. In the first round each host gets one task, because nothing is better than an unused
 * host. When x returns, the round is complete, and the other two tasks get slots on hosts with one task. x takes one. If y and z turn
 * out to be full, or are not offered for a second, the next plan leaves them out, and x takes the last task too.
 */
import type { Offer } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { OfferPlan } from "../offer-plan.ts";
import type { Spend, Spread } from "../types.ts";
import { type KnownAgent, type LastOffer, SHORT_FILTER_MS, type Timestamp } from "./known-agents.ts";
import { type Occupancy, planSlots, type Site, Slots, withOthers } from "./slots.ts";
import { type Census, RETURN_MS, siteOf, type Spreading, WAIT_MS } from "./spreading.ts";

/** These keep one plan short. Further tasks get the next plan. */
const MAX_SLOTS = 2_000;
const MAX_UNUSED_HOSTS = 5_000;
const PLAN_LIFETIME_MS = 250;
/** Tasks that fit nowhere for this long stop recording agents, which would take memory for each kind of task and each agent. */
const MEMORY_MS = 60_000;
/** Tasks that avoid each other start only a few in each round of offers, so hundreds of them would otherwise wait for minutes. */
const AVOIDANCE_MS = 3_000;
/** Estimated microseconds. */
const COSTS = { offer: 0.5, agent: 0.2, slot: 0.5 } as const;

interface Plan {
  readonly slots: Slots;
  readonly at: number;
  /** The number of offers that had been answered. */
  readonly offers: number;
}

export class OfferChoice {
  readonly #spreading: Spreading;
  readonly #spread: Spread;
  readonly #added: Timestamp;
  /** The agents whose last offer did not fit. */
  readonly #unsuitable: Set<string> = new Set();
  #firstFit: Timestamp | undefined;
  #offersBeforeFirstFit: number | undefined;
  #lastFit: Timestamp | undefined;
  #lastLaunch: { readonly offer: Offer; readonly time: Timestamp } | undefined;
  #plan: Plan = { offers: 0, at: -Infinity, slots: new Slots() };

  constructor(spreading: Spreading, spread: Spread) {
    this.#spreading = spreading;
    this.#spread = spread;
    this.#added = spreading.agents.present;
  }

  /** Decides on an offer that fits. If it returns true, the caller must launch one of the `waiting` tasks. */
  accepts(offerPlan: OfferPlan, waiting: number, spend: Spend): boolean {
    const { offer } = offerPlan;
    const { now, offers, present } = this.#spreading.agents;
    const agentId = offer.agentId?.value ?? "";
    const site = siteOf(this.#spread, offer);
    spend(COSTS.offer);
    this.#firstFit ??= present;
    this.#offersBeforeFirstFit ??= offers;
    this.#lastFit = present;
    this.#unsuitable.delete(agentId);
    if (!this.#takeSlot(offerPlan, site, waiting, spend)) {
      this.#spreading.notePass(now - (this.#lastLaunch?.time ?? this.#firstFit).at);
      offerPlan.resumeAfter(SHORT_FILTER_MS / 1_000);
      return false;
    }
    const census = this.#spreading.census(this.#spread, spend);
    census.zones.add(site.zone);
    census.hosts.add(site.host);
    census.changedBy = this;
    this.#lastLaunch = { offer, time: present };
    return true;
  }

  /** Records an offer that does not fit. Returns whether later ones are still of interest. */
  noteUnsuitable({ agentId }: Offer): boolean {
    const isRecent = this.#spreading.agents.now - (this.#lastFit?.at ?? -Infinity) < MEMORY_MS;
    if (isRecent) this.#unsuitable.add(agentId?.value ?? "");
    else this.#unsuitable.clear();
    return isRecent;
  }

  #takeSlot({ offer, pool }: OfferPlan, site: Site, waiting: number, spend: Spend): boolean {
    const { agents } = this.#spreading;
    let census = this.#spreading.census(this.#spread, spend);
    this.#plan.slots.shrinkTo((census.changedBy ?? this) === this ? waiting : 0);
    if (this.#isUnused(census, site)) {
      this.#plan.slots.take(site.zone, 0);
      return true;
    }
    const pass = this.#recentPass(offer, pool.role);
    // Other agents may have become free together with this one, so it gets a second task only in the next round.
    if (pass === undefined && offer === this.#lastLaunch?.offer) return false;
    // A wait must have ended a whole round ago. Otherwise, after a stall, the first agent to return would seem to be the only one.
    const cutoff = Math.min(agents.now, pass?.time.at ?? Infinity) - WAIT_MS;
    if (!agents.hasSeenRoundSince(this.#added) && this.#waitingSince > cutoff) return false;
    const { offers, at, slots } = this.#plan;
    const isNextRound = pass !== undefined && pass.serial > offers;
    if (slots.size === 0 || isNextRound || agents.now - at >= PLAN_LIFETIME_MS) {
      census = this.#spreading.recentCensus(this.#spread, spend);
      const count = Math.min(waiting, MAX_SLOTS);
      const occupancy = this.#occupancy(census);
      const sites = [site, ...this.#expectedSites(occupancy, count, (agent) => this.#isExpected(agent, pool.role, cutoff), spend)];
      spend(COSTS.slot * (count + sites.length));
      this.#plan = { offers: agents.offers, at: agents.now, slots: planSlots(sites, occupancy, count, this.#spread.hostsFirst === true) };
    }
    return this.#plan.slots.take(site.zone, this.#occupancy(census).hosts.of(site.host));
  }

  /** The other tasks are not part of the census, because each of their launches must count immediately. */
  #occupancy(census: Census): Occupancy {
    const { othersOn } = this.#spread;
    const hasWaited = this.#spreading.agents.now - this.#firstFit!.at >= AVOIDANCE_MS;
    return othersOn === undefined || hasWaited ? census : withOthers(census, othersOn);
  }

  #isUnused(census: Census, { zone, host }: Site): boolean {
    const { zones, hosts } = this.#occupancy(census);
    const isOnlyZone = zone === "" && this.#spread.zoneOf === undefined && !this.#spreading.agents.hasZones;
    return hosts.of(host) === 0 && (isOnlyZone || (zones.of(zone) === 0 && !census.hasUnknownZones));
  }

  /** Returns the agent's previous offer, if that was passed over while these tasks were choosing. */
  #recentPass(offer: Offer, role: string | undefined): LastOffer | undefined {
    const { agents } = this.#spreading;
    const previous = agents.previousOffer(offer, role);
    if (previous === undefined || previous.hasLongFilter || previous.serial <= this.#offersBeforeFirstFit!) return undefined;
    return agents.now - previous.time.at < RETURN_MS ? previous : undefined;
  }

  /** The wait begins with the first offer that fits. A task that has found no room for long does not risk the room that it finds. */
  get #waitingSince(): number {
    return Math.max(this.#spreading.agents.subscribed.at, Math.min(this.#firstFit!.at, this.#added.at + WAIT_MS));
  }

  /** Forgets an agent that was waited for in vain, so that a host that is full or gone delays tasks only once. */
  #isExpected(agent: KnownAgent, role: string | undefined, cutoff: number): boolean {
    const { agents } = this.#spreading;
    const dueSince = agents.dueSince(agent, role);
    if (this.#unsuitable.has(agent.id) || dueSince === undefined) return false;
    if (Math.max(this.#waitingSince, dueSince) > cutoff) return true;
    if (agent.lastOffered.at <= cutoff) agents.forget(agent);
    return false;
  }

  /** The search of a zone ends when it has an unused host for each task, so a small plan is cheap in a large cluster. */
  *#expectedSites({ hosts }: Occupancy, count: number, isExpected: (agent: KnownAgent) => boolean, spend: Spend): Generator<Site> {
    const { byZone } = this.#spreading.agents;
    const enough = Math.min(this.#spread.zoneOf === undefined ? count : Infinity, MAX_UNUSED_HOSTS / byZone.size);
    for (const agents of byZone.values().take(MAX_UNUSED_HOSTS)) {
      const unused = new Set<string>();
      for (const agent of agents) {
        spend(COSTS.agent);
        if (!isExpected(agent)) continue;
        const site = siteOf(this.#spread, agent.traits);
        yield site;
        if (hosts.of(site.host) === 0 && unused.add(site.host).size >= enough) break;
      }
    }
  }
}
