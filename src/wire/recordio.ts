/**
 * RecordIO, the framing of Mesos streams: each record is its length in decimal digits, a line feed, and its bytes. There is no
 * separator between records, and network chunks may split them anywhere.
 */

/** Bounds the digits of a length, which could otherwise have any number of leading zeros. */
const MAX_DIGITS = 16;
const LINE_FEED = 10;
const ZERO = 48;

/** The input is not valid RecordIO, or a record is too long. The stream cannot be read any further. */
export class RecordError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "RecordError";
  }
}

/** Encodes a record into a single buffer, because many clients expect one chunk for each record. */
export function encodeRecord(body: string | Uint8Array): Uint8Array {
  const length = typeof body === "string" ? Buffer.byteLength(body) : body.length;
  const head = `${length}\n`;
  const record = Buffer.allocUnsafe(head.length + length);
  record.write(head, "latin1");
  if (typeof body === "string") record.write(body, head.length);
  else record.set(body, head.length);
  return record;
}

/** Reassembles records from chunks. Memory grows with the bytes received, not with the announced length. */
export class RecordDecoder {
  readonly #maxBytes: number;
  #failure: RecordError | undefined;
  /** The length that is being read. */
  #length = 0;
  #digits = 0;
  /** The record that is being read; undefined between records. */
  #body: Uint8Array | undefined;
  #filled = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Returns the records that this chunk completes, in order. They may be views into the chunk, so copy any data that must outlive it.
   *
   * @throws RecordError, and again for each later chunk.
   */
  push(chunk: Uint8Array): Uint8Array[] {
    if (this.#failure !== undefined) throw this.#failure;
    const records: Uint8Array[] = [];
    let at = 0;
    while (at < chunk.length) {
      if (this.#body === undefined) {
        const byte = chunk[at++]!;
        if (byte !== LINE_FEED) {
          this.#digit(byte);
          continue;
        }
        if (this.#digits === 0) throw this.#fail("a record without a length");
        if (chunk.length - at >= this.#length) {
          records.push(chunk.subarray(at, (at += this.#length)));
          this.#next();
          continue;
        }
        this.#body = new Uint8Array(chunk.length - at);
      }
      at = this.#fill(this.#body, chunk, at);
      if (this.#filled === this.#length) {
        records.push(this.#body);
        this.#next();
      }
    }
    return records;
  }

  /** The stream has ended. @throws RecordError if it ended within a record. */
  end(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#body !== undefined) throw this.#fail(`the stream ended after ${this.#filled} of a record's ${this.#length} bytes`);
    if (this.#digits > 0) throw this.#fail("the stream ended within the length of a record");
  }

  #digit(byte: number): void {
    const value = byte - ZERO;
    if (value < 0 || value > 9) {
      throw this.#fail(`the length of a record has the byte 0x${byte.toString(16).padStart(2, "0")}, which is not a digit`);
    }
    this.#length = this.#length * 10 + value;
    this.#digits += 1;
    if (this.#length > this.#maxBytes) throw this.#fail(`a record of more than ${this.#maxBytes} bytes`);
    if (this.#digits > MAX_DIGITS) throw this.#fail(`the length of a record has more than ${MAX_DIGITS} digits`);
  }

  /** Copies what belongs to the record, and returns where the rest of the chunk begins. */
  #fill(body: Uint8Array, chunk: Uint8Array, at: number): number {
    const end = Math.min(chunk.length, at + this.#length - this.#filled);
    const filled = this.#filled + end - at;
    let buffer = body;
    if (filled > buffer.length) {
      // Grow by doubling, so that a record in many small chunks is not copied once for each chunk.
      buffer = new Uint8Array(Math.min(this.#length, Math.max(filled, 2 * buffer.length)));
      buffer.set(body.subarray(0, this.#filled));
      this.#body = buffer;
    }
    buffer.set(chunk.subarray(at, end), this.#filled);
    this.#filled = filled;
    return end;
  }

  #next(): void {
    this.#body = undefined;
    this.#length = 0;
    this.#digits = 0;
    this.#filled = 0;
  }

  #fail(message: string): RecordError {
    this.#body = undefined;
    return (this.#failure = new RecordError(message));
  }
}
