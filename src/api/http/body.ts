/** Reads the body of a request, within limits of length, time and memory (13.12). */
import type { IncomingMessage } from "node:http";
import { setImmediate as turn } from "node:timers/promises";
import { createGunzip } from "node:zlib";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { MemoryLease } from "../transport/memory-pool.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { headerValue } from "./headers.ts";
import { HttpError, shareExceeded } from "./http-error.ts";
import { startTimeout } from "../../util/async/timeout.ts";

const ENCODINGS: readonly string[] = ["identity", "gzip", "x-gzip"];
/** The number of bytes that can be copied in a millisecond or two. */
const JOIN_STEP_BYTES = 1024 * 1024;
const BLOCK_BYTES = 16 * 1024;
/** The window and buffers of one decompressor. */
const GUNZIP_BYTES = 64 * 1024;
/** Closes the connection, because the rest of the body is not read. */
const CLOSE = { Connection: "close" };

export interface BodyOptions {
  /** Charged before memory is allocated. The caller releases it. */
  readonly lease: MemoryLease;
  /** Applies to the decompressed body too. */
  readonly maxBytes: number;
  /** Called once the headers are accepted. */
  readonly onAccepted: () => void;
  readonly clock?: Clock;
}

/** Returns the whole body, decompressed. Throws an `HttpError` if it is too long or too slow, or exceeds the caller's share. */
export async function readBody(request: IncomingMessage, { lease, maxBytes, onAccepted, clock = systemClock }: BodyOptions): Promise<Buffer> {
  const encoding = headerValue(request, "content-encoding")?.toLowerCase() ?? "identity";
  if (!ENCODINGS.includes(encoding)) throw new HttpError(415, `Content-Encoding '${encoding}' is not supported: use gzip, or none`);
  const received = new Blocks(lease, maxBytes, Number(request.headers["content-length"] ?? 0));
  onAccepted();
  await receive(request, received, clock);
  const bytes = await received.joined();
  return encoding === "identity" || bytes.length === 0 ? bytes : gunzip(bytes, lease, maxBytes);
}

/** Throws an `HttpError` if the bytes exceed the caller's share. */
export function charge(lease: MemoryLease, bytes: number): void {
  if (!lease.tryGrow(bytes)) throw shareExceeded("memory for requests");
}

function receive(request: IncomingMessage, body: Blocks, clock: Clock): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const onData = (chunk: Buffer): void => {
    try {
      body.append(chunk);
    } catch (error) {
      request.off("data", onData);
      reject(error);
    }
  };
  const closed = (): void => void (request.complete || reject(new HttpError(400, "The connection closed before the end of the body", CLOSE)));
  const cancel = startTimeout(limits.requestBodyMs, () => reject(new HttpError(408, "Timed out reading the request body", CLOSE)), clock);
  request.on("data", onData).once("end", resolve).once("close", closed);
  // The connection may have ended while the request waited for its turn.
  if (request.destroyed) reject(new HttpError(400, "The connection ended before the body was read", CLOSE));
  return promise.finally(() => {
    cancel();
    request.off("data", onData).off("end", resolve).off("close", closed);
  });
}

async function gunzip(compressed: Buffer, lease: MemoryLease, maxBytes: number): Promise<Buffer> {
  charge(lease, GUNZIP_BYTES);
  const body = new Blocks(lease, maxBytes, 0);
  try {
    for await (const chunk of createGunzip().end(compressed)) body.append(chunk as Buffer);
  } catch (error) {
    throw error instanceof HttpError ? error : new HttpError(400, `The body is not valid gzip: ${(error as Error).message}`);
  }
  return body.joined();
}

/** Copies chunks into blocks. A list of the chunks themselves would take a hundred bytes for each chunk of one byte. */
class Blocks {
  readonly #lease: MemoryLease;
  readonly #maxBytes: number;
  readonly #blocks: Buffer[] = [];
  #length = 0;
  /** Unused bytes at the end of the last block. */
  #free = 0;

  constructor(lease: MemoryLease, maxBytes: number, expectedBytes: number) {
    this.#lease = lease;
    this.#maxBytes = maxBytes;
    if (expectedBytes > maxBytes) throw tooLong(maxBytes);
    if (expectedBytes > 0) this.#addBlock(expectedBytes);
  }

  append(chunk: Buffer): void {
    this.#length += chunk.length;
    if (this.#length > this.#maxBytes) throw tooLong(this.#maxBytes);
    for (let at = 0; at < chunk.length;) {
      if (this.#free === 0) this.#addBlock(BLOCK_BYTES);
      const block = this.#blocks.at(-1)!;
      const copied = chunk.copy(block, block.length - this.#free, at);
      this.#free -= copied;
      at += copied;
    }
  }

  /** Yields to the event loop between steps (13.8). */
  async joined(): Promise<Buffer> {
    const blocks = this.#blocks.splice(0);
    if (blocks.length === 1) return blocks[0]!.subarray(0, this.#length);
    const body = Buffer.allocUnsafeSlow(this.#length);
    let [at, pauseAt] = [0, JOIN_STEP_BYTES];
    for (const block of blocks) {
      if (at > pauseAt) {
        await turn();
        pauseAt = at + JOIN_STEP_BYTES;
      }
      at += block.copy(body, at);
    }
    return body;
  }

  #addBlock(bytes: number): void {
    charge(this.#lease, bytes);
    this.#blocks.push(Buffer.allocUnsafe(bytes));
    this.#free = bytes;
  }
}

function tooLong(maxBytes: number): HttpError {
  return new HttpError(413, `The body is larger than ${maxBytes} bytes: split the request`, CLOSE);
}
