/** Reads, validates and writes the fields of a Mesos `Resource` that identify it: reservations, disk, shared and revocable. */
import { printable } from "../../../util/base/printable.ts";
import type { Resource, Resource_DiskInfo, Resource_DiskInfo_Source, Resource_ReservationInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import {
  Resource_DiskInfo_Source_Type as SourceType,
  Resource_ReservationInfo_Type as ReservationType,
  Volume_Mode,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { MAX_ID_BYTES, utf8Length } from "../ids.ts";
import { MAX_ROLE_PARTS, isWithin } from "../offers/roles.ts";
import { reservationRoleError } from "./parse-resources.ts";
import {
  type DiskSource,
  MAX_TRAITS_LENGTH,
  type PersistentVolume,
  type Qualifiers,
  type Reservation,
  type Traits,
  UNRESERVED,
  pathError,
  qualifiersOf,
} from "./resource-traits.ts";

/** The reservation format: `role` with `reservation`, the `reservations` stack, or both. */
export type ReservationFormat = "role" | "refined" | "both";

const MAX_LABELS = 64;
const MAX_PRINCIPAL_LENGTH = 1024;
const PLAIN = accept<Qualifiers>({ role: UNRESERVED });

export function qualifiersFromMesos(resource: Resource): Checked<Qualifiers> {
  if (resource.providerId !== undefined) return refuse("resource providers are not supported");
  const [shared, revocable] = [resource.shared !== undefined, resource.revocable !== undefined];
  const isUnreserved = (resource.role ?? UNRESERVED) === UNRESERVED && resource.reservation === undefined && resource.reservations.length === 0;
  if (isUnreserved && resource.disk === undefined && !shared && !revocable) return PLAIN;

  const reservations = stackFromMesos(resource);
  if (!reservations.ok) return reservations;
  if (resource.disk !== undefined && resource.name !== "disk") return refuse("'disk' may be set only on the resource named disk");
  const source = sourceFromMesos(resource.disk?.source);
  if (!source.ok) return source;
  const volume = volumeFromMesos(resource.disk ?? {});
  if (!volume.ok) return volume;

  if (shared && volume.value === undefined) return refuse("'shared' may be set only on a persistent volume");
  if (volume.value !== undefined && reservations.value.length === 0) return refuse("'disk.persistence' needs a reserved disk");
  if (revocable && volume.value !== undefined) return refuse("'revocable' must not be set on a persistent volume");
  if (revocable && reservations.value.at(-1)?.type === "dynamic") return refuse("'revocable' must not be set on a dynamic reservation");
  const qualifiers = qualifiersOf({ reservations: reservations.value, source: source.value, volume: volume.value, shared, revocable });
  if ((qualifiers.traits?.key.length ?? 0) > MAX_TRAITS_LENGTH)
    return refuse(`'reservations' and 'disk' have more than ${MAX_TRAITS_LENGTH} characters`);
  return accept(qualifiers);
}

/** Sets the fields for `traits` on `out`. A refined reservation has no old format, so it is always written as a stack. */
export function writeTraits(out: Resource, traits: Traits, format: ReservationFormat): void {
  const { reservations, source, volume } = traits;
  if (format !== "refined" && reservations.length <= 1) {
    const [only] = reservations;
    out.role = only?.role ?? UNRESERVED;
    if (only?.type === "dynamic") out.reservation = ownerToMesos(only);
  }
  if (format !== "role" || reservations.length > 1) {
    out.reservations = reservations.map((each) => ({
      type: each.type === "static" ? ReservationType.STATIC : ReservationType.DYNAMIC,
      role: each.role,
      ...ownerToMesos(each),
    }));
  }
  if (source !== undefined || volume !== undefined)
    out.disk = { ...(volume && volumeToMesos(volume)), ...(source && { source: sourceToMesos(source) }) };
  if (traits.shared === true) out.shared = {};
  if (traits.revocable === true) out.revocable = {};
}

/** Reads either reservation format. Both may be present if they agree, as in the responses of the operator API. */
function stackFromMesos({ role = UNRESERVED, reservation, reservations }: Resource): Checked<readonly Reservation[]> {
  if (reservations.length === 0) return oldStackFromMesos(role, reservation);
  if (reservations.length > MAX_ROLE_PARTS) return refuse(`'reservations' has more than ${MAX_ROLE_PARTS} entries`);
  const stack: Reservation[] = [];
  for (const [index, info] of reservations.entries()) {
    const field = `reservations[${index}]`;
    if (info.type !== ReservationType.STATIC && info.type !== ReservationType.DYNAMIC) return refuse(`'${field}.type' must be STATIC or DYNAMIC`);
    if (info.role === undefined || info.role === UNRESERVED) return refuse(`'${field}.role' must name a role other than '*'`);
    const next = reservationFromMesos(info.type === ReservationType.STATIC ? "static" : "dynamic", info.role, info, field);
    if (!next.ok) return next;
    const outer = stack.at(-1);
    if (outer !== undefined && next.value.type === "static") return refuse(`'${field}.type' must be DYNAMIC, because it refines a reservation`);
    if (outer !== undefined && !isWithin(info.role, outer.role)) return refuse(`'${field}.role' must be below '${outer.role}', which it refines`);
    stack.push(next.value);
  }
  const innermost = stack.at(-1)!;
  if (role !== UNRESERVED && role !== innermost.role) return refuse(`role '${printable(role)}' contradicts the reservation to '${innermost.role}'`);
  if (reservation === undefined) return accept(stack);
  const old = reservationFromMesos("dynamic", innermost.role, reservation, "reservation");
  if (!old.ok) return old;
  const agree = qualifiersOf({ reservations: [old.value] }).traits?.key === qualifiersOf({ reservations: stack }).traits?.key;
  return agree ? accept(stack) : refuse("'reservation' contradicts 'reservations'");
}

function oldStackFromMesos(role: string, info: Resource_ReservationInfo | undefined): Checked<readonly Reservation[]> {
  if (role === UNRESERVED) return info === undefined ? accept([]) : refuse("'reservation' needs a 'role' other than '*'");
  if (info?.type !== undefined || info?.role !== undefined)
    return refuse("'reservation.type' and 'reservation.role' must not be set; use 'reservations'");
  const reservation = reservationFromMesos(info === undefined ? "static" : "dynamic", role, info ?? {}, "reservation");
  return reservation.ok ? accept([reservation.value]) : reservation;
}

function reservationFromMesos(type: Reservation["type"], role: string, info: Resource_ReservationInfo, field: string): Checked<Reservation> {
  const error = reservationRoleError(role);
  if (error !== undefined) return refuse(error);
  // The old format cannot express the principal or the labels of a static reservation, so they do not identify it.
  if (type === "static") return accept({ type, role, labels: [] });
  const labels = info.labels?.labels ?? [];
  if (labels.length > MAX_LABELS) return refuse(`'${field}.labels' has more than ${MAX_LABELS} labels`);
  if (labels.some(({ key }) => key === undefined)) return refuse(`'${field}.labels' has a label without a key`);
  const length = labels.reduce((sum, { key = "", value = "" }) => sum + key.length + value.length, info.principal?.length ?? 0);
  if (length > MAX_TRAITS_LENGTH) return refuse(`'${field}.principal' and '${field}.labels' have more than ${MAX_TRAITS_LENGTH} characters`);
  return accept({
    type,
    role,
    principal: info.principal,
    labels: labels.map(({ key = "", value }) => (value === undefined ? { key } : { key, value })),
  });
}

function sourceFromMesos(source: Resource_DiskInfo_Source | undefined): Checked<DiskSource | undefined> {
  if (source === undefined) return accept(undefined);
  if (source.type !== SourceType.PATH && source.type !== SourceType.MOUNT) return refuse("'disk.source.type' must be PATH or MOUNT");
  const ofProvider = (["id", "vendor", "metadata", "profile"] as const).find((field) => source[field] !== undefined);
  if (ofProvider !== undefined) return refuse(`'disk.source.${ofProvider}' is for resource providers, which are not supported`);
  const [type, other] = source.type === SourceType.PATH ? (["path", "mount"] as const) : (["mount", "path"] as const);
  if (source[other] !== undefined) return refuse(`'disk.source.${other}' contradicts 'disk.source.type'`);
  const root = source[type]?.root ?? "";
  const error = pathError(root);
  return error === undefined ? accept({ type, root }) : refuse(`'disk.source.${type}.root' ${error}`);
}

function volumeFromMesos({ persistence, volume }: Resource_DiskInfo): Checked<PersistentVolume | undefined> {
  if (persistence === undefined) return volume === undefined ? accept(undefined) : refuse("'disk.volume' needs 'disk.persistence'");
  if (volume === undefined) return refuse("'disk.persistence' needs 'disk.volume'");
  const { id = "", principal } = persistence;
  const idError = volumeIdError(id);
  if (idError !== undefined) return refuse(`'disk.persistence.id' ${idError}`);
  if (principal !== undefined && principal.length > MAX_PRINCIPAL_LENGTH)
    return refuse(`'disk.persistence.principal' is longer than ${MAX_PRINCIPAL_LENGTH} characters`);
  if (volume.hostPath !== undefined) return refuse("'disk.volume.host_path' must not be set on a persistent volume");
  if (volume.image !== undefined || volume.source !== undefined)
    return refuse("'disk.volume.image' and 'disk.volume.source' must not be set on a persistent volume");
  if (volume.mode !== Volume_Mode.RW && volume.mode !== Volume_Mode.RO) return refuse("'disk.volume.mode' must be RW or RO");
  const { containerPath = "" } = volume;
  const error = pathError(containerPath) ?? containerPathError(containerPath);
  if (error !== undefined) return refuse(`'disk.volume.container_path' ${error}`);
  return accept({ id, principal, containerPath, mode: volume.mode === Volume_Mode.RO ? "ro" : "rw" });
}

/** The id names a directory on the agent. */
function volumeIdError(id: string): string | undefined {
  if (id === "") return "must not be empty";
  if (id.length > MAX_ID_BYTES || utf8Length(id) > MAX_ID_BYTES) return `is longer than ${MAX_ID_BYTES} bytes`;
  if (id === "." || id === "..") return `must not be '${id}'`;
  return /[/\\]/.test(id) || /\p{Cc}/u.test(id) || !id.isWellFormed() ? "must not contain a slash, a backslash or a control character" : undefined;
}

function containerPathError(path: string): string | undefined {
  if (path.startsWith("/")) return "must be relative to the sandbox";
  return path.split("/").every((part) => part === "" || part === ".") ? "must not be the sandbox itself" : undefined;
}

function ownerToMesos({ principal, labels }: Reservation): Resource_ReservationInfo {
  return { ...(principal !== undefined && { principal }), ...(labels.length > 0 && { labels: { labels: labels.map((label) => ({ ...label })) } }) };
}

function sourceToMesos({ type, root }: DiskSource): Resource_DiskInfo_Source {
  return type === "path" ? { type: SourceType.PATH, path: { root } } : { type: SourceType.MOUNT, mount: { root } };
}

function volumeToMesos({ id, principal, containerPath, mode }: PersistentVolume): Resource_DiskInfo {
  return {
    persistence: { id, ...(principal !== undefined && { principal }) },
    volume: { containerPath, mode: mode === "ro" ? Volume_Mode.RO : Volume_Mode.RW },
  };
}
