/** Adds a limit on nesting, and conversions of 64-bit integers, to the reader of `@bufbuild/protobuf`. Every method throws for malformed input. */
import { BinaryReader } from "@bufbuild/protobuf/wire";

export { WireType } from "@bufbuild/protobuf/wire";

/** The usual limit of protobuf implementations. */
const MAX_DEPTH = 100;

export class Reader extends BinaryReader {
  #depth: number = 0;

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

  override uint64(): bigint {
    return BigInt(super.uint64());
  }

  override int64(): bigint {
    return BigInt(super.int64());
  }

  /** Throws if a number cannot hold the value exactly. */
  uint64Number(): number {
    return safeNumber(this.uint64());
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
