/**
 * Replaces the frame decoder of grpc-js, which buffers any message up to the server's one size limit. This one checks the
 * length against the method's limit, reserves memory before it reads a message, and reads one message at a time (13.12).
 */
import type { Readable } from "node:stream";

/** A compression flag and a 32-bit length. */
export const HEADER_BYTES = 5;

/** Returns a promise if the memory is not available yet. It never resolves if the call is refused. */
type Reserve = (bytes: number) => Promise<void> | undefined;

export class MessageFrames {
  readonly #stream: Readable;
  readonly #maxBytes: number;
  readonly #reserve: Reserve;
  readonly #header = Buffer.alloc(HEADER_BYTES);
  #frame: Buffer | undefined;
  /** Bytes of the current frame that have arrived, including its header. */
  #filled = 0;
  #isWaiting = false;

  constructor(stream: Readable, maxBytes: number, reserve: Reserve) {
    this.#stream = stream;
    this.#maxBytes = maxBytes;
    this.#reserve = reserve;
  }

  /** Returns the frame that `data` completes, if any. grpc-js answers an exception with RESOURCE_EXHAUSTED. */
  write(data: Buffer): Buffer[] {
    let at = 0;
    if (this.#filled < HEADER_BYTES) {
      at = data.copy(this.#header, this.#filled);
      this.#filled += at;
      if (this.#filled < HEADER_BYTES) return [];
      this.#begin(this.#header.readUInt32BE(1));
    }
    if (this.#isWaiting) {
      this.#readLater(data.subarray(at));
      return [];
    }
    const frame = (this.#frame ??= Buffer.allocUnsafe(HEADER_BYTES + this.#header.readUInt32BE(1)));
    const copied = data.copy(frame, this.#filled, at);
    this.#filled += copied;
    if (this.#filled < frame.length) return [];
    this.#header.copy(frame);
    this.#frame = undefined;
    this.#filled = 0;
    this.#readLater(data.subarray(at + copied));
    return [frame];
  }

  #begin(bytes: number): void {
    this.#isWaiting = true;
    if (bytes > this.#maxBytes) throw new Error(`the message has ${bytes} bytes, and this method accepts at most ${this.#maxBytes}`);
    const reserved = this.#reserve(bytes);
    this.#isWaiting = reserved !== undefined;
    void reserved?.then(() => {
      this.#isWaiting = false;
      this.#stream.resume();
    });
  }

  /** HTTP/2 flow control keeps all further data at the sender. */
  #readLater(rest: Buffer): void {
    this.#stream.pause();
    if (rest.length > 0) this.#stream.unshift(rest);
  }
}
