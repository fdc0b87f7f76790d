/**
 * An agent's dynamic reservations and persistent volumes, called its reservations for short (15.1). The leader and the agent both
 * use these functions, so the same operations give them the same total.
 */
import type { Reservations } from "../../../wire/gen/mesarch/v1/operations.ts";
import type { Offer_Operation } from "../../../wire/gen/mesos/v1/mesos.ts";
import { accept, type Checked, refuse } from "../checked.ts";
import { measure } from "../bounds/message-size.ts";
import { isVolume, type ResourceEntry, type VolumeEntry, withTraits } from "./resource-entries.ts";
import { type Conversion, Resources } from "./resources.ts";

/** Entries that one error message lists. */
const LISTED_ENTRIES = 5;
/** An upper estimate of the encoded size of a field without its text. */
const BYTES_PER_ELEMENT = 8;

export function readReservations(reservations: Reservations | undefined): Checked<Resources> {
  const read = Resources.fromMesos(reservations?.resources ?? []);
  return read.ok ? accept(read.value.dynamic()) : read;
}

export function writeReservations(version: number, reserved: Resources, generation = 0): Reservations {
  return { version, resources: reserved.toMesos({ reservations: "refined" }), generation };
}

/** Combines the resources that an agent was started with and its reservations. Refuses a change that removed reserved ones (15.7). */
export function totalWith(configured: Resources, reserved: Resources): Checked<Resources> {
  if (reserved.isEmpty) return accept(configured);
  const needed = reserved.asReported();
  const missing = needed.filter((entry) => !configured.contains(Resources.of([entry])));
  if (missing.isEmpty) return configured.apply({ consumed: needed, converted: reserved });
  const affected = reserved.filter((entry) => sharesIdentity(Resources.of([entry]).asReported(), missing));
  return refuse(
    `the agent's resources must include ${listOf(missing)}, which is reserved or holds volumes: ${listOf(affected)}. ` +
      "Start the agent with its previous --resources, destroy these volumes and release these reservations " +
      "(`mesarch volume destroy`, `mesarch unreserve`), and then change its resources",
  );
}

/** Returns the reservations after an operation. */
export function reservationsAfter(reserved: Resources, { consumed, converted }: Conversion): Checked<Resources> {
  return reserved.apply({ consumed: consumed.dynamic(), converted: converted.dynamic() });
}

/** A request may name any creator and container path for an existing volume. This replaces them with the recorded ones. */
export function withRecordedVolumes({ consumed, converted }: Conversion, reserved: Resources): Conversion {
  if (consumed.volumes().length === 0) return { consumed, converted };
  const recorded = new Map(reserved.volumes().map((volume) => [volumeName(volume), volume.traits.volume]));
  const replace = (entry: ResourceEntry): ResourceEntry => {
    const volume = isVolume(entry) ? recorded.get(volumeName(entry)) : undefined;
    return volume === undefined ? entry : withTraits(entry, { volume });
  };
  return { consumed: Resources.of(consumed.entries.map(replace)), converted: Resources.of(converted.entries.map(replace)) };
}

/** Role and id identify a volume on its agent, whatever its size. */
export function volumeName({ role, traits }: VolumeEntry): string {
  return `${role} ${traits.volume.id}`;
}

/** Whether both have an entry of the same identity, whatever the amounts. */
export function sharesIdentity(a: Resources, b: Resources): boolean {
  return a.add(b).entries.length < a.entries.length + b.entries.length;
}

/** Estimates the encoded size, which also bounds the cost of decoding it. */
export function operationBytes(message: Offer_Operation | Reservations | undefined): number {
  const { bytes, elements } = measure(message);
  return bytes + BYTES_PER_ELEMENT * elements;
}

function listOf({ entries }: Resources): string {
  const more = entries.length - LISTED_ENTRIES;
  return Resources.of(entries.slice(0, LISTED_ENTRIES)).toString() + (more > 0 ? ` and ${more} more` : "");
}
