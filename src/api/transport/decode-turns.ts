/**
 * What others send is decoded for some milliseconds in each turn of the event loop, however many send at once: timers and
 * heartbeats have theirs in between (13.8). Until then a message is the bytes that it came in.
 */
import type { Clock } from "../../util/async/clock.ts";
import { FairQueue } from "../../util/base/fair-queue.ts";

/** For short messages, and again for long ones; the last step may take longer. */
const TURN_MS = 5;
/** So many take 2 ms at most: such a message waits for no longer one, and for nothing while the turn has time. */
const SHORT_BYTES = 16 * 1024;

/** Decodes some of a message at each step, and returns it with the last. Throws for what is no such message. */
export type DecodingSteps<T> = Generator<void, T>;

/** What is received in place of a message. */
export class Undecoded {
  readonly bytes: number;
  readonly steps: DecodingSteps<unknown>;

  constructor(bytes: number, steps: DecodingSteps<unknown>) {
    this.bytes = bytes;
    this.steps = steps;
  }
}

/** Makes a deserializer whose messages are decoded in turns. */
export function inTurns<T>(decode: (input: Buffer) => DecodingSteps<T>): (input: Buffer) => Undecoded {
  return (input) => new Undecoded(input.length, decode(input));
}

interface Waiting {
  readonly party: string;
  readonly steps: DecodingSteps<unknown>;
  readonly decoded: (message: unknown) => void;
  readonly failed: (error: unknown) => void;
}

/** Callers take turns message by message, so only one message is partly decoded at a time (13.17). */
class Lane {
  /** By their calls: each has one at most, as it is read no further meanwhile. */
  readonly #byCall = new Map<object, Waiting>();
  readonly #order = new FairQueue<object>();
  #current: object | undefined;

  get size(): number {
    return this.#byCall.size;
  }

  set(call: object, waiting: Waiting): void {
    this.#byCall.set(call, waiting);
    this.#order.add(waiting.party, call);
  }

  delete(call: object): void {
    const waiting = this.#byCall.get(call);
    if (waiting === undefined) return;
    this.#byCall.delete(call);
    this.#order.delete(waiting.party, call);
    if (this.#current === call) this.#current = undefined;
  }

  /** Yields the same message until it is deleted. */
  *[Symbol.iterator](): Generator<[object, Waiting], void> {
    while ((this.#current ??= this.#order.take()) !== undefined) yield [this.#current, this.#byCall.get(this.#current)!];
  }
}

export class DecodeTurns {
  readonly #clock: Clock;
  readonly #short = new Lane();
  readonly #long = new Lane();
  #leftMs = TURN_MS;
  #awaitsTurn = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Messages that wait. */
  get size(): number {
    return this.#short.size + this.#long.size;
  }

  /** `party` identifies the caller. */
  add(call: object, { bytes, steps }: Undecoded, decoded: (message: unknown) => void, failed: (error: unknown) => void, party: string = ""): void {
    const isShort = bytes <= SHORT_BYTES;
    (isShort ? this.#short : this.#long).set(call, { party, steps, decoded, failed });
    this.#awaitTurn();
    if (isShort) this.#decode(this.#short);
  }

  /** The call is over. */
  forget(call: object): void {
    this.#short.delete(call);
    this.#long.delete(call);
  }

  #awaitTurn(): void {
    if (this.#awaitsTurn) return;
    this.#awaitsTurn = true;
    this.#clock.after(0, () => {
      this.#awaitsTurn = false;
      this.#leftMs = TURN_MS;
      this.#decode(this.#long);
      this.#leftMs = TURN_MS;
      this.#decode(this.#short);
      if (this.size > 0) this.#awaitTurn();
    });
  }

  /** Decodes while there is time. */
  #decode(messages: Lane): void {
    for (const [call, { steps, decoded, failed }] of messages) {
      if (this.#leftMs <= 0) return;
      const startedAt = this.#clock.now();
      let step: IteratorResult<void, unknown> | undefined;
      let problem: unknown;
      try {
        do step = steps.next();
        while (!step.done && this.#clock.now() - startedAt < this.#leftMs);
      } catch (error) {
        step = undefined;
        problem = error;
      }
      this.#leftMs -= this.#clock.now() - startedAt;
      if (step?.done === false) return;
      messages.delete(call);
      if (step === undefined) failed(problem);
      else decoded(step.value);
    }
  }
}
