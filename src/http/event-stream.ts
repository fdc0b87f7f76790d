/** The events of one answer without end, in order. One with much data is written a part in each turn, as others wait meanwhile (13.8). */
import { type Clock, systemClock } from "../async/clock.ts";
import { Fifo } from "../async/fifo.ts";
import { encoded } from "../wire/encoded.ts";
import { encodeJsonInParts } from "../wire/json/index.ts";
import { encodeRecord } from "../wire/recordio.ts";
import { JSON_TYPE, type MessageForm } from "./media-types.ts";
import type { Codec } from "./messages.ts";
import type { RecordStream } from "./record-stream.ts";

/** Beyond it an event is not copied together. */
const SHORT_BYTES = 512 * 1024;

export class EventStream<T> {
  readonly #records: Pick<RecordStream, "send" | "close" | "abort">;
  readonly #type: Codec<T>;
  readonly #form: MessageForm;
  readonly #clock: Clock;
  /** What is left of the event that is being written. */
  #parts: Iterator<Uint8Array> | undefined;
  readonly #waiting = new Fifo<T>();
  /** How the stream ends once all events are written. */
  #ending: "close" | "abort" | undefined;

  constructor(records: Pick<RecordStream, "send" | "close" | "abort">, type: Codec<T>, form: MessageForm, clock: Clock = systemClock) {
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
    this.#writeOn();
  }

  /** Ends it after what was sent. */
  close(): void {
    this.#end("close");
  }

  /** Closes the connection after what was sent, without completing the response. */
  abort(): void {
    this.#end("abort");
  }

  #end(ending: "close" | "abort"): void {
    this.#ending ??= ending;
    if (this.#parts === undefined) this.#records[this.#ending]();
  }

  #writeOn(): void {
    const { done, value } = this.#parts!.next();
    if (done !== true) {
      this.#records.send(value);
      this.#clock.after(0, () => this.#writeOn());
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

/** Short parts are put together. */
function* bytesOf(length: number, parts: Iterable<string | Uint8Array>): Generator<Uint8Array, void> {
  yield Buffer.from(`${length}\n`);
  let room = Buffer.allocUnsafeSlow(SHORT_BYTES);
  let at = 0;
  for (const part of parts) {
    if (at > 0 && (typeof part !== "string" || at + part.length > room.length)) {
      yield room.subarray(0, at);
      room = Buffer.allocUnsafeSlow(SHORT_BYTES);
      at = 0;
    }
    if (typeof part !== "string") yield part;
    else if (part.length > room.length) yield Buffer.from(part, "latin1");
    else at += room.write(part, at, "latin1");
  }
  if (at > 0) yield room.subarray(0, at);
}
