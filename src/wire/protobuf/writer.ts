/** Writes the protobuf wire format. A method throws if its type cannot hold the value. */

const INITIAL_BYTES = 1024;
/** A buffer that has grown beyond this size is discarded after use. */
const MAX_REUSED_BYTES = 1024 * 1024;
const MAX_VARINT_BYTES = 10;
/** Up to this length, copying ASCII here is faster than a call into Node. It is below 128, so the length takes one byte. */
const SHORT_STRING_LENGTH = 64;
/** V8 stores typed arrays of up to this size on its heap, and a native copy would move them out of it. */
const SHORT_COPY_BYTES = 64;
const MAX_UINT32 = 0xffff_ffff;

/** The buffer of the last writer that finished. The next writer takes it, so that few messages need a new one. */
let spare: Buffer | undefined;
/** Created on first use, because the browser imports the generated code too. */
let empty: Buffer | undefined;

export class Writer {
  #buffer: Buffer = (empty ??= Buffer.alloc(0));
  #pos: number = 0;
  /** Where the content of each open nested message starts. */
  readonly #forks: number[] = [];

  /** Returns a copy of what was written. A view of a shared buffer would let a small queued message keep that buffer in memory. */
  finish(): Uint8Array<ArrayBuffer> {
    const buffer = this.#buffer;
    const bytes = new Uint8Array(this.#pos);
    if (bytes.length > SHORT_COPY_BYTES) buffer.copy(bytes, 0, 0, bytes.length);
    else for (let i = 0; i < bytes.length; i += 1) bytes[i] = buffer[i]!;
    this.#reset();
    return bytes;
  }

  /** Like `finish`, but returns a string with one character for each byte. */
  finishAsLatin1(): string {
    const text = this.#buffer.toString("latin1", 0, this.#pos);
    this.#reset();
    return text;
  }

  #reset(): void {
    const buffer = this.#buffer;
    if (buffer.length <= MAX_REUSED_BYTES && buffer.length > (spare?.length ?? 0)) spare = buffer;
    this.#buffer = empty!;
    this.#pos = 0;
  }

  /** Starts a nested message. Its length is assumed to take one byte, until `join` knows it. */
  fork(): this {
    this.#reserve(1);
    this.#forks.push((this.#pos += 1));
    return this;
  }

  join(): this {
    const start = this.#forks.pop();
    if (start === undefined) throw new Error("no nested message is open");
    const length = this.#pos - start;
    if (length < 0x80) {
      this.#buffer[start - 1] = length;
      return this;
    }
    const extraBytes = Math.floor((31 - Math.clz32(length)) / 7);
    this.#reserve(extraBytes).copyWithin(start + extraBytes, start, this.#pos);
    this.#pos = start - 1;
    this.#varint(length);
    this.#pos += length;
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length).set(bytes, this.#pos);
    this.#pos += bytes.length;
    return this;
  }

  uint32(value: number): this {
    if (typeof value !== "number" || value >>> 0 !== value) return this.uint32(integer("uint32", value, 0, MAX_UINT32));
    return this.#varint(value);
  }

  int32(value: number): this {
    if (typeof value !== "number" || (value | 0) !== value) return this.int32(integer("int32", value, -(2 ** 31), 2 ** 31 - 1));
    return value >= 0 ? this.#varint(value) : this.int64(value);
  }

  bool(value: boolean): this {
    return this.#varint(value ? 1 : 0);
  }

  uint64(value: number | bigint | string): this {
    if (isNatural(value)) return this.#varint(value);
    const big = BigInt(value);
    if (BigInt.asUintN(64, big) !== big) throw new Error(`invalid uint64: ${value}`);
    return this.#bigVarint(big);
  }

  int64(value: number | bigint | string): this {
    if (isNatural(value)) return this.#varint(value);
    const big = BigInt(value);
    if (BigInt.asIntN(64, big) !== big) throw new Error(`invalid int64: ${value}`);
    return this.#bigVarint(BigInt.asUintN(64, big));
  }

  double(value: number): this {
    this.#pos = this.#reserve(8).writeDoubleLE(value, this.#pos);
    return this;
  }

  bytes(value: Uint8Array): this {
    return this.uint32(value.byteLength).raw(value);
  }

  /** A lone surrogate becomes U+FFFD. */
  string(value: string): this {
    const text = typeof value === "string" ? value : String(value);
    if (text.length <= SHORT_STRING_LENGTH && this.#shortAscii(text)) return this;
    const length = Buffer.byteLength(text);
    this.#varint(length);
    this.#reserve(length).write(text, this.#pos, length);
    this.#pos += length;
    return this;
  }

  /** Returns false, and leaves the position unchanged, if the text is not ASCII. */
  #shortAscii(text: string): boolean {
    const { length } = text;
    const buffer = this.#reserve(length + 1);
    const start = this.#pos + 1;
    for (let i = 0; i < length; i += 1) {
      const code = text.charCodeAt(i);
      if (code >= 0x80) return false;
      buffer[start + i] = code;
    }
    buffer[start - 1] = length;
    this.#pos = start + length;
    return true;
  }

  /** `value` is a safe integer and not negative. */
  #varint(value: number): this {
    const buffer = this.#reserve(MAX_VARINT_BYTES);
    let pos = this.#pos;
    let rest = value;
    for (; rest > MAX_UINT32; rest = Math.floor(rest / 0x80)) buffer[pos++] = (rest & 0x7f) | 0x80;
    for (; rest >= 0x80; rest >>>= 7) buffer[pos++] = (rest & 0x7f) | 0x80;
    buffer[pos] = rest;
    this.#pos = pos + 1;
    return this;
  }

  #bigVarint(value: bigint): this {
    let rest = value;
    for (; rest > Number.MAX_SAFE_INTEGER; rest >>= 7n) this.#reserve(1)[this.#pos++] = Number(rest & 0x7fn) | 0x80;
    return this.#varint(Number(rest));
  }

  /** Returns the buffer, with room for `length` more bytes. */
  #reserve(length: number): Buffer {
    return this.#pos + length <= this.#buffer.length ? this.#buffer : this.#grow(this.#pos + length);
  }

  #grow(length: number): Buffer {
    let larger = spare;
    if (larger !== undefined && larger.length >= length) spare = undefined;
    else larger = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#buffer.length, INITIAL_BYTES));
    if (this.#pos > 0) larger.set(this.#buffer);
    return (this.#buffer = larger);
  }
}

function isNatural(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** Accepts decimal text too, which programs in plain JavaScript may pass. */
function integer(type: string, value: unknown, min: number, max: number): number {
  const number = typeof value === "string" ? Number(value) : value;
  if (typeof number !== "number") throw new Error(`invalid ${type}: ${typeof value}`);
  if (!Number.isInteger(number) || number < min || number > max) throw new Error(`invalid ${type}: ${number}`);
  return number;
}
