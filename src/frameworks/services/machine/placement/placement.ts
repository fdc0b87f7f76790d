/** Gives the placement rules to the task tracker, and counts where the instances of a service are. */
import { type DesiredTask, type Offer, type Placement, zoneOf } from "../../../../sdk/index.ts";
import { fieldOf, isHostField } from "../../../common/constraints.ts";
import type { Siblings } from "../../../common/placement/constraint-rule.ts";
import { isCutOff, withLastChoice } from "../../../common/placement/last-choice.ts";
import { forClaim, forOffers, type PlacementRule } from "../../../common/placement/rule.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { Counter } from "../indexes.ts";
import type { Location } from "../records.ts";
import type { Service, State } from "../state.ts";
import { rulesOf, type Task } from "./rules.ts";
import { siblingHomeRules } from "./home-rules.ts";

export interface PlacementTerms extends Pick<DesiredTask, "claim"> {
  readonly placement: Placement;
}

export function placementOf(state: State, service: Service, task: Omit<Task, "principal">, further: readonly PlacementRule[] = []): PlacementTerms {
  const { principal } = service.record.owner;
  const rules = [...rulesOf(state, { ...task, principal }), ...further];
  return { placement: forOffers(rules), claim: () => forClaim(rules, principal) };
}

/** For the instances that could run on any agent. The tracker plans all tasks together that share these terms. */
export function sharedPlacementOf(state: State, service: Service, runVersion: string): PlacementTerms {
  const known = service.placements.get(runVersion);
  if (known !== undefined) return known;
  const { placement, claim } = freePlacementOf(state, service, runVersion);
  // Whether that host may be used depends on the instance, which `reviewLastChoices` decides.
  const noteLastChoice = (offer: Offer): boolean => {
    if (isCutOff(offer)) service.lastChoiceFor ??= "missing";
    else service.lastChoiceFor = "all";
    state.dirty.add(service);
    return false;
  };
  const terms = { placement: withLastChoice(placement, noteLastChoice), claim };
  service.placements.set(runVersion, terms);
  return terms;
}

/** The same rules for one instance. */
export function freePlacementOf(state: State, service: Service, runVersion: string, further: readonly PlacementRule[] = []): PlacementTerms {
  const { app } = service.versions.get(runVersion)!;
  return placementOf(state, service, { app, siblings: siblingsOf(service, runVersion) }, [...siblingHomeRules(service, app), ...further]);
}

export function siblingsOf(service: Service, runVersion: string): Siblings {
  const { app } = service.versions.get(runVersion)!;
  return { spreads: () => spreadsOf(service, runVersion, app), wanted: () => service.record.indexes.length };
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

function spreadsOf(service: Service, runVersion: string, app: App): Map<string, Counter<string>> {
  const spreads = service.spreads.getOrInsertComputed(runVersion, () => countSpreads(service, runVersion, app));
  return spreads;
}

/** As in Marathon, other versions do not count: a rolling update could otherwise never place an instance beside the one that it replaces. */
export function countSpreads(
  service: Service | undefined,
  runVersion: string | undefined,
  app: App,
  drained?: ReadonlySet<string>,
): Map<string, Counter<string>> {
  const spreads = new Map(app.constraints.map(({ field }) => [field, new Counter<string>()]));
  if (service === undefined || spreads.size === 0) return spreads;
  if (isStateful(app)) for (const volume of service.volumes.values()) addLocation(spreads, volume);
  else {
    for (const { record, isLost, isGivingWay } of service.instances.values()) {
      if (record.launch === undefined || record.runVersion !== runVersion || isLost || record.isDisplaced === true || isGivingWay === true) continue;
      if (drained?.has(record.launch.agentId) !== true) addLocation(spreads, record.launch);
    }
  }
  return spreads;
}

export function addLocation(spreads: Map<string, Counter<string>>, location: Location, count: number = 1): void {
  for (const [field, counter] of spreads) {
    const value = valueAt(location, field);
    if (value !== undefined) counter.add(value, count);
  }
}
