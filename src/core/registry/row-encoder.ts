/** The interface between the changes of a step and the writes that etcd receives. */
import type { Change } from "./change.ts";

/** One operation of an etcd transaction. */
export interface EncodedWrite {
  readonly key: string;
  /** Absent for a deletion. */
  readonly value?: Uint8Array;
  /** True if the key is known not to exist before this write. */
  readonly creates: boolean;
  /** The change that this write stores, for telemetry. Absent for a deletion. */
  readonly change?: Change;
}

export interface RowEncoder {
  /** The size in bytes of a change whose record is written whole. Limits apply to this size, also if only a state row is written (3.9). */
  sizeOf(change: Change): number;
  /** Encodes one atom. `previous[i]` is the record that `changes[i]` replaced. */
  encode(changes: readonly Change[], previous: readonly Change["record"][]): EncodedWrite[];
}

/** The protobuf framing of one operation. */
const OVERHEAD_BYTES = 16;

export function sizeOfWrite(key: string, value: Uint8Array | undefined): number {
  return key.length + (value?.length ?? 0) + OVERHEAD_BYTES;
}

export function keyOfWrite({ key }: EncodedWrite): string {
  return key;
}

export function effectOfWrite({ value, creates }: EncodedWrite): "create" | "update" | "delete" {
  if (value === undefined) return "delete";
  return creates ? "create" : "update";
}
