/**
 * Lets a task start elsewhere when its home has lacked room for 30 s, unless it needs that home; see rules/homes.ts.
 *
 *     offers of the home                  by the masters, the home        a lack of room
 *     are large enough, but are refused   is in any state                 yes: a rule keeps the task out, as for a held port
 *     are too small                       is full, or is not reported     yes
 *     are too small                       has room                        no: a quota or another framework withholds it
 *     do not arrive                       is full                         yes: a full agent is not offered
 *     do not arrive                       is in any other state           no
 *
 * A failover begins the count again.
 */
import type { Offer, Resource, SchedulerEvent } from "../../../../sdk/index.ts";
import { ObservedDuration } from "../../../common/placement/last-choice.ts";
import type { AgentSnapshot } from "../../../common/waiting/snapshot.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { isHomeInUse } from "../instances/home-records.ts";
import { amountsOf, isNothing, lackOf, offeredOf } from "../placement/amounts.ts";
import { unclaimedIn } from "../placement/room-rule.ts";
import type { HomeRecord } from "../records.ts";
import { needsSoleUse, staysForUpdate, waitsForHome } from "../rules/homes.ts";
import type { Service, State } from "../state.ts";
import { guestsOf } from "../volumes/guests/holders.ts";

export const FULL_HOME_MS = 30_000;
/** A declined offer returns after 5 s, and the masters are asked more often. */
const RECENT_MS = 8_000;

interface SeenOffer {
  readonly at: number;
  readonly offer: Offer;
}

/** The latest offers and reports of this term, which show the agents' room. */
export class SeenRoom {
  /** By agent id and role. */
  readonly offers = new Map<string, Map<string, SeenOffer>>();
  /** A task waits for a home that it may leave. assembly/follow-homes.ts then asks the masters, and clears this. */
  needsReport: boolean = false;
  /** The masters' latest answer. */
  reported: { readonly at: number; readonly agents: ReadonlyMap<string, AgentSnapshot> } = { at: -Infinity, agents: new Map() };
}

export function followRoom(state: State, event: SchedulerEvent): void {
  const { offers } = state.of(SeenRoom);
  if (event.type === "subscribed") offers.clear();
  if (event.type === "agents") for (const { agentId } of event.agents) offers.delete(agentId);
  for (const offer of event.type === "offers" ? event.offers : []) {
    const agentId = offer.agentId?.value ?? "";
    const byRole = offers.get(agentId) ?? new Map<string, SeenOffer>();
    offers.set(agentId, byRole.set(offer.allocationInfo?.role ?? "", { at: state.now, offer }));
  }
}

/** An update stays beside or in the place of the old instance. New volumes also decide where their guests run. */
export function mayLeave(state: State, service: Service, home: HomeRecord): boolean {
  const bound = [service, ...guestsOf(state, service.record.id, service.record.owner.principal)];
  const isUpdating = staysForUpdate(state.services.get(home.serviceId) ?? service, home.index);
  return !isUpdating && !bound.some((each) => waitsForHome(each) || needsSoleUse(each)) && !isHomeInUse(state, home);
}

/** Follows the lack of room for one waiting task. */
export class HomeLack {
  readonly #state: State;
  readonly #service: Service;
  readonly #app: App;
  readonly #lack = new ObservedDuration();
  /** Earlier offers were not compared with the task. */
  #since: number;

  constructor(state: State, service: Service, app: App) {
    this.#state = state;
    this.#service = service;
    this.#app = app;
    this.#since = state.now;
  }

  /** Whether the task may start elsewhere now. Call it at least every few seconds, because each call is an observation. */
  isOverdue(home: HomeRecord): boolean {
    const { subscribedAt = Infinity, isStoreFull } = this.#state;
    const canCount = !isStoreFull && subscribedAt <= this.#since && mayLeave(this.#state, this.#service, home);
    const seenAt = canCount ? this.#lastSeenFull(home.agentId) : undefined;
    if (seenAt === undefined) this.restart();
    else if (seenAt >= this.#since) this.#lack.observe(seenAt);
    return this.#lack.ms >= FULL_HOME_MS;
  }

  restart(): void {
    this.#since = this.#state.now;
    this.#lack.reset();
  }

  /** Returns undefined unless the latest facts show a lack. */
  #lastSeenFull(agentId: string): number | undefined {
    const room = this.#state.of(SeenRoom);
    const { offers, reported } = room;
    const isRecent = (at: number): boolean => this.#state.now - at <= RECENT_MS;
    const role = roleOf(this.#app);
    room.needsReport = true;
    const agent = isRecent(reported.at) ? reported.agents.get(agentId) : undefined;
    const hasRoom = agent === undefined || agent.outage !== undefined ? undefined : this.#fitsIn(freeOn(agent, role));
    const seen = offers.get(agentId)?.get(role);
    if (seen === undefined || !isRecent(seen.at)) return hasRoom === false ? reported.at : undefined;
    return hasRoom === true && !this.#fitsIn(unclaimedIn(seen.offer)) ? undefined : seen.at;
  }

  #fitsIn(resources: readonly Resource[]): boolean {
    const wanted = amountsOf(this.#app, wantedHostPorts(this.#app));
    return isNothing(lackOf(wanted, offeredOf(wanted, resources)));
  }
}

function freeOn({ total, used, offer }: AgentSnapshot, role: string): Resource[] {
  const free = total.exclusive().subtract(used.exclusive())?.usableBy(role);
  return unclaimedIn({ ...offer, resources: free?.toMesos({ reservations: "refined" }) ?? [] });
}
