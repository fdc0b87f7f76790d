/**
 * A single-pass pull parser over the bytes of a JSON document. It counts elements, so that a small input cannot allocate a lot
 * of memory. The caller decides which values to keep.
 */
import { JsonError } from "./error.ts";
import type { Names } from "./names.ts";

/** The maximum nesting of objects and lists. Protobuf allows 100, and messages are wrapped in others when they are sent or stored. */
const MAX_DEPTH = 64;
/** A double represents every integer of this many digits exactly, as well as the powers of ten that scale it. */
const EXACT_DIGITS = 15;
const POWERS = Array.from({ length: EXACT_DIGITS }, (_, exponent) => 10 ** exponent);
/** The maximum length of a number in characters, far above what any real number needs. */
const NUMBER_LENGTH = 1_000;
/** The maximum size in bytes of a string that is read in one piece. It fits the data of the largest task in Base64. */
const MAX_STRING_BYTES = 1.5 * 1024 * 1024;
/** The budget of one step, which takes a few milliseconds. `STEP_BYTES` also limits the white space between two elements. */
const STEP_ELEMENTS = 2_048;
export const STEP_BYTES = 64 * 1024;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/** The length of the longest escape sequence. */
const ESCAPE_LENGTH = 6;

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_LIST = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_LIST = 0x5d;
const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** Bytes that need no decoding inside a string. */
const PLAIN = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x20 && byte < 0x80 && byte !== QUOTE && byte !== BACKSLASH ? 1 : 0));
const NUMERIC = new Set(Buffer.from("0123456789+-.eE"));

export class JsonInput {
  readonly #bytes: Buffer;
  readonly #maxElements: number;
  #left: number;
  #at = 0;
  #depth = 0;
  /** Where the next step begins. */
  #stepAt = STEP_BYTES;
  #stepLeft: number;
  /** The position of the last string or number that was read, without quotes. */
  #start = 0;
  #end = 0;
  /** Whether that string is ASCII without escapes. */
  #plain = true;

  /** @param maxElements limits the input. Commas and values are counted, which gives about the same count as for the message in protobuf. */
  constructor(text: string | Uint8Array, maxElements: number) {
    this.#bytes = typeof text === "string" ? Buffer.from(text) : Buffer.from(text.buffer, text.byteOffset, text.length);
    this.#maxElements = maxElements;
    this.#left = maxElements;
    this.#stepLeft = maxElements - STEP_ELEMENTS;
  }

  /** The number of elements that were read. */
  get elementsRead(): number {
    return this.#maxElements - this.#left;
  }

  /** Returns true if the step's budget is used up and the caller should yield. In that case, starts the next step. */
  endsStep(): boolean {
    if (this.#at < this.#stepAt && this.#left > this.#stepLeft) return false;
    this.#stepAt = this.#at + STEP_BYTES;
    this.#stepLeft = this.#left - STEP_ELEMENTS;
    return true;
  }

  isString(): boolean {
    return this.#next() === QUOTE;
  }

  isObject(): boolean {
    return this.#next() === OPEN_OBJECT;
  }

  isList(): boolean {
    return this.#next() === OPEN_LIST;
  }

  /** Consumes `null` if it is the next value. */
  null(): boolean {
    return this.#next() === LETTER_N && this.#consumeLiteral("null");
  }

  /** Consumes the opening bracket of an object or a list. Returns false if it is empty. */
  open(): boolean {
    const close = this.#next() === OPEN_LIST ? CLOSE_LIST : CLOSE_OBJECT;
    this.#at += 1;
    this.#count();
    if (this.#next() === close) {
      this.#at += 1;
      return false;
    }
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) throw new JsonError(`objects and lists are nested more than ${MAX_DEPTH} levels deep`);
    return true;
  }

  openObject(): boolean {
    if (!this.isObject()) throw this.expected("an object");
    return this.open();
  }

  /** Call after each member of an object. Returns whether another member follows. */
  moreOfObject(): boolean {
    return this.#more(CLOSE_OBJECT);
  }

  moreOfList(): boolean {
    return this.#more(CLOSE_LIST);
  }

