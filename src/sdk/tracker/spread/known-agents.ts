/** Remembers the agents that have sent offers, so that a task can wait for a better one while the tracker holds no offer. */
import type { Offer } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { AgentTraits } from "../types.ts";

/** Further agents are used when they are offered, but no task waits for them. */
const MAX_AGENTS = 20_000;
/** The shortest filter that a master applies. */
export const SHORT_FILTER_MS = 1_000;

/** The tracker learns the time only in `take`. Until the next one, both fields are Infinity. */
export interface Timestamp {
  at: number;
  /** The number of offers that had been answered. */
  offers: number;
}

export interface KnownAgent {
  readonly id: string;
  readonly zone: string;
  readonly traits: AgentTraits;
  readonly lastOffered: Timestamp;
  readonly byRole: Map<string | undefined, LastOffer>;
}

export interface LastOffer {
  readonly serial: number;
  readonly time: Timestamp;
  readonly hasLongFilter: boolean;
  /** The number of times that filters had been cleared. */
  readonly filterClearings: number;
}

/** Returns `region/zone` of the agent's fault domain, or else its attribute `zone`, or else "". */
export function zoneOf({ domain, attributes }: AgentTraits): string {
  const { region, zone } = domain?.faultDomain ?? {};
  if (zone?.name !== undefined) return `${region?.name ?? ""}/${zone.name}`;
  const { text, scalar } = attributes.find(({ name }) => name === "zone") ?? {};
  return text?.value ?? String(scalar?.value ?? "");
}

export class KnownAgents {
  readonly byId: Map<string, KnownAgent> = new Map();
  readonly byZone: Map<string, Set<KnownAgent>> = new Map();
  /** The time of the last `take`. */
  now: number = -Infinity;
  /** The timestamp of everything that happens before the next `take`. */
  present: Timestamp = { at: Infinity, offers: Infinity };
  subscribed: Timestamp = { at: -Infinity, offers: 0 };
  #offers: number = 0;
  #offersBeforeSubscription: number = 0;
  /** The serial number of the newest offer whose agent has been offered again. */
  #newestRepeated: number = 0;
  #filterClearings: number = 0;

  /** The serial number of the last offer that was answered. */
  get offers(): number {
    return this.#offers;
  }

  get hasZones(): boolean {
    return this.byZone.size > (this.byZone.has("") ? 1 : 0);
  }

  advance(now: number): void {
    this.now = now;
    this.present.at = now;
    this.present.offers = this.#offers;
    this.present = { at: Infinity, offers: Infinity };
  }

  noteSubscription(): void {
    this.subscribed = this.present;
    this.#offersBeforeSubscription = this.#offers;
    this.noteRevive();
  }

  noteRevive(): void {
    this.#filterClearings += 1;
  }

  previousOffer({ agentId }: Offer, role: string | undefined): LastOffer | undefined {
    return this.byId.get(agentId?.value ?? "")?.byRole.get(role);
  }

  noteOffer(offer: Offer, role: string | undefined): void {
    this.#newestRepeated = Math.max(this.#newestRepeated, this.previousOffer(offer, role)?.serial ?? 0);
  }

  noteAnswer({ agentId, hostname, attributes, domain }: Offer, role: string | undefined, hasLongFilter: boolean): void {
    const id = agentId?.value ?? "";
    const known = this.byId.get(id);
    if (known !== undefined) this.forget(known);
    if (this.byId.size >= MAX_AGENTS) return;
    const traits = { hostname, attributes, domain };
    const agent: KnownAgent = { id, zone: zoneOf(traits), traits, lastOffered: this.present, byRole: known?.byRole ?? new Map() };
    agent.byRole.set(role, { serial: ++this.#offers, time: this.present, hasLongFilter, filterClearings: this.#filterClearings });
    this.byId.set(id, agent);
    this.byZone.set(agent.zone, (this.byZone.get(agent.zone) ?? new Set<KnownAgent>()).add(agent));
  }

  /** The master visits every agent before it offers one again. So a repeated agent shows that a round of offers is complete. */
  hasSeenRoundSince({ offers }: Timestamp): boolean {
    return this.#newestRepeated > Math.max(offers, this.#offersBeforeSubscription);
  }

  /** Returns since when the agent could have been offered again, or undefined if it has a long filter. */
  dueSince({ byRole }: KnownAgent, role: string | undefined): number | undefined {
    const last = byRole.get(role);
    if (last?.filterClearings !== this.#filterClearings) return last?.time.at ?? -Infinity;
    return last.hasLongFilter ? undefined : last.time.at + SHORT_FILTER_MS;
  }

  forget(agent: KnownAgent): void {
    const zone = this.byZone.get(agent.zone)!;
    this.byId.delete(agent.id);
    zone.delete(agent);
    if (zone.size === 0) this.byZone.delete(agent.zone);
  }
}
