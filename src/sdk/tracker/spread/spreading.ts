/** The state that all spread tasks of a tracker share: the known agents, and the number of tasks in each zone and on each host. */
import type { AgentTraits, Spend, Spread } from "../types.ts";
import { KnownAgents, type Timestamp, zoneOf } from "./known-agents.ts";
import { Loads, type Site } from "./slots.ts";

/** How long a task waits for a known agent that is not offered. */
export const WAIT_MS = 1_000;
/** An agent that was passed over and does not return within this time was probably used by another framework. */
export const RETURN_MS = 5_000;
/** The pause before offers are revived for another round. It grows with the cluster and with the wait, to limit the rate of offers. */
const PAUSE_MS = { min: 50, perAgent: 0.25, max: 250 } as const;
/** Estimated microseconds to count one task. */
const COUNT_COST = 0.2;

export interface Census {
  readonly zones: Loads;
  readonly hosts: Loads;
  readonly countedAt: number;
  readonly hasUnknownZones: boolean;
  /** The choice that placed the latest task. The plans of other choices are out of date. */
  changedBy?: object;
}

export function siteOf(spread: Spread, agent: AgentTraits): Site {
  return { zone: (spread.zoneOf ?? zoneOf)(agent), host: agent.hostname ?? "" };
}

export class Spreading {
  readonly agents: KnownAgents = new KnownAgents();
  readonly #censuses: WeakMap<Spread, Census> = new WeakMap();
  #lastActive: Timestamp | undefined;
  #nextRound: { readonly after: Timestamp; readonly pauseMs: number } | undefined;

  /** A tracker remembers no agent until it has had a spread task. */
  get isInUse(): boolean {
    return this.#lastActive !== undefined;
  }

  /** Offers are judged by the time of the last `take`, so that time must advance while a wait can end. */
  get wakeAt(): number | undefined {
    const { now } = this.agents;
    const since = this.#lastActive?.at ?? -Infinity;
    if (now >= since + RETURN_MS) return undefined;
    let next = since;
    while (next <= now) next += WAIT_MS;
    return Math.min(next, this.#nextRoundAt);
  }

  noteTask(spread: Spread): void {
    this.#lastActive = this.agents.present;
    this.#censuses.delete(spread);
  }

  /** Schedules the next round. After a long wait without a launch, offers return only when their filters end. */
  notePass(waitedMs: number): void {
    this.#lastActive = this.agents.present;
    if (waitedMs > 2 * WAIT_MS) return;
    const pauseMs = Math.max(PAUSE_MS.min, PAUSE_MS.perAgent * this.agents.byId.size, waitedMs / 2);
    this.#nextRound = { after: this.agents.present, pauseMs: Math.min(Math.ceil(pauseMs), this.#nextRound?.pauseMs ?? PAUSE_MS.max) };
  }

  /** Returns whether offers should be revived for the next round. */
  advance(now: number): boolean {
    this.agents.advance(now);
    if (now < this.#nextRoundAt) return false;
    this.#nextRound = undefined;
    return true;
  }

  get #nextRoundAt(): number {
    return this.#nextRound === undefined ? Infinity : this.#nextRound.after.at + this.#nextRound.pauseMs;
  }

  /** Includes all launches, but may also include tasks that have ended. */
  census(spread: Spread, spend: Spend): Census {
    return this.#censuses.get(spread) ?? this.#count(spread, spend);
  }

  /** Counts again, at most once in a round of offers. */
  recentCensus(spread: Spread, spend: Spend): Census {
    const census = this.census(spread, spend);
    return census.hasUnknownZones || this.agents.now - census.countedAt >= PAUSE_MS.min ? this.#count(spread, spend) : census;
  }

  #count(spread: Spread, spend: Spend): Census {
    const census = { zones: new Loads(), hosts: new Loads(), countedAt: this.agents.now, hasUnknownZones: false };
    for (const { hostname, zone: given, agentId = "", isLeaving } of spread.placed()) {
      spend(COUNT_COST);
      if (hostname === "") continue;
      census.hosts.add(hostname, isLeaving);
      const agent = this.agents.byId.get(agentId);
      const zone = given ?? (agent && siteOf(spread, agent.traits).zone);
      if (zone === undefined) census.hasUnknownZones = true;
      else census.zones.add(zone, isLeaving);
    }
    this.#censuses.set(spread, census);
    return census;
  }
}
