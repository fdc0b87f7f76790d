/**
 * Works out the offer operations that complete the reservation of an index before its launch. It changes no state.
 *
 * For example, a restored service needs 1 cpu and port 31005, and its definition has grown from 16 to 64 MiB. The offer has only its
 * volume of 16 MiB. The plan reserves the cpu, the port and 48 MiB from the unreserved resources, and grows the volume.
 */
import {
  growVolumeOperation,
  type Offer,
  type Offer_Operation,
  OfferPool,
  reserveOperation,
  type Resource,
  ResourceRequest,
} from "../../../../sdk/index.ts";
import { scalarsOf } from "../../../common/task-parts.ts";
import { type App, persistentVolumes } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { Counter } from "../indexes.ts";
import type { VolumeRecord } from "../records.ts";
import { withReservedPorts } from "./peers.ts";
import { diskSpace, headroomOf, offeredFor, offeredVolumes, reservedPorts, reservedScalar } from "./volume-resources.ts";

/** One offer may have only a part of what is free on its agent. So an instance waits this long for room to grow, and for its old ports. */
export const RESOURCE_WAIT_MS = 10_000;
/** Another offer may have a set's headroom for this long. The rest of `RESOURCE_WAIT_MS` leaves one round of offers to reserve it again. */
export const HEADROOM_WAIT_MS = 3_000;

export interface ReservationPlan {
  /** With the sizes that the volumes have now, and the ports that the index will have. */
  readonly record: VolumeRecord;
  readonly operations: readonly Offer_Operation[];
  /** The MiB of the root disk that are reserved, and that nothing needs. */
  readonly spareDisk: number;
  /** Before these operations. */
  readonly lacksHeadroom: boolean;
}

/**
 * Returns undefined if the offer lacks one of the volumes. What does not fit the offer is left out of the plan.
 *
 * @param awaitsHeadroom whether to assume that another offer has the headroom, if this one has none of it.
 */
export function planReservation(
  stored: VolumeRecord,
  app: App,
  offer: Offer,
  mayChangePorts: boolean,
  heldPorts: readonly number[],
  awaitsHeadroom: boolean,
): ReservationPlan | undefined {
  const volumes = offeredVolumes(stored, offer);
  if (volumes === undefined) return undefined;
  const disks = stored.disks.map((disk, position) => ({ ...disk, size: volumes[position]!.scalar!.value! }));
  const reserved = offeredFor(stored, offer).filter(({ disk }) => disk?.persistence === undefined);
  const unreserved = offer.resources.filter(({ reservations }) => reservations.length === 0);
  const newPorts = choosePorts(stored, app, reserved, new OfferPool({ ...offer, resources: unreserved }, 0, heldPorts), mayChangePorts);
  const record = { ...stored, disks, ports: stored.ports && { ...stored.ports, ...newPorts } };
  const toReserve = reservedPorts(record, Object.values(newPorts));

  const [owned, free] = [amountsOf(reserved), amountsOf(unreserved)];
  const obtain = (resource: Resource): boolean => {
    const [kind, amount] = [kindOf(resource), thousandthsOf(resource)];
    const missing = Math.max(0, amount - (owned.get(kind) ?? 0));
    if (missing > (free.get(kind) ?? 0)) return false;
    owned.add(kind, missing - amount);
    free.add(kind, -missing);
    if (missing > 0) toReserve.push({ ...resource, scalar: { value: missing / 1_000 } });
    return true;
  };
  for (const { name = "", scalar } of scalarsOf(app)) obtain(reservedScalar(record, name, Math.min(scalar!.value!, record.amounts[name] ?? 0)));
  // The growth must not take the room that snapshots have already.
  const headroom = headroomOf(disks, app);
  const keptHeadroom = Math.min(headroom, (owned.get(kindOf(reservedScalar(record, "disk", 0))) ?? 0) / 1_000);
  obtain(reservedScalar(record, "disk", keptHeadroom));
  const growths = missingSpace(record, app).flatMap((size, position) =>
    size > 0 && obtain(diskSpace(record, { ...disks[position]!, size })) ? [growVolumeOperation(volumes[position]!, size)] : [],
  );
  if (keptHeadroom > 0 || !awaitsHeadroom) obtain(reservedScalar(record, "disk", headroom - keptHeadroom));
  const spareDisk = (owned.get(kindOf(reservedScalar(record, "disk", 0))) ?? 0) / 1_000;
  return {
    record,
    spareDisk,
    lacksHeadroom: keptHeadroom < headroom,
    operations: [...(toReserve.length > 0 ? [reserveOperation(toReserve)] : []), ...growths],
  };
}

export function needsGrowth(record: VolumeRecord | undefined, app: App): boolean {
  return record !== undefined && missingSpace(record, app).some((size) => size > 0);
}

/** For each volume: how many MiB it is smaller than its definition. */
function missingSpace({ disks }: VolumeRecord, app: App): number[] {
  return persistentVolumes(app).map(
    ({ persistent }, position) => Math.round((persistent.size - (disks[position]?.size ?? Infinity)) * 1_000) / 1_000,
  );
}

/** Returns the ports to reserve, by `portKey`. */
function choosePorts(record: VolumeRecord, app: App, reserved: readonly Resource[], pool: OfferPool, mayChange: boolean): Record<string, number> {
  const ranges = reserved.flatMap((resource) => resource.ranges?.range ?? []);
  const wanted = new Set(wantedHostPorts(withReservedPorts(app, record)));
  const missing = Object.entries(record.ports ?? {}).filter(
    ([, port]) => wanted.has(port) && !ranges.some(({ begin, end }) => begin! <= port && port <= end!),
  );
  const chosen: Record<string, number> = {};
  const take = (key: string, port: number): boolean => {
    const found = pool.match(new ResourceRequest([], [port]));
    if (typeof found === "string") return false;
    found.take();
    chosen[key] = found.ports[0]!;
    return true;
  };
  const occupied = missing.filter(([key, port]) => !take(key, port));
  const required = new Set(wantedHostPorts(app));
  for (const [key, port] of occupied) if (mayChange && !required.has(port)) take(key, 0);
  return chosen;
}

/** In thousandths, by `kindOf`. */
function amountsOf(resources: readonly Resource[]): Counter<string> {
  const amounts = new Counter<string>();
  for (const resource of resources) amounts.add(kindOf(resource), thousandthsOf(resource));
  return amounts;
}

function kindOf({ name, disk }: Resource): string {
  return `${name} ${disk?.source?.type} ${disk?.source?.path?.root}`;
}

function thousandthsOf({ scalar }: Resource): number {
  return Math.round((scalar?.value ?? 0) * 1_000);
}
