/** Decoding of a batch of scheduler calls: one that is too much to read is refused by itself, and the stream goes on. */
import type { ReceivedCall } from "./scheduler-stream.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { CountingReader, TooManyWords } from "../../wire/counting-reader.ts";
import { NumberedCall } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { Call } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { SINGLE_STEP_BYTES, decodeInSteps, SteppedReader } from "../../wire/protobuf-steps.ts";
import type { DecodingSteps } from "../transport/decode-turns.ts";

export interface ReceivedCalls {
  readonly calls: readonly ReceivedCall[];
  /** What they were encoded in. */
  readonly bytes: number;
  /** The memory of their decoded elements. */
  readonly size: number;
}

/** `SchedulerCalls.calls` and `NumberedCall.number`: field number and wire type. */
const CALLS_TAG = (1 << 3) | 2;
const NUMBER_TAG = 1 << 3;
/** Tag and length of each call, and some that a newer client may add. */
const FRAMING_WORDS = 2 * limits.messageItems + 64;
/** A call begins with its number. */
const NUMBER_WORDS = 16;
/** `NumberedCall.call`. */
const CALL_TAG = (2 << 3) | 2;
/** What stands next to it: a few short fields, the largest write to a store, and some that a newer client may add. */
const BESIDES_WORDS = 4_096;

/** A call at each step, or a part of one. Throws for what is no such message or has too many calls. */
export function* decodeCalls(input: Buffer): DecodingSteps<ReceivedCalls> {
  const calls: ReceivedCall[] = [];
  const reader = new SteppedReader(input, limits.messageWords);
  let framing = FRAMING_WORDS;
  let words: number = limits.messageWords;
  while (reader.pos < input.length) {
    reader.left = framing;
    const tag = reader.uint32();
    if (tag !== CALLS_TAG) {
      reader.skip(tag & 7);
      framing = reader.left;
      continue;
    }
    const length = reader.uint32();
    framing = reader.left;
    if (calls.length === limits.messageItems) throw new TooManyWords(limits.messageItems, "items");
    const end = reader.pos + length;
    if (end > input.length) throw new RangeError("a call goes beyond the end of its message");
    const bytes = input.subarray(reader.pos, end);
    const budget = Math.min(words, limits.callWords);
    reader.left = budget;
    calls.push((yield* decodeCall(reader, bytes)) ?? refusal(bytes, budget));
    words -= budget - Math.max(0, reader.left);
    reader.pos = end;
    yield;
  }
  return { calls, bytes: input.length, size: (limits.messageWords - words) * limits.wordBytes };
}

/** Undefined when it has more elements than the reader has left. */
function* decodeCall(reader: SteppedReader, bytes: Uint8Array): DecodingSteps<NumberedCall | undefined> {
  try {
    return bytes.length <= SINGLE_STEP_BYTES ? NumberedCall.decode(reader, bytes.length) : yield* longCall(reader, bytes);
  } catch (error) {
    if (error instanceof TooManyWords) return undefined;
    throw error;
  }
}

/** Its `call` is what may be long. */
function* longCall(reader: SteppedReader, bytes: Uint8Array): DecodingSteps<NumberedCall> {
  const start = reader.pos;
  const besides: Uint8Array[] = [];
  let call: Call | undefined;
  while (reader.pos < start + bytes.length) {
    const from = reader.pos - start;
    const tag = reader.uint32();
    if (tag === CALL_TAG) call = yield* decodeInSteps(Call, reader, reader.uint32());
    else {
      reader.skip(tag & 7);
      if (besides.push(bytes.subarray(from, reader.pos - start)) > BESIDES_WORDS) throw new TooManyWords(BESIDES_WORDS);
    }
  }
  return { ...NumberedCall.decode(new CountingReader(Buffer.concat(besides), BESIDES_WORDS)), call };
}

/** One that calls before it in the same message left no room for may come again in another. */
function refusal(call: Uint8Array, budget: number): ReceivedCall {
  const number = numberOf(call);
  if (budget < limits.callWords) return { number, code: 503, message: "too much in one message; try again" };
  return { number, code: 400, message: `more than ${limits.callWords} elements in one call: split it` };
}

function numberOf(call: Uint8Array): number {
  const reader = new CountingReader(call, NUMBER_WORDS);
  for (let tag = reader.uint32(); tag !== NUMBER_TAG; tag = reader.uint32()) reader.skip(tag & 7);
  return Number(reader.uint64());
}
