/** The placement rules that keep guests on the host of their holder, and that choose a host for all of them (24.7). */
import { type Offer, OfferPool, ResourceRequest, type Spend } from "../../../../../sdk/index.ts";
import { firstObstacle, type PlacementRule } from "../../../../common/placement/rule.ts";
import { agentRules } from "../../../../common/placement/rules.ts";
import { scalarsOf } from "../../../../common/task-parts.ts";
import { type App, isStep } from "../../../definitions/app.ts";
import { wantedHostPorts } from "../../../launch/launch.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { guestsOf, runningHolder } from "./holders.ts";

const SCALARS = ["cpus", "mem", "disk", "gpus"] as const;
/** Estimated microseconds to compare one guest with an offer. */
const GUEST_COST = 20;
/** The guests of a holder that has started this recently are about to take their room. */
const STARTING_MS = 5_000;

type Amounts = Record<(typeof SCALARS)[number], number>;

/** For a task of a guest. */
export function holderRule(state: State, app: App, principal: string): PlacementRule {
  const location = (): { agentId: string; host: string } | undefined => runningHolder(state, app, principal)?.record.launch;
  return {
    obstacle({ agentId }) {
      const found = location();
      if (found === undefined) return { code: "placement", subject: `${app.volumesFrom}, which has its volumes, is not running` };
      return found.agentId === agentId?.value ? undefined : { code: "placement", subject: `its volumes are on ${found.host}` };
    },
    claim() {
      const found = location();
      return found && { conditions: [[{ of: "hostname", equals: found.host }]] };
    },
  };
}

/** For the volumes of a holder, and their copy. */
export function guestConstraintRule(state: State, id: string, principal: string): PlacementRule {
  return {
    obstacle(offer, spend) {
      for (const guest of guestsOf(state, id, principal)) {
        spend(GUEST_COST);
        const found = firstObstacle(agentRules(state.placement, currentVersion(guest).app), offer, spend);
        if (found === undefined) continue;
        const reason = found.code === "constraint" ? `it does not meet the constraint ${found.subject}` : found.subject;
        return { code: "placement", subject: `${guest.record.id} shares the volumes, and cannot run there: ${reason}` };
      }
      return undefined;
    },
    // A claim would make room for the holder alone, which might then reject it.
    claim: () => (guestsOf(state, id, principal).length === 0 ? {} : undefined),
  };
}

/** For the first placement of a holder. */
export function guestRoomRule(state: State, holder: App, principal: string): PlacementRule {
  return {
    obstacle(offer, spend) {
      const subject = lackForGuests(state, holder, principal, offer, { isReserved: false, spend });
      return subject === undefined ? undefined : { code: "placement", subject };
    },
    claim: () => ({}),
  };
}

/**
 * Returns why the guests do not fit into the offer beside their holder, if they do not.
 *
 * @param isReserved whether the holder's own resources are reserved on that agent already.
 */
export function lackForGuests(
  state: State,
  holder: App,
  principal: string,
  offer: Offer,
  { isReserved, spend }: { readonly isReserved: boolean; readonly spend?: Spend },
): string | undefined {
  const guests = guestsOf(state, holder.id, principal);
  if (guests.length === 0) return undefined;
  const agentId = offer.agentId?.value ?? "";
  const all = [...guests, ...arrivingGuests(state, agentId)];
  spend?.(GUEST_COST * all.length);
  const { amounts, ports } = totalOf([...(isReserved ? [] : [[holder, 1] as const]), ...countsOn(all, agentId)]);
  const missing = new OfferPool(offer).match(new ResourceRequest(scalarsOf(amounts), ports));
  if (typeof missing !== "string") return undefined;
  const ids = guests.map(({ record }) => record.id).sort();
  const names = ids.length > 5 ? `${ids.slice(0, 5).join(", ")} and ${ids.length - 5} more` : ids.join(", ");
  return `it lacks ${missing} for the services that share the volumes (${names}), or the role's quota does`;
}

/** Returns the room that the guests of a holder need on the agent, without their instances that run there. */
export function guestNeeds(state: State, id: string, principal: string, agentId: string): { amounts: Amounts; ports: number[] } {
  return totalOf(countsOn(guestsOf(state, id, principal), agentId));
}

function countsOn(guests: readonly Service[], agentId: string): [App, number][] {
  return guests.map((guest) => [currentVersion(guest).app, missingOn(guest, agentId)]);
}

function totalOf(counts: readonly (readonly [App, number])[]): { amounts: Amounts; ports: number[] } {
  const amounts: Amounts = { cpus: 0, mem: 0, disk: 0, gpus: 0 };
  const ports = new Set<number>();
  for (const [app, count] of counts) {
    for (const name of SCALARS) amounts[name] += app[name] * count;
    if (count > 0) for (const port of wantedHostPorts(app)) if (port !== 0) ports.add(port);
  }
  return { amounts, ports: [...ports] };
}

function arrivingGuests(state: State, agentId: string): Service[] {
  const holders = [...state.instances.byAgent.get(agentId)].filter(({ record }) => state.guests.services.get(record.serviceId).size > 0);
  const starting = holders.filter(({ record }) => state.now < (record.startedAt ?? record.launch!.stagedAt) + STARTING_MS);
  return starting.flatMap(({ service: { record } }) => guestsOf(state, record.id, record.owner.principal));
}

/** A service that is becoming a guest may have instances there, whose room it can use. The offer has no reservations of other roles. */
function missingOn(guest: Service, agentId: string): number {
  const { app } = currentVersion(guest);
  if (isStep(app) || app.acceptedResourceRoles?.includes("*") === false) return 0;
  const present = [...guest.instances.values()].filter(({ record }) => record.launch?.agentId === agentId);
  return Math.max(0, guest.record.indexes.length - present.length);
}
