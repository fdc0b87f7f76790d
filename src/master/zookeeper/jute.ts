/** Jute, the encoding of ZooKeeper's messages: numbers are big-endian, and strings, byte arrays and whole messages are length-prefixed. */

/** Longer messages are rejected, as ZooKeeper servers do by default. */
export const MAX_FRAME_BYTES = 1024 * 1024;

/** The received data is not a valid ZooKeeper message. */
export class Malformed extends Error {
  readonly code = "malformed";
}

export class JuteWriter {
  readonly #parts: Uint8Array[] = [];

  int(value: number): this {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(value);
    return this.#add(bytes);
  }

  long(value: bigint): this {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64BE(value);
    return this.#add(bytes);
  }

  bool(value: boolean): this {
    return this.#add(Uint8Array.of(value ? 1 : 0));
  }

  bytes(value: Uint8Array): this {
    return this.int(value.length).#add(value);
  }

  text(value: string): this {
    return this.bytes(Buffer.from(value));
  }

  /** Appends bytes without a length prefix. */
  raw(value: Uint8Array): this {
    return this.#add(value);
  }

  end(): Buffer {
    return Buffer.concat(this.#parts);
  }

  #add(bytes: Uint8Array): this {
    this.#parts.push(bytes);
    return this;
  }
}

/** Every method throws `Malformed` if the message is truncated. */
export class JuteReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** The number of unread bytes. */
  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  int(): number {
    return this.#take(4).readInt32BE();
  }

  long(): bigint {
    return this.#take(8).readBigInt64BE();
  }

  bool(): boolean {
    return this.#take(1)[0] !== 0;
  }

  /** Returns a view, not a copy. Null, which is encoded as length -1, gives an empty buffer. */
  bytes(): Buffer {
    return this.#take(Math.max(0, this.int()));
  }

  text(): string {
    return this.bytes().toString();
  }

  list<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let count = this.int(); count > 0; count -= 1) {
      // Without this check, zero-length items would let a short message produce a huge list.
      if (this.remaining === 0) throw new Malformed("a list has fewer items than its declared length");
      items.push(read());
    }
    return items;
  }

  #take(length: number): Buffer {
    if (length > this.remaining) throw new Malformed(`a message ends ${length - this.remaining} bytes too early`);
    this.#offset += length;
    return this.#bytes.subarray(this.#offset - length, this.#offset);
  }
}

export function framed(message: Uint8Array): Buffer {
  return new JuteWriter().bytes(message).end();
}

/** Splits a byte stream into length-prefixed messages, regardless of chunk boundaries. */
export class Frames {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** The number of buffered bytes needed before parsing can make progress. */
  #needed = 4;

  /** Yields the completed messages. Throws `Malformed` for an invalid length. */
  *push(chunk: Buffer): Generator<Buffer, void, void> {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return;
    let rest = Buffer.concat(this.#chunks);
    for (;;) {
      const length = rest.length < 4 ? 0 : rest.readInt32BE();
      if (length < 0 || length > MAX_FRAME_BYTES) throw new Malformed(`invalid message length: ${length} bytes`);
      this.#needed = 4 + length;
      if (rest.length < this.#needed) break;
      const frame = rest.subarray(4, this.#needed);
      rest = rest.subarray(this.#needed);
      yield frame;
    }
    this.#chunks = [rest];
    this.#bytes = rest.length;
  }
}
