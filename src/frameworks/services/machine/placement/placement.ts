/** Decides whether an agent may get an instance. */
import { type Offer, type Placement, type Spend, zoneOf } from "../../../../sdk/index.ts";
import { networkRefusal } from "../../../common/cluster-network.ts";
import { describeConstraint, fieldOf, isHostField } from "../../../common/constraints.ts";
import { regionRefusal } from "../../../common/regions.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { Counter } from "../indexes.ts";
import type { Location } from "../records.ts";
import type { Service, State } from "../state.ts";
import { chooseDisks } from "../volumes/disks.ts";

export function placementOf(state: State, service: Service, runVersion: string): Placement {
  const { app } = service.versions.get(runVersion)!;
  const placement: Placement =
    service.placements.get(runVersion) ?? ((offer, _planned, spend) => judge(state, service, runVersion, app, offer, spend));
  service.placements.set(runVersion, placement);
  return placement;
}

/** A release step meets the constraints as if the service had no instances. */
export function stepPlacementOf(state: State, service: Service, app: App): Placement {
  return (offer, _planned, spend) => judge(state, service, undefined, app, offer, spend);
}

function judge(state: State, service: Service, runVersion: string | undefined, app: App, offer: Offer, spend: Spend): true | string {
  const availability = checkAvailability(state, offer);
  if (availability !== true) return availability;
  const refusal = otherRefusal(state, service.record.owner.principal, app, offer);
  if (refusal !== undefined) return refusal;
  const spreads = runVersion === undefined ? undefined : spreadsOf(service, runVersion, app);
  const violated = state.placement.constraints.violated(app.constraints, offer, spend, spreads, service.record.indexes.length);
  return violated === undefined || `it does not meet the constraint ${describeConstraint(violated)}`;
}

/** The rules beside maintenance and constraints. */
export function otherRefusal(state: State, principal: string, app: App, offer: Offer): string | undefined {
  const location = regionRefusal(offer, state.placement.region, app.constraints) ?? networkRefusal(offer, app.networks);
  if (location !== undefined) return location;
  if (state.isStoreFull) return "the framework's store is full; remove or scale down services, or see `mesarch store list`";
  if (isStateful(app) && chooseDisks(app, offer) === undefined) return "it has no free disk of the volume's type and size";
  return state.usage.launchRefusal(principal, state.settings);
}

export function checkAvailability(state: State, { agentId, unavailability }: Offer): true | string {
  const start = millisecondsOf(unavailability?.start);
  const end = (start ?? 0) + (millisecondsOf(unavailability?.duration) ?? Infinity);
  const isInWindow = start !== undefined && state.now >= start - state.settings.maintenanceLeadMs && state.now < end;
  return isInWindow || state.placement.vacatedAgents.has(agentId?.value ?? "") ? "it is being drained for maintenance" : true;
}

export function millisecondsOf(time: { readonly nanoseconds?: bigint | undefined } | undefined): number | undefined {
  return time?.nanoseconds === undefined ? undefined : Number(time.nanoseconds / 1_000_000n);
}

export function locationOf(app: App, offer: Offer): Location {
  const fields = app.constraints.map(({ field }) => [field, fieldOf(offer, field)]).filter(([, value]) => value !== undefined);
  return {
    agentId: offer.agentId?.value ?? "",
    host: offer.hostname ?? "",
    hostAddress: offer.url?.address?.ip,
    zone: zoneOf(offer),
    fields: Object.fromEntries(fields),
  };
}

export function valueAt({ host, fields }: Location, field: string): string | undefined {
  if (isHostField(field)) return host;
  return Object.hasOwn(fields, field) ? fields[field] : undefined;
}

/** Counts a new location, which the next placement on the same offer must already see. */
export function countLocation(service: Service, runVersion: string, location: Location): void {
  const spreads = service.spreads.get(runVersion);
  // The volumes of a stateful service count for all of its versions.
  service.spreads.clear();
  if (spreads === undefined) return;
  service.spreads.set(runVersion, spreads);
  addLocation(spreads, location);
}

/** Drops the counts, and asks for the offers again that a constraint may have rejected. */
export function uncountLocations(state: State, service: Service): void {
  if (service.spreads.values().some((spreads) => spreads.size > 0)) state.tracker.revive();
  service.spreads.clear();
}

export function spreadsOf(service: Service, runVersion: string, app: App): Map<string, Counter<string>> {
  const spreads = service.spreads.get(runVersion) ?? countSpreads(service, runVersion, app);
  service.spreads.set(runVersion, spreads);
  return spreads;
}

/** As in Marathon, other versions do not count: a rolling update could otherwise never place an instance beside the one that it replaces. */
export function countSpreads(service: Service | undefined, runVersion: string | undefined, app: App): Map<string, Counter<string>> {
  const spreads = new Map(app.constraints.map(({ field }) => [field, new Counter<string>()]));
  if (service === undefined || spreads.size === 0) return spreads;
  if (isStateful(app)) for (const volume of service.volumes.values()) addLocation(spreads, volume);
  else {
    for (const { record, isLost } of service.instances.values()) {
      if (record.launch !== undefined && record.runVersion === runVersion && !isLost && record.isDisplaced !== true)
        addLocation(spreads, record.launch);
    }
  }
  return spreads;
}

export function addLocation(spreads: Map<string, Counter<string>>, location: Location): void {
  for (const [field, counter] of spreads) {
    const value = valueAt(location, field);
    if (value !== undefined) counter.add(value, 1);
  }
}
