/** What a master takes in one call: a larger one would only break the stream, again with each repetition. */
import { MesarchError } from "../../util/base/errors.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { CountingReader, TooManyWords } from "../../wire/counting-reader.ts";
import { NumberedCall } from "../../wire/gen/mesarch/v1/scheduler.ts";

/** Tag and length around a call in its message. */
const FRAME_BYTES = 8;

/** The error for a call that no master takes; undefined when it is within the bounds. `bytes`: the encoded NumberedCall. */
export function beyondBounds(kind: string, bytes: Uint8Array): MesarchError | undefined {
  if (bytes.length + FRAME_BYTES > limits.callBytes) {
    return tooLarge(`${kind} is too large: it has ${bytes.length} bytes, and must have fewer than ${limits.callBytes}`);
  }
  // An element takes a byte at least, so only large calls have to be counted.
  if (bytes.length <= limits.callWords || isReadable(bytes)) return undefined;
  return tooLarge(`${kind} is too large: it has more than ${limits.callWords} elements (fields, resources, variables and so on)`);
}

function isReadable(bytes: Uint8Array): boolean {
  try {
    NumberedCall.decode(new CountingReader(bytes, limits.callWords));
    return true;
  } catch (error) {
    if (error instanceof TooManyWords) return false;
    throw error;
  }
}

function tooLarge(message: string): MesarchError {
  return new MesarchError("invalid", message, {
    remedy: "Make the call smaller, for example by launching some of the tasks on the agent's next offer.",
  });
}
