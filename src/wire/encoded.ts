/** Encodes messages with one shared buffer. Growing a new buffer for each message would double the encoding time. */
import { BinaryWriter } from "@bufbuild/protobuf/wire";

/** A buffer that grows beyond this size is discarded after use. */
const MAX_REUSED_BYTES = 1024 * 1024;

/** The encoder interface of generated message types. */
export interface Encoder<T> {
  encode(message: T, writer?: BinaryWriter): BinaryWriter;
}

let writer = new BinaryWriter();

export function encoded<T>(type: Encoder<T>, message: T): Uint8Array<ArrayBuffer> {
  let isReusable = false;
  try {
    const bytes = type.encode(message, writer).finish();
    isReusable = bytes.length <= MAX_REUSED_BYTES;
    return bytes;
  } finally {
    // After a failure, the writer still contains part of the message.
    if (!isReusable) writer = new BinaryWriter();
  }
}
