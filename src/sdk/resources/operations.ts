/** Builders for reservations, persistent volumes and the offer operations on them. Frameworks and operators use the same ones. */
import { isVolume, type ResourceEntry, withoutVolume, withTraits } from "../../core/model/resources/resource-entries.ts";
import { reservationsOf } from "../../core/model/resources/resource-traits.ts";
import { type MesosForm, Resources } from "../../core/model/resources/resources.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Offer_Operation, Offer_Operation_Type as OperationType, type Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, listOf, numberOf, objectOf, stringOf } from "../arguments.ts";
import { completeMessage, type DeepPartial } from "../messages.ts";
import { formOf } from "../tasks/matching.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface ReservationOptions {
  readonly role: string;
  /** On a secured cluster a framework must give its own: `session.principal`. */
  readonly principal?: string | undefined;
  /** Reservations with different labels never merge, and tasks that name no reservation do not take one with labels. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

export interface VolumeOptions {
  /** Unique for its role on its agent. */
  readonly id: string;
  /** Where the volume appears, relative to the sandbox. Default `data`. */
  readonly path?: string | undefined;
  /** Several tasks may use it at once. The framework needs the capability SHARED_RESOURCES. Default false. */
  readonly shared?: boolean | undefined;
  /** As for a reservation. */
  readonly principal?: string | undefined;
}

export interface OperationOptions {
  /** With an id, which must be unique among the framework's open operations, it gets `operationUpdate` events. */
  readonly id?: string | undefined;
}

export const DEFAULT_VOLUME_PATH = "data";

/** Returns the resources with a further dynamic reservation. Throws "invalid" for a malformed resource. */
export function reserved(resources: readonly DeepPartial<Resource>[], options: ReservationOptions): Resource[] {
  checkOptions("reserved", options, keys.RESERVATION);
  const given = complete("resources", resources);
  return toMesos(Resources.of(parse(given).entries.map((entry) => withReservation(entry, options))), formOf(given));
}

/** Returns the persistent volume that is made of this reserved disk. Throws "invalid" for a malformed resource. */
export function persistentVolume(disk: DeepPartial<Resource>, options: VolumeOptions): Resource {
  checkOptions("persistentVolume", options, keys.VOLUME);
  const given = complete("disk", [disk]);
  const [entry] = parse(given).entries;
  if (entry?.name !== "disk") throw new MesarchError("invalid", "a persistent volume needs a resource named disk, with a size above zero");
  return toMesos(Resources.of([asVolume(entry, options)]), formOf(given))[0]!;
}

/** `resources` are the result of `reserved`. */
export function reserveOperation(resources: readonly DeepPartial<Resource>[], options: OperationOptions = {}): Offer_Operation {
  checkOptions("reserveOperation", options, keys.OPERATION);
  return { ...header(OperationType.RESERVE, options), reserve: { resources: complete("resources", resources), source: [] } };
}

/** Removes the innermost reservation of each resource. */
export function unreserveOperation(resources: readonly DeepPartial<Resource>[], options: OperationOptions = {}): Offer_Operation {
  checkOptions("unreserveOperation", options, keys.OPERATION);
  return { ...header(OperationType.UNRESERVE, options), unreserve: { resources: complete("resources", resources) } };
}

export function createVolumeOperation(volume: DeepPartial<Resource>, options: OperationOptions = {}): Offer_Operation {
  checkOptions("createVolumeOperation", options, keys.OPERATION);
  return { ...header(OperationType.CREATE, options), create: { volumes: complete("volume", [volume]) } };
}

/** Removes the volume's data. Its disk stays reserved. */
export function destroyVolumeOperation(volume: DeepPartial<Resource>, options: OperationOptions = {}): Offer_Operation {
  checkOptions("destroyVolumeOperation", options, keys.OPERATION);
  return { ...header(OperationType.DESTROY, options), destroy: { volumes: complete("volume", [volume]) } };
}

/** The additional disk must be free, on the same disk as the volume, and have the same reservation. */
export function growVolumeOperation(volume: DeepPartial<Resource>, mebibytes: number, options: OperationOptions = {}): Offer_Operation {
  checkOptions("growVolumeOperation", options, keys.OPERATION);
  const given = complete("volume", [volume]);
  const entry = parse(given).entries.find(isVolume);
  if (entry === undefined) throw new MesarchError("invalid", "volume must be a persistent volume");
  const disk = toMesos(Resources.of([withoutVolume(entry)]), formOf(given))[0]!;
  const addition = { ...disk, scalar: { value: numberOf("mebibytes", mebibytes) } };
  return { ...header(OperationType.GROW_VOLUME, options), growVolume: { volume: given[0], addition } };
}

/** The freed disk stays reserved. */
export function shrinkVolumeOperation(volume: DeepPartial<Resource>, mebibytes: number, options: OperationOptions = {}): Offer_Operation {
  checkOptions("shrinkVolumeOperation", options, keys.OPERATION);
  const shrinkVolume = { volume: complete("volume", [volume])[0], subtract: { value: numberOf("mebibytes", mebibytes) } };
  return { ...header(OperationType.SHRINK_VOLUME, options), shrinkVolume };
}

export function withReservation(entry: ResourceEntry, options: ReservationOptions): ResourceEntry {
  const { role, principal, labels = {} } = objectOf("options", options);
  const pairs = Object.entries(objectOf("labels", labels)).map(([key, value]) => ({ key, value: stringOf(`labels.${key}`, value) }));
  const reservation = { type: "dynamic", role: stringOf("role", role), principal, labels: pairs } as const;
  return withTraits(entry, { reservations: [...reservationsOf(entry), reservation] });
}

export function asVolume(disk: ResourceEntry, options: VolumeOptions): ResourceEntry {
  const { id, path = DEFAULT_VOLUME_PATH, shared = false, principal } = objectOf("options", options);
  return withTraits(disk, { volume: { id: idOf("volume", id), principal, containerPath: stringOf("path", path), mode: "rw" }, shared });
}

/** The old format cannot express a refined reservation. */
export function toMesos(resources: Resources, form: MesosForm): Resource[] {
  const isRefined = resources.entries.some((entry) => reservationsOf(entry).length > 1);
  return resources.toMesos(isRefined ? { ...form, reservations: "refined" } : form);
}

/** Throws "invalid". */
export function parse(resources: readonly Resource[]): Resources {
  const parsed = Resources.fromMesos(resources);
  if (!parsed.ok) throw new MesarchError("invalid", parsed.error);
  return parsed.value;
}

function complete(name: string, resources: readonly DeepPartial<Resource>[]): Resource[] {
  return listOf(name, resources).map((resource, i) => completeMessage<Resource>("mesos.v1.Resource", resource, `${name}[${i}]`));
}

function header(type: OperationType, options: OperationOptions): Pick<Offer_Operation, "type" | "id"> {
  const { id } = objectOf("options", options);
  return { type, ...(id !== undefined && { id: { value: idOf("operation", id) } }) };
}
