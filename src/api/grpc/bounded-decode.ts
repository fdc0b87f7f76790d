/** Decoding of what strangers send, within bounds (13.4). */
import type { Reader } from "../../wire/protobuf/reader.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { CountingReader, ShortKeysReader, TooManyWords } from "../../wire/counting-reader.ts";
import type { DecodingSteps } from "../transport/decode-turns.ts";

interface Codec<T> {
  decode(input: Reader, length?: number): T;
}

/** Tag of a batch's items: its first field. */
const ITEMS_TAG = (1 << 3) | 2;

/** A deserializer that throws, which gRPC tells the sender and ends its stream with, for messages beyond the bounds. */
export function boundedDecode<T>(codec: Codec<T>, { bytes }: { readonly bytes: number }): (input: Buffer) => T {
  return (input) => {
    if (input.length > bytes) throw new Error(`the message has ${input.length} bytes, and may have at most ${bytes}`);
    return codec.decode(new CountingReader(input, limits.messageWords));
  };
}

export interface SizedItems<T> {
  readonly items: readonly T[];
  /** About what they take in memory: few bytes may become a hundred times as many. */
  readonly size: number;
}

/** Decodes a message that is a batch of items and nothing else, an item at each step. Throws for one beyond the bounds. */
export function* decodeItems<T>(codec: Codec<T>, input: Buffer): DecodingSteps<SizedItems<T>> {
  const reader = new ShortKeysReader(input, limits.messageWords);
  const items: T[] = [];
  while (reader.pos < input.length) {
    const tag = reader.uint32();
    if (tag !== ITEMS_TAG) {
      reader.skip(tag & 7);
      continue;
    }
    if (items.length === limits.messageItems) throw new TooManyWords(limits.messageItems, "items");
    items.push(codec.decode(reader, reader.uint32()));
    yield;
  }
  return { items, size: input.length + (limits.messageWords - reader.left) * limits.wordBytes };
}
