import { Writer } from "./protobuf/writer.ts";

/** The encoder interface of generated message types. */
export interface Encoder<T> {
  encode(message: T, writer?: Writer): Writer;
}

/** A writer that has grown beyond this is not kept. */
const MAX_REUSED_BYTES = 64 * 1024;

/** A new writer would allocate a buffer for each doubling of its size. Absent while it is in use, and after it has failed. */
let idleWriter: Writer | undefined;

export function encoded<T>(type: Encoder<T>, message: T): Uint8Array<ArrayBuffer> {
  const writer = idleWriter ?? new Writer();
  idleWriter = undefined;
  const bytes = type.encode(message, writer).finish();
  if (bytes.length <= MAX_REUSED_BYTES) idleWriter = writer;
  return bytes;
}
