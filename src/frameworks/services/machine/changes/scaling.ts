/** Chooses the indexes that a service keeps or gets when it is scaled. */
import { type App, isStateful, isStep } from "../../definitions/app.ts";
import type { ServiceChange } from "../../views.ts";
import { Counter } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import { groupingOf, zoneAt } from "../placement/spread.ts";
import type { Location } from "../records.ts";
import type { Service } from "../state.ts";
import { needsSoleUse } from "../rules/homes.ts";

export function onlyScales({ action, differences }: ServiceChange): boolean {
  return action === "scale" && differences.every(({ field }) => field === "instances");
}

/** The number of instances that a service keeps when it goes from `current` to `next`. A step and `everyHost` have numbers of their own. */
export function countAfter(current: App, next: App): number {
  return current.everyHost === next.everyHost && isStep(current) === isStep(next) ? current.instances : next.instances;
}

/** New indexes are the lowest free ones, so a stateful service returns to its volumes. `dropped` are given up first. */
export function indexesFor(service: Service | undefined, app: App, dropped: readonly number[] = []): number[] {
  // These indexes follow the agents; see every-host/converge.ts.
  if (app.everyHost === true) return app.instances === 0 ? [] : [...(service?.record.indexes ?? [])];
  const indexes = new Set(service?.record.indexes);
  for (const index of dropped) indexes.delete(index);
  for (let index = 0; indexes.size < app.instances; index++) indexes.add(index);
  const ascending = [...indexes].sort((a, b) => a - b);
  if (service === undefined || indexes.size === app.instances) return ascending.slice(0, app.instances);
  // The other instances may lack the primary's latest data.
  const isPrimary = (index: number): number => Number(index === service.primary?.record.index);
  return (isStateful(app) || needsSoleUse(service) ? ascending : byWorth(service, app, ascending))
    .sort((a, b) => isPrimary(b) - isPrimary(a))
    .slice(0, app.instances)
    .sort((a, b) => a - b);
}

/** Orders indexes so that those to keep come first: ready ones, then those that keep the spread, then by `killSelection`. */
function byWorth(service: Service, app: App, indexes: readonly number[]): number[] {
  const best = new Map<number, Instance>();
  for (const instance of service.instances.values()) {
    const { index, stopReason } = instance.record;
    if (stopReason === undefined && progressOf(instance) > progressOf(best.get(index))) best.set(index, instance);
  }
  const sign = app.killSelection === "YOUNGEST_FIRST" ? 1 : -1;
  const stagedAt = (index: number): number => best.get(index)?.record.launch?.stagedAt ?? 0;
  const byProgress = (a: number, b: number): number => progressOf(best.get(b)) - progressOf(best.get(a));
  const ordered = indexes.toSorted((a, b) => byProgress(a, b) || sign * (stagedAt(a) - stagedAt(b)) || a - b);
  const grouping = groupingOf(app);
  // OLDEST_FIRST is never a default, so it outranks the default spread.
  if (grouping === undefined && (app.spread === false || app.killSelection === "OLDEST_FIRST")) return ordered;
  const hostOf = ({ host }: Location): string => host;
  const zoneOf = (location: Location): string | undefined => zoneAt(location, grouping);
  // Each pass moves the first instance of every place before the second of any. The sort is stable, so the last pass matters most.
  for (const placeOf of grouping?.hostsFirst === true ? [hostOf, zoneOf, hostOf] : [hostOf, zoneOf]) {
    const seen = new Counter<string | undefined>();
    const rankInPlace = (index: number): number => {
      const launch = best.get(index)?.record.launch;
      return seen.add(launch && placeOf(launch), 1);
    };
    const ranks = new Map(ordered.map((index) => [index, rankInPlace(index)]));
    ordered.sort((a, b) => byProgress(a, b) || ranks.get(a)! - ranks.get(b)!);
  }
  return ordered;
}

function progressOf(instance: Instance | undefined): number {
  if (instance === undefined) return -1;
  if (instance.isLost || instance.silence !== undefined) return 0;
  if (instance.isReady) return instance.isCutOff === true ? 3 : 4;
  return { running: 2, unconfirmed: 2, staging: 1, waiting: 0, unreachable: 0, ended: 0 }[instance.phase];
}
