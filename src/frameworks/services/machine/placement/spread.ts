/** Describes to the task tracker how the instances of a service are spread over zones and hosts. */
import type { PlacedTask, Spread } from "../../../../sdk/index.ts";
import { fieldOf, isHostField } from "../../../common/constraints.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isStaying } from "../instances/lifecycle.ts";
import type { Location } from "../records.ts";
import { backoffKey, currentVersion, type Service, type State } from "../state.ts";
import { valueAt } from "./placement.ts";

const FAILURES_OF_BROKEN_HOST = 3;

/** By the stored definition of a run version. The tracker plans all tasks together that share an object. */
const spreads = new WeakMap<object, Spread>();

export interface Grouping {
  /** The field that takes the place of the zone. */
  readonly field: string | undefined;
  readonly hostsFirst: boolean;
}

/** Returns undefined without GROUP_BY. Of several fields, one without a number is chosen, because a number spreads by itself. */
export function groupingOf({ constraints }: App): Grouping | undefined {
  const all = constraints.filter(({ operator }) => operator === "GROUP_BY");
  if (all.length === 0) return undefined;
  const groups = all.filter(({ field }) => !isHostField(field));
  const field = (groups.find(({ value }) => value === undefined) ?? groups[0])?.field;
  return { field, hostsFirst: field === undefined };
}

export function zoneAt(location: Location, grouping: Grouping | undefined): string | undefined {
  return grouping?.field === undefined ? location.zone : valueAt(location, grouping.field);
}

/** Returns undefined if the instance takes the first offer that fits. */
export function spreadOf(state: State, instance: Instance): Spread | undefined {
  const { app, service } = instance;
  const { runVersion } = instance.record;
  const grouping = groupingOf(app);
  if ((grouping === undefined && currentVersion(service).app.spread === false) || failsAlone(instance)) return undefined;
  const version = service.versions.get(runVersion)!;
  const field = grouping?.field;
  const spread: Spread = spreads.get(version) ?? {
    placed: () => (isStateful(app) ? placedVolumes(service, grouping) : placedInstances(service, runVersion, grouping)),
    zoneOf: field === undefined ? undefined : (agent): string => fieldOf(agent, field) ?? "",
    hostsFirst: grouping?.hostsFirst,
    othersOn: isStateful(app) ? (host): number => otherVolumesOn(state, service, host) : undefined,
  };
  spreads.set(version, spread);
  return spread;
}

/** A host on which instances cannot start stays the emptiest, so the spread would send every retry there. */
function failsAlone({ service, record: { index, runVersion } }: Instance): boolean {
  if ((service.backoffs.get(backoffKey(index, runVersion))?.failures ?? 0) < FAILURES_OF_BROKEN_HOST) return false;
  const failedAt = service.lastFailure?.at ?? 0;
  return service.instances.values().some((other) => other.record.runVersion === runVersion && other.isReady && other.readinessSince < failedAt);
}

/** The host with the fewest volumes may be one on which none can be created, so the preference ends with a failed launch. */
function otherVolumesOn(state: State, { record, backoffs }: Service, host: string): number {
  return backoffs.size > 0 ? 0 : state.volumes.othersOn(host, record.id);
}

function placedVolumes({ record, volumes }: Service, grouping: Grouping | undefined): PlacedTask[] {
  return record.indexes.flatMap((index) => (volumes.has(index) ? [placedAt(volumes.get(index)!, grouping, false)] : []));
}

/** Instances of other versions break ties until their own replacements exist, so that the spread also holds during an update. */
function* placedInstances({ instances }: Service, runVersion: string, grouping: Grouping | undefined): Generator<PlacedTask> {
  const staying = [...instances.values()].filter(isStaying);
  const replaced = new Set(staying.filter(({ record }) => record.runVersion === runVersion).map(({ record }) => record.index));
  for (const { record } of staying) {
    const isLeaving = record.runVersion !== runVersion;
    if (record.launch !== undefined && !(isLeaving && replaced.has(record.index))) yield placedAt(record.launch, grouping, isLeaving);
  }
}

function placedAt(location: Location, grouping: Grouping | undefined, isLeaving: boolean): PlacedTask {
  return { hostname: location.host, agentId: location.agentId, zone: zoneAt(location, grouping), isLeaving };
}
