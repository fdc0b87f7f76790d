/** Encodes and decodes the Mesos JSON format for every message of its API. No other module converts between JSON and messages. */
import { readerOf } from "./decode.ts";
import { encodeWithoutLongBytes, writerOf } from "./encode.ts";
import { JsonInput, STEP_BYTES } from "./input.ts";
import { messageSteps } from "./steps.ts";

export { double, quote } from "./encode.ts";
export { JsonError } from "./error.ts";

/** The part size for long `bytes` values: a multiple of 3, so that parts need no Base64 padding. Short strings are cheap to garbage-collect. */
const PART_BYTES = 24 * 1024;

/** A generated message type, such as `Call`, `Event` or `TaskInfo`. */
export interface MessageType<T> {
  readonly $type: string;
  create(): T;
}

/** The result is a single line of ASCII, so its length equals its size in bytes. */
export function encodeJson<T>(type: MessageType<T>, message: T): string {
  return writerOf(type.$type)(message)!;
}

/** Like `encodeJson`, but splits long `bytes` values into parts of a few KiB. Also returns the total length. Other messages are one part. */
export function encodeJsonInParts<T>(type: MessageType<T>, message: T): { readonly length: number; readonly parts: Iterable<string> } {
  const { texts, long } = encodeWithoutLongBytes(type.$type, message);
  const length = texts.reduce((sum, text) => sum + text.length, 0) + long.reduce((sum, bytes) => sum + 4 * Math.ceil(bytes.length / 3), 0);
  return { length, parts: long.length === 0 ? texts : joined(texts, long) };
}

function* joined(texts: readonly string[], long: readonly Uint8Array[]): Generator<string, void> {
  for (const [i, text] of texts.entries()) {
    yield text;
    const bytes = long[i] ?? new Uint8Array();
    for (let at = 0; at < bytes.length; at += PART_BYTES) {
      yield Buffer.from(bytes.buffer, bytes.byteOffset + at, Math.min(PART_BYTES, bytes.length - at)).toString("base64");
    }
  }
}

/**
 * @param maxElements limits the number of elements, known or not, as `CountingReader` does. Each uses memory, however short its JSON is.
 * @throws JsonError, and no other error.
 */
export function decodeJson<T>(type: MessageType<T>, text: string | Uint8Array, maxElements = 2 ** 30): T {
  const input = new JsonInput(text, maxElements);
  const message = readerOf(type.$type)(input) as T;
  input.end();
  return message;
}

/** Like `decodeJson`, but yields after at most a few milliseconds of work. `onRead` receives the number of elements in the message. */
export function* decodeJsonInSteps<T>(
  type: MessageType<T>,
  text: Uint8Array,
  maxElements: number,
  onRead?: (maxElements: number) => void,
): Generator<void, T> {
  const input = new JsonInput(text, maxElements);
  const message = (text.length <= STEP_BYTES ? readerOf(type.$type)(input) : yield* messageSteps(type.$type, input)) as T;
  input.end();
  onRead?.(input.elementsRead);
  return message;
}
