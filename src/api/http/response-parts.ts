/** Encodes a response of an operator API, in the requested format, from partial messages that merge into one. */
import { memoized } from "../../util/base/memoized.ts";
import { encoded } from "../../wire/encoded.ts";
import { encodeJson } from "../../wire/json/index.ts";
import { JsonParts, type ListField } from "./json-parts.ts";
import { JSON_TYPE, type MessageFormat } from "./media-types.ts";
import type { Codec } from "./messages.ts";

/** Encodes the parts of one response. */
export type WriteParts<R> = (form: MessageFormat, parts: AsyncIterable<R>) => AsyncIterable<string | Uint8Array>;

/** @param lists The list fields of each response type that has any. */
export function partsWriter<R extends { readonly type?: number | undefined }>(
  codec: Codec<R>,
  types: Readonly<Record<string, number>>,
  lists: ReadonlyMap<number | undefined, readonly ListField<R>[]>,
): WriteParts<R> {
  const names = new Map<number | undefined, string>(Object.entries(types).map(([name, type]) => [type, name]));
  const bytesOf = memoized((part: R) => encoded(codec, part));

  /** Concatenated protobuf messages decode as the merged message. */
  async function* asProtobuf(parts: AsyncIterable<R>): AsyncGenerator<Uint8Array, void> {
    for await (const part of parts) yield bytesOf(part);
  }

  async function* asJson(parts: AsyncIterable<R>): AsyncGenerator<string | Uint8Array, void> {
    let writer: JsonParts<R> | undefined;
    for await (const part of parts) {
      const fields = lists.get(part.type);
      if (fields === undefined) return yield encodeJson(codec, part);
      if (writer === undefined) yield `{"type":"${names.get(part.type)}",`;
      writer ??= new JsonParts(fields);
      yield writer.add(part);
    }
    if (writer !== undefined) yield `${writer.end()}}`;
  }

  return (form, parts) => (form === JSON_TYPE ? asJson(parts) : asProtobuf(parts));
}
