/** Writes the events of a streaming response in order. A large event is written one part per event-loop turn, so that other work can run (13.8). */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { Fifo } from "../../util/async/fifo.ts";
import { encoded } from "../../wire/encoded.ts";
import { encodeJsonInParts } from "../../wire/json/index.ts";
import { encodeRecord } from "../../wire/recordio.ts";
import { JSON_TYPE, type MessageFormat } from "./media-types.ts";
import type { Codec } from "./messages.ts";
import type { RecordStream } from "./record-stream.ts";

/** Larger events are not copied into a single buffer. */
const SHORT_BYTES = 512 * 1024;

export class EventStream<T> {
  readonly #records: Pick<RecordStream, "send" | "close" | "abort">;
  readonly #type: Codec<T>;
  readonly #form: MessageFormat;
  readonly #clock: Clock;
  /** The remaining parts of the event that is being written. */
  #parts: Iterator<Uint8Array> | undefined;
  readonly #waiting = new Fifo<T>();
  /** How the stream ends once all events are written. */
  #ending: "close" | "abort" | undefined;

  constructor(records: Pick<RecordStream, "send" | "close" | "abort">, type: Codec<T>, form: MessageFormat, clock: Clock = systemClock) {
    this.#records = records;
    this.#type = type;
    this.#form = form;
    this.#clock = clock;
  }

  send(event: T): void {
    if (this.#parts !== undefined) return void this.#waiting.push(event);
    const { length, parts } = this.#encoded(event);
    if (length <= SHORT_BYTES) return this.#records.send(encodeRecord([...parts][0]!));
    this.#parts = bytesOf(length, parts);
    this.#writeNextPart();
  }

  /** Completes the response after the queued events. */
  close(): void {
    this.#end("close");
  }

  /** Closes the connection after the queued events, without completing the response. */
  abort(): void {
    this.#end("abort");
  }

  #end(ending: "close" | "abort"): void {
    this.#ending ??= ending;
    if (this.#parts === undefined) this.#records[this.#ending]();
  }

  #writeNextPart(): void {
    const { done, value } = this.#parts!.next();
    if (done !== true) {
      this.#records.send(value);
      this.#clock.after(0, () => this.#writeNextPart());
      return;
    }
    this.#parts = undefined;
    while (this.#parts === undefined && this.#waiting.length > 0) this.send(this.#waiting.shift()!);
    if (this.#ending !== undefined) this.#end(this.#ending);
  }

  #encoded(event: T): { readonly length: number; readonly parts: Iterable<string | Uint8Array> } {
    if (this.#form === JSON_TYPE) return encodeJsonInParts(this.#type, event);
    const bytes = encoded(this.#type, event);
    return { length: bytes.length, parts: [bytes] };
  }
}

/** Yields the length prefix and the parts. Small parts are coalesced. */
function* bytesOf(length: number, parts: Iterable<string | Uint8Array>): Generator<Uint8Array, void> {
  yield Buffer.from(`${length}\n`);
  let buffer = Buffer.allocUnsafeSlow(SHORT_BYTES);
  let at = 0;
  for (const part of parts) {
    if (at > 0 && (typeof part !== "string" || at + part.length > buffer.length)) {
      yield buffer.subarray(0, at);
      buffer = Buffer.allocUnsafeSlow(SHORT_BYTES);
      at = 0;
    }
    if (typeof part !== "string") yield part;
    else if (part.length > buffer.length) yield Buffer.from(part, "latin1");
    else at += buffer.write(part, at, "latin1");
  }
  if (at > 0) yield buffer.subarray(0, at);
}
