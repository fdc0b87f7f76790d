/**
 * Plans for tasks that keep their data in a persistent volume. The resources of the task are reserved together with the volume, under
 * a label with its id, so that a later task finds room beside its data.
 */
import { assign, isGeneralPurpose, remainderAfter } from "../../core/model/resources/fits.ts";
import { isVolume, type ResourceEntry, type VolumeEntry, withoutVolume, withTraits, withValue } from "../../core/model/resources/resource-entries.ts";
import { reservationsOf, UNRESERVED } from "../../core/model/resources/resource-traits.ts";
import { type MesosForm, Resources } from "../../core/model/resources/resources.ts";
import { THOUSANDTHS } from "../../core/model/resources/scalars.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Offer, Offer_Operation, Resource, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, numberOf, objectOf, stringOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import { formOf, isExact, readable } from "../tasks/matching.ts";
import { resourcesOf } from "../tasks/tasks.ts";
import type { LaunchPlan } from "../tracker/types.ts";
import {
  asVolume,
  createVolumeOperation,
  destroyVolumeOperation,
  type OperationOptions,
  parse,
  reserveOperation,
  toMesos,
  unreserveOperation,
  type VolumeOptions,
  withReservation,
} from "./operations.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

/** The label of a reservation that belongs to a volume. Its value is the volume's id. */
export const VOLUME_LABEL = "mesarch.volume";

export type OfferedResources = Pick<Offer, "resources" | "allocationInfo" | "executorIds">;

export interface FeedbackOptions {
  /** Requests `operationUpdate` events. The operations get the ids `<operationId>.reserve`, `.create`, `.destroy` and `.unreserve`. */
  readonly operationId?: string | undefined;
}

export interface NewVolumeOptions extends VolumeOptions, FeedbackOptions {
  /** MiB. On a MOUNT disk it is the least size, and the volume takes the whole disk. */
  readonly size: number;
  /** The kind of disk. Default `root`, which holds the agent's work directory. */
  readonly disk?: "root" | "path" | "mount" | undefined;
}

export interface VolumeUse {
  readonly id: string;
  /** Relative to the sandbox. Default: the path with which the volume was created. */
  readonly path?: string | undefined;
  /** The task then runs in a container. Default false. */
  readonly readOnly?: boolean | undefined;
}

/** Returns the volume with this id, if the offer has it. A volume is not offered while a task uses it, unless it is shared. */
export function findVolume(offer: OfferedResources, id: string): Resource | undefined {
  const { available, form } = read(offer);
  const volume = volumeIn(available, id);
  return volume && toMesos(Resources.of([volume]), form)[0];
}

/**
 * Plans RESERVE and CREATE for a task and its new volume. Returns undefined if they do not fit the offer, or if the offer already has
 * the volume. Throws "invalid" for an offer of the role `*`, which cannot reserve.
 */
export function planNewVolume(offer: OfferedResources, task: DeepPartial<TaskInfo>, options: NewVolumeOptions): LaunchPlan | undefined {
  checkOptions("planNewVolume", options, keys.NEW_VOLUME);
  const { id, principal } = objectOf("options", options);
  const { available, form } = read(offer);
  const role = form.allocationRole ?? UNRESERVED;
  if (role === UNRESERVED) {
    throw new MesarchError("invalid", "a persistent volume needs an offer for a role other than *", { remedy: "Set framework.roles." });
  }
  if (volumeIn(available, id) !== undefined) return undefined;
  const { exact, plain, rest } = demandOf(offer, task, available);
  // Only a framework with RESERVATION_REFINEMENT may refine the reservation of a parent role.
  const usable = rest?.filter((entry) => form.reservations === "refined" || entry.role === role || entry.role === UNRESERVED);
  const disk = usable && chooseDisk(usable, options);
  const taken = disk && assign(usable.subtract(disk)!, plain);
  if (disk === undefined || !(taken instanceof Resources)) return undefined;
  const reserve = (entry: ResourceEntry): ResourceEntry =>
    entry.role === role ? entry : withReservation(entry, { role, principal, labels: { [VOLUME_LABEL]: id } });
  const unreserved = taken.add(disk).filter((entry) => entry.role !== role);
  const volume = Resources.of([asVolume(reserve(disk.entries[0]!), options)]);
  const reservation = toMesos(Resources.of(unreserved.entries.map(reserve)), form);
  return {
    operations: [
      ...(reservation.length === 0 ? [] : [reserveOperation(reservation, feedback(options, "reserve"))]),
      createVolumeOperation(toMesos(volume, form)[0]!, feedback(options, "create")),
    ],
    task: { ...task, resources: [...exact, ...toMesos(Resources.of(taken.entries.map(reserve)).add(volume), form)] },
  };
}

/**
 * Plans a task on existing volumes. It takes what was reserved with them first. Returns undefined if the offer lacks a volume, or if
 * the task does not fit.
 */
