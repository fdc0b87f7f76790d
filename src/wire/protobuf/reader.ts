/**
 * Adds a limit on nesting, conversions of 64-bit integers and two fast paths to the reader of `@bufbuild/protobuf`. Every method
 * throws for malformed input.
 *
 * A whole codec of our own saved too little: docs/internals/decisions.md has the figures. To measure that, a tenth of the three masters'
 * codec calls were recorded under the load of the benchmark `lives`, reduced to 20 agents and one framework, which gave 32 calls for a
 * task's life. One process then replayed them through the same generated code with each codec in turn, 25 times, and took the median of
 * `process.cpuUsage()`. The machine had two busy cores of a 2 GHz Xeon. That was without the reused writer in ../encoded.ts and the two
 * fast paths in this file, which narrow the gap.
 */
import { BinaryReader } from "@bufbuild/protobuf/wire";

export { WireType } from "@bufbuild/protobuf/wire";

/** The usual limit of protobuf implementations. */
const MAX_DEPTH = 100;

/** Node decodes a longer string faster than the base class does. */
const SHORT_STRING_BYTES = 12;

export class Reader extends BinaryReader {
  readonly #input: Uint8Array;
  /** The same bytes, created for the first long string. */
  #buffer: Buffer | undefined;
  #depth: number = 0;

  constructor(input: Uint8Array) {
    super(input);
    this.#input = input;
  }

  /** Starts a message of `length` bytes, by default the whole input, and returns its end. Call `leave` afterwards. */
  enter(length: number | undefined): number {
    if (this.#depth >= MAX_DEPTH) throw new Error("protobuf decode recursion limit exceeded");
    this.#depth += 1;
    return length === undefined ? this.len : this.pos + length;
  }

  leave(): void {
    this.#depth -= 1;
  }

  /** Whether a decoder leaves the entry with this key out of its map. */
  skipsMapKey(_key: string | undefined): boolean {
    return false;
  }

  override string(): string {
    const input = this.#input;
    if (input[this.pos]! <= SHORT_STRING_BYTES) return super.string();
    const length = this.uint32();
    this.pos += length;
    if (this.pos > this.len) throw new RangeError("premature EOF");
    this.#buffer ??= Buffer.isBuffer(input) ? input : Buffer.from(input.buffer, input.byteOffset, input.length);
    return this.#buffer.toString(undefined, this.pos - length, this.pos);
  }

  override uint64(): bigint {
    return BigInt(super.uint64());
  }

  override int64(): bigint {
    return BigInt(super.int64());
  }

  /** Throws if a number cannot hold the value exactly. */
  uint64Number(): number {
    return this.#input[this.pos]! < 0x80 ? this.#input[this.pos++]! : safeNumber(this.uint64());
  }

  /** Throws if a number cannot hold the value exactly. */
  int64Number(): number {
    return safeNumber(this.int64());
  }

  /** Returns the value in decimal. */
  int64Text(): string {
    return String(this.int64());
  }
}

function safeNumber(value: bigint): number {
  const number = Number(value);
  if (number > Number.MAX_SAFE_INTEGER) throw new Error("Value is larger than Number.MAX_SAFE_INTEGER");
  if (number < Number.MIN_SAFE_INTEGER) throw new Error("Value is smaller than Number.MIN_SAFE_INTEGER");
  return number;
}
