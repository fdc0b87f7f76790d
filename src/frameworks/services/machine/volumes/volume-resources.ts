/** The Mesos resources and offer operations of a `VolumeRecord`. */
import { headroomFor } from "../../../../core/model/volumes/copy-tasks.ts";
import { labelOf, SERVICE_ID_LABEL } from "../../../../core/model/labels.ts";
import {
  createVolumeOperation,
  destroyVolumeOperation,
  type Offer,
  type Offer_Operation,
  type Resource,
  Resource_DiskInfo_Source_Type as SourceType,
  Resource_ReservationInfo_Type as ReservationType,
  reserveOperation,
  scalarResource,
  unreserveOperation,
  Value_Type,
} from "../../../../sdk/index.ts";
import { type App, persistentVolumes } from "../../definitions/app.ts";
import { needsSnapshots } from "../../definitions/durability.ts";
import { labelsOf, volumeMode } from "../../launch/container.ts";
import type { Disk, VolumeRecord } from "../records.ts";
import { stageOf } from "../rules/lifecycle.ts";

const TOKEN_LABEL = "mesarch.services.reservation";

export function persistenceId({ token }: VolumeRecord, position: number): string {
  return `${token}-${position}`;
}

export function tokenOf(volumeId: string): string {
  return volumeId.slice(0, volumeId.lastIndexOf("-"));
}

/** The volumes as a task of `app` mounts them. */
export function volumeResources(record: VolumeRecord, app: App): Resource[] {
  const modes = new Map(persistentVolumes(app).map(({ containerPath, mode }) => [containerPath, mode]));
  return record.disks.map((disk, position) => {
    const space = diskSpace(record, disk);
    const volume = { containerPath: disk.containerPath, mode: volumeMode(modes.get(disk.containerPath) ?? "RW") };
    return { ...space, disk: { ...space.disk, persistence: { id: persistenceId(record, position), principal: record.principal }, volume } };
  });
}

/** The owner in the reservation, by which agents know the volume. */
export function labelledOwnerOf({ owner, reservedFor = owner }: VolumeRecord): string {
  return reservedFor;
}

export function reservedScalar(record: VolumeRecord, name: string, amount: number): Resource {
  const { token, role, principal, serviceId } = record;
  const owner = labelledOwnerOf(record);
  const labels = labelsOf({ [TOKEN_LABEL]: token, [SERVICE_ID_LABEL]: serviceId, ...(owner !== "" && { "mesarch.owner": owner }) });
  return { ...scalarResource(name, amount), allocationInfo: { role }, reservations: [{ type: ReservationType.DYNAMIC, role, principal, labels }] };
}

/** Those of `ports` that the record has reserved. */
export function reservedPorts(record: VolumeRecord, ports: readonly number[] = Object.values(record.ports ?? {})): Resource[] {
  const reserved = new Set(Object.values(record.ports ?? {})).intersection(new Set(ports));
  if (reserved.size === 0) return [];
  const range = Array.from(reserved, (port) => ({ begin: BigInt(port), end: BigInt(port) }));
  return [{ ...reservedScalar(record, "ports", 0), type: Value_Type.RANGES, scalar: undefined, ranges: { range } }];
}

export function createOperations(record: VolumeRecord, app: App): Offer_Operation[] {
  const scalars = Object.entries(record.amounts).map(([name, amount]) => reservedScalar(record, name, amount));
  const size = headroomOf(record.disks, app);
  const headroom = size > 0 ? [reservedScalar(record, "disk", size)] : [];
  const resources = [...scalars, ...reservedPorts(record), ...record.disks.map((disk) => diskSpace(record, disk)), ...headroom];
  return [reserveOperation(resources), ...volumeResources(record, app).map((volume) => createVolumeOperation(writable(volume)))];
}

