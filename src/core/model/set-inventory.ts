/**
 * The messages with which a framework asks an agent for its volume sets (21.7). They are JSON, and travel like the messages between a
 * framework and an executor. So they need no offer, and also reach an agent that is drained or full.
 */
import { COPY_MESSAGES } from "./volumes/copy-labels.ts";
import type { SetState, SnapshotId } from "./volumes/copy-tasks.ts";

/** The executor id of these messages. A real executor with this id gets them as usual. */
export const INVENTORY_EXECUTOR = "mesarch.inventory";

/** A set takes at most about 40 KiB. */
export const SETS_PER_PAGE = 16;
const MAX_BYTES = 1024 * 1024;

export interface InventoryRequest {
  /** The answer repeats it. */
  readonly id: string;
  /** The `next` of the previous page. */
  readonly from?: string | undefined;
}

export interface InventoryPage extends InventoryRequest {
  /** `HOST:PORT` at which other agents reach this one. */
  readonly address: string;
  /** Only those whose reservation has the framework's principal. The services framework also gets those without one. */
  readonly sets: readonly ListedSet[];
  /** The ids of tasks that are about to create a set, so that the list is not final. */
  readonly creators?: readonly string[] | undefined;
  /** The agent has a set whose record it cannot read. Releases up to 0.8.0 do not report that. */
  readonly isIncomplete?: boolean | undefined;
  /** On the first page: the volumes of that principal's services, with or without a set. Releases up to 0.6.0 list none. */
  readonly volumes?: readonly ListedVolume[] | undefined;
  /** Undefined on the last page. */
  readonly next?: string | undefined;
}

export interface ListedVolume {
  readonly volumeId: string;
  /** From the labels of its reservation. */
  readonly serviceId: string;
  readonly owner: string;
  /** Those of its set, if it has one. */
  readonly lineage?: string | undefined;
  readonly name?: string | undefined;
}

export interface ListedSet {
  /** The id of its first volume. */
  readonly volumeId: string;
  /** From its last instruction. Releases up to 0.5.0 give none. */
  readonly name?: string | undefined;
  /** The role and the owner of its reservation. */
  readonly role: string;
  readonly owner: string;
  /** Its reservation has no principal. Releases up to 0.9.0 do not report that. */
  readonly isOpen?: boolean | undefined;
  /** The MiB of each volume, in the order of their ids. */
  readonly sizes: readonly number[];
  readonly state: SetState;
  readonly snapshots: readonly SnapshotId[];
  readonly replaced: readonly SnapshotId[];
  /** It may have snapshots although none is listed. Releases up to 0.8.0 do not report that. */
  readonly isUnreadable?: boolean | undefined;
  /** The agent with which it last exchanged a snapshot. */
  readonly peer?: string | undefined;
  /** It was the writer of its generation, and its newest snapshot has all of that generation's writes. */
  readonly isHandedOver: boolean;
  /** The task with a `write` instruction that has its volumes. One that is being killed does not count as running, because its index may have moved on. */
  readonly writer?: { readonly taskId: string; readonly isRunning: boolean } | undefined;
  /** A task is about to change its role or its generation. */
  readonly isChanging: boolean;
}

export function encodeInventory(message: InventoryRequest | InventoryPage): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(message));
}

/** Both return undefined for an invalid message. */
export function parseInventoryRequest(data: Uint8Array): InventoryRequest | undefined {
  return parse(data, COPY_MESSAGES.inventoryRequest) as InventoryRequest | undefined;
}

export function parseInventoryPage(data: Uint8Array): InventoryPage | undefined {
  return parse(data, COPY_MESSAGES.inventoryPage) as InventoryPage | undefined;
}

function parse(data: Uint8Array, invalidField: (value: unknown) => string | undefined): unknown {
  if (data.length > MAX_BYTES) return undefined;
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(data));
    return invalidField(value) === undefined ? value : undefined;
  } catch {
    return undefined;
  }
}
