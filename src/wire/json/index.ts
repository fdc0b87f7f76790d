/** Mesos' JSON, both ways, for every message of its API. Nothing else converts between JSON and messages. */
import { readerOf } from "./decode.ts";
import { writeAround, writerOf } from "./encode.ts";
import { JsonInput, STEP_BYTES } from "./input.ts";
import { messageSteps } from "./steps.ts";

export { double, quote } from "./encode.ts";
export { JsonError } from "./error.ts";

/** Of bytes that are written in parts: a multiple of three, as three bytes are four digits. Texts that are short are cheap to forget. */
const PART_BYTES = 24 * 1024;

/** A message of generated code: `Call`, `Event`, `TaskInfo`. */
export interface MessageType<T> {
  readonly $type: string;
  create(): T;
}

/** On one line, and in ASCII: a character is a byte. */
export function encodeJson<T>(type: MessageType<T>, message: T): string {
  return writerOf(type.$type)(message)!;
}

/** The same in parts of some KiB, where bytes in it are longer, and how long they are together; else in one. */
export function encodeJsonInParts<T>(type: MessageType<T>, message: T): { readonly length: number; readonly parts: Iterable<string> } {
  const { texts, long } = writeAround(type.$type, message);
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
 * @param words bounds the elements, known or not, as `CountingReader` does: each takes memory, however short the text is.
 * @throws JsonError, and nothing else.
 */
export function decodeJson<T>(type: MessageType<T>, text: string | Uint8Array, words = 2 ** 30): T {
  const input = new JsonInput(text, words);
  const message = readerOf(type.$type)(input) as T;
  input.end();
  return message;
}

/** The same in steps of some milliseconds at most. `onRead` receives the number of elements that the message had. */
export function* decodeJsonInSteps<T>(type: MessageType<T>, text: Uint8Array, words: number, onRead?: (words: number) => void): Generator<void, T> {
  const input = new JsonInput(text, words);
  const message = (text.length <= STEP_BYTES ? readerOf(type.$type)(input) : yield* messageSteps(type.$type, input)) as T;
  input.end();
  onRead?.(input.wordsRead);
  return message;
}
