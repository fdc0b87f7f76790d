/** A streaming response with backpressure. Each record is one HTTP chunk, or two if it is sent in pieces. */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { Outbox } from "../../util/async/outbox.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { type ChunkedResponse, writeChunk } from "./write-chunk.ts";

/** The part of `ServerResponse` that a stream needs. */
interface Writable extends ChunkedResponse {
  /** Writes between `cork` and `uncork` form one chunk. */
  cork(): void;
  uncork(): void;
  end(): unknown;
  destroy(): unknown;
  on(event: "drain", callback: () => void): unknown;
  once(event: "close", callback: () => void): unknown;
}

/** How long an aborted stream waits for a slow client to read the remaining records. The client should reconnect soon. */
const ABORT_TIMEOUT_MS = 2_000;

export class RecordStream {
  readonly #outbox: Outbox<readonly Uint8Array[]>;
  readonly #writable: Writable;
  readonly #clock: Clock;
  #isEnding = false;

  /** `onSlowReader` is called when too much data was queued for too long and has been dropped. It must end the response. */
  constructor(writable: Writable, onSlowReader: (waitingBytes: number) => void, clock: Clock = systemClock) {
    this.#writable = writable;
    this.#clock = clock;
    this.#outbox = new Outbox<readonly Uint8Array[]>({
      sink: {
        write: (records) => {
          let canWrite = true;
          for (const pieces of records) {
            if (pieces.length > 1) writable.cork();
            for (const piece of pieces.slice(0, -1)) writable.write(piece);
            if (pieces.length > 1) writable.uncork();
            // Write the last piece separately, because corked writes do not report backpressure.
            canWrite = writeChunk(writable, pieces.at(-1)!);
          }
          return canWrite;
        },
        onDrain: (callback) => void writable.on("drain", callback),
      },
      sizeOf: (pieces) => pieces.reduce((sum, { length }) => sum + length, 0),
      onSlowPeer: onSlowReader,
      maxBytes: limits.streamQueueBytes,
      patienceMs: limits.streamPatienceMs,
      hardMaxBytes: limits.streamQueueMaxBytes,
      clock,
    });
    writable.once("close", () => this.#outbox.close());
  }

  /** Queues a record. A large record can be passed in several pieces to avoid a copy. */
  send(...pieces: readonly Uint8Array[]): void {
    if (!this.#isEnding) this.#outbox.push(pieces);
  }

  /** Calls back once, when the queue is empty and the client accepts more data. Producers use it for backpressure. */
  whenIdle(callback: () => void): void {
    if (!this.#isEnding) this.#outbox.whenIdle(callback);
  }

  /** Completes the response after the queued records. Mesos clients take this to mean that they must not subscribe again. */
  close(): void {
    this.#finish(limits.streamPatienceMs, () => this.#writable.end());
  }

  /** Closes the connection after the queued records, without the last chunk, as if this process had exited (Mesos 18). */
  abort(): void {
    const writable = this.#writable;
    this.#finish(ABORT_TIMEOUT_MS, () => (writable.socket === null ? writable.destroy() : writable.socket.destroySoon()));
  }

  /** Only the first call counts. Records that the client has not accepted within `timeoutMs` are dropped. */
  #finish(timeoutMs: number, end: () => void): void {
    if (this.#isEnding || this.#outbox.closed) return;
    this.#isEnding = true;
    const cancel = startTimeout(timeoutMs, () => this.#writable.destroy(), this.#clock);
    this.#writable.once("close", cancel);
    this.#outbox.flush();
    if (this.#outbox.size === 0) end();
    else this.#outbox.whenIdle(end);
  }
}
