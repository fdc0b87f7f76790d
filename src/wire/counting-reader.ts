/**
 * Decoding of what outlives its message, and with a bound on the elements of a message. A message of few bytes may hold
 * millions of them, each of which costs memory and time a hundred times its size, so they are counted while they are read
 * (13.4).
 */
import { Reader } from "./protobuf/reader.ts";
import { MAX_KEY_LENGTH } from "./json/map-bounds.ts";

/** Bytes it reads are copies: a view of a few would keep the whole message in memory as long as a row that has them. */
export class CopyingReader extends Reader {
  override bytes(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.uncopied());
  }

  /** The same as they are, to be copied. */
  uncopied(): Uint8Array {
    return super.bytes();
  }

  /** Copies an unknown field. The base class calls this with `field` for each member of a group, and discards that result. */
  override skip(wireType: number, field?: number, depthLeft?: number): Uint8Array {
    const value = super.skip(wireType, field, depthLeft);
    return field === undefined ? new Uint8Array(value) : value;
  }
}

export class TooManyWords extends Error {
  constructor(words: number, unit: string = "elements") {
    super(`more than ${words} ${unit} in a message`);
    this.name = "TooManyWords";
  }
}

/** Throws `TooManyWords` in the middle of decoding. Every tag, and every length, begins with a read of `uint32`. */
export class CountingReader extends CopyingReader {
  /** Words that may still be read. */
  left: number;
  readonly #limit: number;
  readonly #uncounted: () => number;

  constructor(input: Uint8Array, words: number) {
    super(input);
    this.left = words;
    this.#limit = words;
    // The base class assigns `uint32` to each instance, which would hide an overriding method.
    this.#uncounted = this.uint32;
    this.uint32 = this.#counted;
  }

  #counted(): number {
    this.left -= 1;
    if (this.left < 0) throw new TooManyWords(this.#limit);
    return this.#uncounted();
  }
}

/**
 * Skips map entries with overlong keys, which would take quadratic time to insert. Refusing the message instead would lock out
 * an agent that holds such an entry from an earlier release.
 */
export class ShortKeysReader extends CountingReader {
  override skipsMapKey(key: string = ""): boolean {
    return key.length > MAX_KEY_LENGTH;
  }
}