  #more(close: number): boolean {
    const byte = this.#next();
    if (byte !== COMMA && byte !== close) throw this.expected(`"," or "${String.fromCharCode(close)}"`);
    this.#at += 1;
    if (byte === COMMA) {
      this.#count();
      return true;
    }
    this.#depth -= 1;
    return false;
  }

  /** Consumes a member name and its colon, and looks the name up in `names`. */
  name<T>(names: Names<T>): T | undefined {
    this.#scanName();
    const found = this.#plain ? names.find(this.#bytes, this.#start, this.#end) : names.get(this.#text());
    this.#colon();
    return found;
  }

  /** Consumes an arbitrary member name and its colon. */
  key(): string {
    this.#scanName();
    const key = this.#text();
    this.#colon();
    return key;
  }

  #scanName(): void {
    if (this.#next() !== QUOTE) throw this.expected("a name in quotes");
    this.#scan();
  }

  #colon(): void {
    if (this.#next() !== COLON) throw this.expected('":"');
    this.#at += 1;
  }

  text(): string {
    if (this.#next() !== QUOTE) throw this.expected("a string");
    this.#count();
    this.#scan();
    return this.#text();
  }

  /**
   * Consumes a long string that contains no quotes, and returns it in parts of one step each. Returns undefined for any other value.
   * `length` is an upper bound on its number of characters.
   */
  longText(): { readonly length: number; readonly parts: Iterable<string> } | undefined {
    if (this.#next() !== QUOTE) return undefined;
    const start = this.#at + 1;
    const end = this.#bytes.indexOf(QUOTE, start);
    if (end - start <= STEP_BYTES) return undefined;
    this.#count();
    this.#at = end + 1;
    return { length: end - start, parts: this.#parts(start, end) };
  }

  *#parts(start: number, end: number): Generator<string, void> {
    for (let from = start; from < end; from = this.#end) {
      const limit = from + STEP_BYTES;
      const escape = limit < end ? this.#bytes.subarray(limit - ESCAPE_LENGTH, limit).indexOf(BACKSLASH) : -1;
      this.#start = from;
      this.#end = escape < 0 ? Math.min(limit, end) : limit - ESCAPE_LENGTH + escape;
      const text = this.#bytes.toString("latin1", from, this.#end);
      yield text.includes("\\") ? unescaped(`"${text}"`) : text;
    }
  }

  boolean(): boolean {
    const byte = this.#next();
    this.#count();
    if (byte === LETTER_T && this.#consumeLiteral("true")) return true;
    if (byte === LETTER_F && this.#consumeLiteral("false")) return false;
    throw this.expected("true or false");
  }

  /** Reads a number as a double. Short plain decimals take a fast path; others are parsed from their text. */
  number(): number {
    const bytes = this.#bytes;
    const negative = this.#next() === MINUS;
    this.#count();
    const start = this.#at;
    const first = negative ? start + 1 : start;
    let at = first;
    let value = 0;
    let point = -1;
    for (; at < bytes.length; at++) {
      const byte = bytes[at]!;
      if (byte >= ZERO && byte <= NINE) value = value * 10 + byte - ZERO;
      else if (byte === POINT && point < 0) point = at;
      else break;
    }
    const whole = (point < 0 ? at : point) - first;
    const needsSlowPath =
      NUMERIC.has(bytes[at]!) || at - first > EXACT_DIGITS || whole === 0 || point === at - 1 || (whole > 1 && bytes[first] === ZERO);
    if (needsSlowPath) return this.#slowNumber(start);
    this.#start = start;
    this.#end = at;
    this.#at = at;
    // Both operands are exact, so the quotient is correctly rounded.
    if (point >= 0) value /= POWERS[at - point - 1]!;
    return negative ? -value : value;
  }

  #slowNumber(start: number): number {
    const bytes = this.#bytes;
    let end = start;
    while (NUMERIC.has(bytes[end]!)) end += 1;
    if (end === start) throw this.expected("a number");
    if (end - start > NUMBER_LENGTH) throw new JsonError(`a number of more than ${NUMBER_LENGTH} characters`);
    const text = bytes.toString("latin1", start, end);
    if (!NUMBER.test(text)) throw new JsonError(`${text.slice(0, 40)} is not a valid number`);
    this.#start = start;
    this.#end = end;
    this.#at = end;
    return Number(text);
  }

  /** Reads a number as an exact integer, truncating any fraction. Returns undefined if it is far outside the 64-bit range. */
  integer(): bigint | undefined {
    const value = this.number();
    if (Number.isSafeInteger(value)) return BigInt(value);
    if (!(Math.abs(value) < 2 ** 65)) return undefined;
    const text = this.#bytes.toString("latin1", this.#start, this.#end);
    return /^-?\d+$/.test(text) ? BigInt(text) : BigInt(Math.trunc(value));
  }

  /** Consumes a value of any type. */
  skip(): void {
    const byte = this.#next();
    if (byte === QUOTE) this.text();
    else if (byte === OPEN_OBJECT) {
      if (this.open())
        do (this.key(), this.skip());
        while (this.moreOfObject());
    } else if (byte === OPEN_LIST) {
      if (this.open())
        do this.skip();
        while (this.moreOfList());
    } else if (byte === LETTER_T || byte === LETTER_F) this.boolean();
    else if (!this.null()) this.number();
  }

  end(): void {
    if (this.#next() >= 0) throw this.expected("the end");
  }

  /** Creates an error that names both the expected and the actual token. */
  expected(what: string): JsonError {
    return new JsonError(`${what} is expected, not ${this.#found()}`);
  }

  #found(): string {
    const byte = this.#next();
    if (byte < 0) return "the end";
    if (byte === QUOTE) return "a string";
    if (byte === OPEN_OBJECT) return "an object";
    if (byte === OPEN_LIST) return "a list";
    if (byte === MINUS || (byte >= ZERO && byte <= NINE)) return "a number";
    const literal = ["null", "true", "false"].find((each) => this.#consumeLiteral(each));
    if (literal !== undefined) return literal;
    const character = byte > 0x20 && byte < 0x7f ? `"${String.fromCharCode(byte)}"` : `the byte 0x${byte.toString(16).padStart(2, "0")}`;
    return `${character} at ${this.#at}`;
  }

  /** Skips white space and returns the next byte without consuming it, or -1 at the end of the input. */
  #next(): number {
    const byte = this.#bytes[this.#at]!;
    return byte > 0x20 ? byte : this.#afterSpace();
  }

  #afterSpace(): number {
    const bytes = this.#bytes;
    const limit = this.#at + STEP_BYTES;
    for (let at = this.#at; at < limit; at++) {
      const byte = bytes[at];
      if (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09) continue;
      this.#at = at;
      return byte ?? -1;
    }
    throw new JsonError(`more than ${STEP_BYTES} bytes of white space`);
  }

  #consumeLiteral(literal: string): boolean {
    for (let i = 0; i < literal.length; i++) if (this.#bytes[this.#at + i] !== literal.charCodeAt(i)) return false;
    this.#at += literal.length;
    return true;
  }

  #count(): void {
    this.#left -= 1;
    if (this.#left < 0) throw new JsonError(`more than ${this.#maxElements} elements in a message`);
  }

  /** Consumes a quoted string and records its position, without decoding it. */
  #scan(): void {
    const bytes = this.#bytes;
    const start = this.#at + 1;
    const limit = start + MAX_STRING_BYTES;
    let at = start;
    while (PLAIN[bytes[at]!] === 1 && at < limit) at += 1;
    this.#plain = bytes[at] === QUOTE;
    for (; bytes[at] !== QUOTE; at++) {
      if (bytes[at] === BACKSLASH) at += 1;
      if (at >= bytes.length) throw new JsonError("unterminated string");
      if (at >= limit) throw new JsonError(`a string is longer than ${MAX_STRING_BYTES} bytes`);
      if (bytes[at]! < 0x20) throw new JsonError("a string contains a control character; escape it");
    }
    this.#start = start;
    this.#end = at;
    this.#at = at + 1;
  }

  /** Decodes the last string as a copy. A substring of the input would keep the whole input in memory. */
  #text(): string {
    if (this.#plain) return this.#bytes.toString("latin1", this.#start, this.#end);
    const text = unescaped(this.#bytes.toString("utf8", this.#start - 1, this.#end + 1));
    // Protobuf cannot represent a lone surrogate, so the string would be altered in transit.
    if (!text.isWellFormed()) throw new JsonError("a string contains an unpaired surrogate");
    return text;
  }
}

function unescaped(quoted: string): string {
  try {
    return JSON.parse(quoted) as string;
  } catch {
    throw new JsonError("a string contains an invalid escape sequence");
  }
}
