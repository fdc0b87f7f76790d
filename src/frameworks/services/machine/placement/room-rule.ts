/** Keeps tasks that can run elsewhere out of the room that is being made or kept for a task that cannot (21.13). */
import { comparePriorities, type Priority, storedPriority } from "../../../../core/model/offers/priority.ts";
import { ancestorsOf } from "../../../../core/model/offers/roles.ts";
import { type Offer, Resource_ReservationInfo_Type as ReservationType, type Resource } from "../../../../sdk/index.ts";
import type { PlacementRule } from "../../../common/placement/rule.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import type { Claimant, Need } from "../room/room-state.ts";
import { currentVersion, type State } from "../state.ts";
import { type Amounts, amountsOf, isNothing, lackOf, offeredOf, overlaps, sumOf } from "./amounts.ts";

const KEPT = "its room is kept for an instance that can run only there";
/** The room of instances that have left is offered within this time. */
const HANDOVER_MS = 5_000;
/** Bounds the size of a claim. */
const MAX_EXCLUDED_HOSTS = 16;

export function roomRule(state: State, app: App, principal: string): PlacementRule {
  // A need outlasts its deleted service until its next review.
  const applies = (need: Need): boolean => state.services.get(need.service.record.id) === need.service && goesFirst(state, need, app, principal);
  return {
    obstacle(offer) {
      const needs = [...state.room.byAgent.get(offer.agentId?.value ?? "")].filter(applies);
      const isRefused = needs.some((need) => isBusy(state, need)) || takesKeptRoom(state, needs, app, offer);
      return isRefused ? { code: "placement", subject: KEPT } : undefined;
    },
    claim() {
      const excluding = state.room.needs.values().filter((need) => (isBusy(state, need) || need.hasFailed?.() === false) && applies(need));
      const hosts = new Set(excluding.take(MAX_EXCLUDED_HOSTS).map(({ host }) => host));
      return hosts.size === 0 ? {} : { conditions: [Array.from(hosts, (host) => ({ of: "hostname", differsFrom: host }))] };
    },
  };
}

/** An owner's own changes never affect another owner, and nothing gives way to a lower priority. */
export function goesFirst(state: State, { service, cause, isOwnRoom }: Claimant, app: App, principal: string): boolean {
  const isEntitled = service.record.owner.principal === principal || isOwnRoom === true || cause === "loss" || cause === "drain";
  return isEntitled && comparePriorities(priorityOf(state, currentVersion(service).app), priorityOf(state, app)) >= 0;
}

export function priorityOf({ room }: State, app: App): Priority {
  const role = roleOf(app);
  const nearestFirst = [role, ...ancestorsOf(role)].sort((a, b) => b.length - a.length);
  return storedPriority(app.priority ?? nearestFirst.flatMap((each) => room.rolePriorities.get(each) ?? [])[0]);
}

/** The resources of an offer that belong to no volume. */
export function unclaimedIn({ resources }: Offer): Resource[] {
  return resources.filter(({ reservations }) => reservations.at(-1)?.type !== ReservationType.DYNAMIC);
}

function isBusy({ now }: State, { busyAt = -Infinity }: Need): boolean {
  return now < busyAt + HANDOVER_MS;
}

/** Nothing is kept for a recovery that does not fit anyway, because the room might then stay unused for ever. */
function takesKeptRoom(state: State, needs: readonly Need[], app: App, offer: Offer): boolean {
  const fits = (wanted: Amounts): boolean => isNothing(lackOf(wanted, offeredOf(wanted, unclaimedIn(offer))));
  const parts = needs.map((need) => need.kept?.() ?? {});
  const kept = parts.reduce<Amounts>((sum, part) => (fits(sumOf([sum, part])) ? sumOf([sum, part]) : sum), {});
  const own = amountsOf(app, wantedHostPorts(app));
  if (!overlaps(kept, own)) return false;
  const here = [...state.instances.byAgent.get(offer.agentId?.value ?? "")];
  const planned = here.filter(({ record }) => offer.id !== undefined && record.origin?.offerId === offer.id.value);
  return !fits(sumOf([kept, own, ...planned.map((instance) => amountsOf(instance.app))]));
}