/** The MiB of the root disk that are reserved for snapshots. Volumes may have grown beyond their definition. */
export function headroomOf(disks: readonly Disk[], app: App): number {
  const volumes = persistentVolumes(app);
  if (!needsSnapshots(app) || volumes.some(({ persistent }) => persistent.type !== "root")) return 0;
  return headroomFor(volumes.reduce((sum, { persistent }, position) => sum + Math.max(persistent.size, disks[position]?.size ?? 0), 0));
}

/**
 * Releases what a launch of `app` does not need: the headroom of a set that dissolves, and whatever was reserved twice. That happens
 * if the volume is offered while another offer has a part of its reservation. `taken` has the resources of the launch.
 */
export function releaseSurplus(record: VolumeRecord, app: App, offer: Offer, taken: readonly Resource[]): Offer_Operation[] {
  const isDissolving = record.set?.launch?.dissolves === true;
  const headroom = isDissolving ? 0 : headroomOf(record.disks, app);
  const used = offeredFor(record, { resources: taken });
  const neededOf = (resource: Resource): number => {
    if (isRootSpace(resource)) return headroom === 0 && !isDissolving ? Infinity : (record.amounts["disk"] ?? 0) + headroom;
    if (resource.name === "disk") return Infinity;
    return Math.max(record.amounts[resource.name ?? ""] ?? Infinity, used.find(({ name }) => name === resource.name)?.scalar?.value ?? 0);
  };
  const surplus = offeredFor(record, offer).flatMap((resource): Resource[] => {
    const value = Math.round(((resource.scalar?.value ?? 0) - neededOf(resource)) * 1_000) / 1_000;
    return value > 0 ? [{ ...resource, scalar: { value } }] : [];
  });
  return surplus.length > 0 ? [unreserveOperation(surplus)] : [];
}

export function isRootSpace({ name, disk }: Resource): boolean {
  return name === "disk" && disk?.persistence === undefined && disk?.source === undefined;
}

/** The resources of the offer that are reserved for this record. */
export function offeredFor({ token }: VolumeRecord, offer: { readonly resources: readonly Resource[] }): Resource[] {
  return offer.resources.filter((resource) => reservationTokenOf(resource) === token);
}

export function reservationTokenOf({ reservations }: Resource): string | undefined {
  return labelOf(reservations.at(-1), TOKEN_LABEL);
}

/** In the order of the record's disks. Undefined unless the offer has all of them. */
export function offeredVolumes(record: VolumeRecord, offer: Offer): Resource[] | undefined {
  const byId = new Map(offeredFor(record, offer).map((resource) => [resource.disk?.persistence?.id, resource]));
  const volumes = record.disks.flatMap((_, position) => byId.get(persistenceId(record, position)) ?? []);
  return volumes.length === record.disks.length ? volumes : undefined;
}

/** Frees what the offer has of this record, but its volumes and their headroom only if it is retired. Empty if there is nothing to free. */
export function releaseOperations(record: VolumeRecord, offer: Offer, hasSnapshots: boolean): Offer_Operation[] {
  const isKept = (resource: Resource): boolean => resource.disk?.persistence !== undefined || (hasSnapshots && isRootSpace(resource));
  const ours = offeredFor(record, offer).filter((resource) => stageOf(record) === "retired" || !isKept(resource));
  if (ours.length === 0) return [];
  const volumes = ours.filter(({ disk }) => disk?.persistence !== undefined);
  const resources = ours.map((resource) => ({ ...resource, disk: resource.disk?.source && { source: resource.disk.source } }));
  return [...volumes.map((volume) => destroyVolumeOperation(volume)), unreserveOperation(resources)];
}

export function diskSpace(record: VolumeRecord, { size, source }: Disk): Resource {
  const disk = source && { source: { type: source.type === "path" ? SourceType.PATH : SourceType.MOUNT, [source.type]: { root: source.root } } };
  return { ...reservedScalar(record, "disk", size), disk };
}

/** A volume is always created writable, even if its task mounts it read-only. */
function writable(resource: Resource): Resource {
  return { ...resource, disk: { ...resource.disk, volume: { ...resource.disk?.volume, mode: volumeMode("RW") } } };
}
