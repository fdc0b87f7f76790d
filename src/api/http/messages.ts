/** Encodes and decodes Mesos messages as JSON or protobuf, with size limits. */
import type { Reader } from "../../wire/protobuf/reader.ts";
import { systemClock } from "../../util/async/clock.ts";
import { type DecodingSteps, DecodeTurns, Undecoded } from "../transport/decode-turns.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { encoded, type Encoder } from "../../wire/encoded.ts";
import { decodeJsonInSteps, encodeJson, type MessageType } from "../../wire/json/index.ts";
import { decodeAdaptively, SteppedReader } from "../../wire/protobuf-steps.ts";
import { encodeRecord } from "../../wire/recordio.ts";
import { JSON_TYPE, type MessageFormat } from "./media-types.ts";
import { HttpError } from "./http-error.ts";
import { charge } from "./body.ts";
import type { Exchange } from "./exchange.ts";

export type Codec<T> = MessageType<T> & Encoder<T> & { decode(input: Reader): T };

const turns = new DecodeTurns(systemClock);

/**
 * Decodes in turns with other callers (13.8), and charges the elements to the request (13.12). `maxElements` limits their number.
 * Rejects with an `HttpError` if the message is invalid or exceeds the caller's share.
 */
export function decodeMessage<T>(
  exchange: Exchange,
  type: Codec<T>,
  form: MessageFormat,
  body: Uint8Array,
  maxElements: number = limits.callWords,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const steps = function* (): DecodingSteps<T> {
    let read = 0;
    const message = yield* decoding(type, form, body, maxElements, (count) => (read = count));
    charge(exchange.bodyMemory, read * limits.wordBytes);
    return message;
  };
  turns.add(promise, new Undecoded(body.length, steps()), (message) => resolve(message as T), reject, exchange.consumer.key);
  return promise;
}

function* decoding<T>(
  type: Codec<T>,
  form: MessageFormat,
  body: Uint8Array,
  maxElements: number,
  onRead: (maxElements: number) => void,
): DecodingSteps<T> {
  try {
    if (form === JSON_TYPE) return yield* decodeJsonInSteps(type, body, maxElements, onRead);
    const reader = new SteppedReader(body, maxElements);
    const message = yield* decodeAdaptively(type, reader);
    onRead(maxElements - reader.left);
    return message;
  } catch (error) {
    throw new HttpError(400, `The body cannot be read as ${form === JSON_TYPE ? "JSON" : "protobuf"}: ${(error as Error).message}`);
  }
}

/** Encodes a message as a RecordIO record. */
export function encodeRecordOf<T>(type: Codec<T>, form: MessageFormat, message: T): Uint8Array {
  return encodeRecord(form === JSON_TYPE ? encodeJson(type, message) : encoded(type, message));
}