export function planOnVolume(offer: OfferedResources, task: DeepPartial<TaskInfo>, uses: VolumeUse | readonly VolumeUse[]): LaunchPlan | undefined {
  checkOptions("planOnVolume", uses, keys.VOLUME_USE);
  const { available, form } = read(offer);
  const wanted = [uses].flat().map((use) => objectOf("volume", use));
  const volumes = wanted.flatMap(({ id, path, readOnly = false }) => {
    const found = volumeIn(available, id);
    if (found === undefined) return [];
    const containerPath = stringOf("path", path ?? found.traits.volume.containerPath);
    return [withTraits(found, { volume: { ...found.traits.volume, containerPath, mode: readOnly ? "ro" : "rw" } })];
  });
  const { exact, plain, rest } = demandOf(offer, task, available);
  if (rest === undefined || volumes.length < wanted.length) return undefined;
  const earmarked = rest.entries.filter(
    (entry) => !isVolume(entry) && entry.traits?.source === undefined && wanted.some(({ id }) => belongsTo(entry, id)),
  );
  const taken = assign(rest, plain, earmarked);
  if (typeof taken === "string") return undefined;
  return { operations: [], task: { ...task, resources: [...exact, ...toMesos(taken.add(Resources.of(volumes)), form)] } };
}

/**
 * Plans DESTROY for the volume and UNRESERVE for what was reserved with it. Returns undefined if the offer has neither. It also releases
 * a reservation whose volume is not in the offer, so call it only for a volume that is no longer wanted.
 */
export function planDestroyVolume(offer: OfferedResources, id: string, options: FeedbackOptions = {}): Offer_Operation[] | undefined {
  checkOptions("planDestroyVolume", options, keys.FEEDBACK);
  const { available, form } = read(offer);
  const volume = volumeIn(available, id);
  const own = available.entries.filter((entry) => (entry === volume || !isVolume(entry)) && belongsTo(entry, id));
  const reservation = toMesos(Resources.of(own.map(withoutVolume)), form);
  const operations = [
    ...(volume === undefined ? [] : [destroyVolumeOperation(toMesos(Resources.of([volume]), form)[0]!, feedback(options, "destroy"))]),
    ...(reservation.length === 0 ? [] : [unreserveOperation(reservation, feedback(options, "unreserve"))]),
  ];
  return operations.length === 0 ? undefined : operations;
}

/** Returns one entry. A volume cannot span reservations. `earmarked` entries are preferred, then the most specific reservation, and then the smallest disk that fits. */
export function chooseDisk(
  available: Resources,
  { size, disk = "root" }: Pick<NewVolumeOptions, "size" | "disk">,
  earmarked: readonly ResourceEntry[] = [],
): Resources | undefined {
  const value = Math.round(numberOf("size", size) * THOUSANDTHS);
  if (value === 0) throw new MesarchError("invalid", "the size of a volume must be above zero");
  if (!["root", "path", "mount"].includes(disk)) throw new MesarchError("invalid", "disk must be root, path or mount");
  const [best] = available.entries
    .flatMap((entry) => (entry.kind === "scalar" && entry.name === "disk" && entry.value >= value ? [entry] : []))
    .filter((entry) => (entry.traits?.source?.type ?? "root") === disk)
    .filter((entry) => earmarked.includes(entry) || isGeneralPurpose(withTraits(entry, { source: undefined })))
    .toSorted(
      (a, b) =>
        Number(earmarked.includes(b)) - Number(earmarked.includes(a)) || reservationsOf(b).length - reservationsOf(a).length || a.value - b.value,
    );
  return best && Resources.of([disk === "mount" ? best : withValue(best, value)]);
}

export function belongsTo(entry: ResourceEntry, id: string): boolean {
  return (
    reservationsOf(entry)
      .at(-1)
      ?.labels.some(({ key, value }) => key === VOLUME_LABEL && value === id) === true
  );
}

/** An offer also has the volumes of parent roles, whose ids may be the same. */
function volumeIn(available: Resources, id: string): VolumeEntry | undefined {
  const matching = available.volumes().filter(({ traits }) => traits.volume.id === idOf("volume", id));
  return matching.toSorted((a, b) => b.role.length - a.role.length)[0];
}

function read(offer: OfferedResources): { readonly available: Resources; readonly form: MesosForm } {
  const { resources } = resourcesOf("offer", offer);
  const form = formOf(resources);
  return { available: readable(resources), form: { ...form, allocationRole: offer.allocationInfo?.role ?? form.allocationRole } };
}

/** `rest` is the offer without what the task names exactly and without a new executor, or undefined if those do not fit. */
function demandOf(
  offer: OfferedResources,
  task: DeepPartial<TaskInfo>,
  available: Resources,
): { readonly exact: Resource[]; readonly plain: Resources; readonly rest: Resources | undefined } {
  const { resources } = resourcesOf("task", task);
  const exact = resources.filter(isExact);
  const isRunning = offer.executorIds?.some(({ value }) => value === task.executor?.executorId?.value);
  const ofExecutor = isRunning ? [] : resourcesOf("task.executor", task.executor ?? {}).resources;
  return { exact, plain: parse(resources.filter((one) => !isExact(one))), rest: remainderAfter(available, parse([...exact, ...ofExecutor])) };
}

function feedback({ operationId }: FeedbackOptions, step: string): OperationOptions {
  return operationId === undefined ? {} : { id: `${idOf("operation", operationId)}.${step}` };
}
