/**
 * Whether resources fit into others. The master applies `remainderAfter` to an offer, and the agent to what it has free.
 * The SDK applies it too, and uses `assign` to choose among the offered resources for a task that names no reservation.
 */
import { differenceOfSets } from "./item-sets.ts";
import { differenceOf, pairsOf } from "./ranges.ts";
import { type ResourceEntry, UNRESERVED, identityText, isNothing, withTraits, withValue, without } from "./resource-entries.ts";
import { isShared } from "./resource-traits.ts";
import { Resources } from "./resources.ts";
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";

export const MAX_PORT = 65_535;

/** A resource that names a role, a reservation, a disk or a volume, or that is revocable, must be offered exactly so. */
export function isExact({ role, reservation, reservations, disk, shared, revocable }: Resource): boolean {
  return reservations.length > 0 || [role, reservation, disk, shared, revocable].some((field) => field !== undefined);
}

/** Returns the remainder after `wanted` is taken, identity by identity; undefined if it does not fit. A shared volume stays available. */
export function remainderAfter(available: Resources, wanted: Resources): Resources | undefined {
  return available.contains(wanted.shared()) ? available.subtract(wanted.exclusive()) : undefined;
}

/**
 * Whether a plain request, such as `cpus:2`, may take the entry. It never takes a volume, a PATH or MOUNT disk or revocable
 * resources, nor a reservation with labels, which frameworks use to set resources aside for one particular task.
 */
export function isGeneralPurpose({ traits }: ResourceEntry): boolean {
  if (traits === undefined) return true;
  const { source, volume, revocable, reservations } = traits;
  return source === undefined && volume === undefined && revocable !== true && reservations.every(({ labels }) => labels.length === 0);
}

/** The resources that a plain request may take, with their reservations removed. */
export function generalPurpose(resources: Resources): Resources {
  if (!resources.hasReservations && !resources.hasTraits) return resources;
  return Resources.of(resources.entries.filter(isGeneralPurpose).map((entry) => withTraits(entry, { reservations: [] })));
}

/**
 * Chooses the resources for a plain request, or returns the name of one that is missing. Reservations are taken first,
 * which leaves unreserved resources to other roles.
 *
 * @param earmarked further entries that are set aside for this request. They are taken before all others, in this order.
 */
export function assign(available: Resources, plain: Resources, earmarked: readonly ResourceEntry[] = []): Resources | string {
  const usable = available.entries.filter(isGeneralPurpose);
  const pools = Map.groupBy(
    [...earmarked, ...usable.filter(({ role }) => role !== UNRESERVED), ...usable.filter(({ role }) => role === UNRESERVED)],
    ({ name }) => name,
  );
  const taken: ResourceEntry[] = [];
  for (const entry of plain.entries) {
    let missing = entry;
    for (const source of pools.get(entry.name) ?? []) {
      if (source.kind !== entry.kind) continue;
      const part = commonPart(source, missing);
      taken.push(part);
      missing = without(missing, part)!;
    }
    if (!isNothing(missing)) return entry.name;
  }
  return Resources.of(taken);
}

/** How many times `exact` fits as it is, together with an assignment for `plain`. Infinity if they take nothing away. */
export function timesFitting(available: Resources, exact: Resources, plain: Resources): number {
  const general = generalPurpose(exact);
  return general.meets(plain) ? 0 : Math.min(copiesIn(available, exact), copiesIn(generalPurpose(available), general.add(plain)));
}

/** Returns up to `count` ports: upwards from `from`, and then from the lowest. The avoided ones come last. */
export function freePorts({ entries }: Resources, from: number, count: number, avoided?: ReadonlySet<number>): number[] {
  const ranges: [begin: number, end: number][] = [];
  for (const entry of entries) {
    const pairs = entry.name === "ports" && entry.kind === "ranges" && isGeneralPurpose(entry) ? pairsOf(entry.value) : [];
    for (let at = 0; at < pairs.length; at += 2) ranges.push([Math.max(1, pairs[at]!), Math.min(MAX_PORT, pairs[at + 1]!)]);
  }
  ranges.sort(([a], [b]) => a - b);
  const ports = new Set<number>();
  for (const skipped of [avoided, undefined]) {
    for (const lowest of [from, 0]) {
      for (const [begin, end] of ranges) {
        for (let port = Math.max(begin, lowest); port <= end && ports.size < count; port += 1) if (skipped?.has(port) !== true) ports.add(port);
      }
    }
  }
  return [...ports];
}

/** The part of `wanted` that is available, identity by identity. */
export function intersection(available: Resources, wanted: Resources): Resources {
  const sources = new Map(available.entries.map((entry) => [identityText(entry), entry]));
  return Resources.of(
    wanted.entries.flatMap((entry) => {
      const source = sources.get(identityText(entry));
      if (source?.kind !== entry.kind) return [];
      // A volume may have been resized, and cannot be divided.
      return entry.traits?.indivisible === true && source.value !== entry.value ? [] : [commonPart(source, entry)];
    }),
  );
}

/** As much of `wanted` as `source` has, with the identity of `source`. Both have the same kind. */
function commonPart(source: ResourceEntry, wanted: ResourceEntry): ResourceEntry {
  if (source.kind === "scalar" && wanted.kind === "scalar") return withValue(source, Math.min(source.value, wanted.value));
  if (source.kind === "ranges" && wanted.kind === "ranges")
    return withValue(source, differenceOf(wanted.value, differenceOf(wanted.value, source.value)));
  if (source.kind === "set" && wanted.kind === "set")
    return withValue(source, differenceOfSets(wanted.value, differenceOfSets(wanted.value, source.value)));
  return source;
}

function copiesIn(available: Resources, wanted: Resources): number {
  if (!available.contains(wanted)) return 0;
  const offered = new Map(available.entries.map((entry) => [identityText(entry), entry.value]));
  let copies = Infinity;
  for (const entry of wanted.entries) {
    if (isShared(entry)) continue;
    // A MOUNT disk or a volume has the same size on both sides, so it fits once, like a port.
    copies = Math.min(copies, entry.kind === "scalar" ? Math.floor((offered.get(identityText(entry)) as number) / entry.value) : 1);
  }
  return copies;
}
