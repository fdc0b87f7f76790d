/**
 * JSON as bytes, read once from front to back. Only what is asked for becomes a value, and elements are counted, so that few
 * bytes cannot become much memory.
 */
import { JsonError } from "./error.ts";
import type { Names } from "./names.ts";

/** Objects and lists within each other. What is sent or stored lies within other messages, and protobuf reads a hundred. */
const MAX_DEPTH = 64;
/** Digits of which a double holds any number exactly, and the powers of ten by which such a number may be divided. */
const EXACT_DIGITS = 15;
const POWERS = Array.from({ length: EXACT_DIGITS }, (_, exponent) => 10 ** exponent);
/** Characters of a number: far more than any has. */
const NUMBER_LENGTH = 1_000;
/** Bytes of a text that is read at once: the data of the largest task fits, in Base64. */
const TEXT_LENGTH = 1.5 * 1024 * 1024;
/** What is read in a step otherwise: a few milliseconds. Also a bound on white space between two elements. */
const STEP_WORDS = 2_048;
export const STEP_BYTES = 64 * 1024;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/** Characters of the longest escape. */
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

/** Bytes that stand for themselves in a text. */
const PLAIN = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x20 && byte < 0x80 && byte !== QUOTE && byte !== BACKSLASH ? 1 : 0));
const NUMERIC = new Set(Buffer.from("0123456789+-.eE"));

export class JsonInput {
  readonly #bytes: Buffer;
  readonly #words: number;
  #left: number;
  #at = 0;
  #depth = 0;
  /** Where the next step begins. */
  #stepAt = STEP_BYTES;
  #stepLeft: number;
  /** The text or number that was read last, without quotes. */
  #start = 0;
  #end = 0;
  /** Whether that text is ASCII without escapes. */
  #plain = true;

  /** @param words how much is read: commas and values count, about as much as the same message does in protobuf. */
  constructor(text: string | Uint8Array, words: number) {
    this.#bytes = typeof text === "string" ? Buffer.from(text) : Buffer.from(text.buffer, text.byteOffset, text.length);
    this.#words = words;
    this.#left = words;
    this.#stepLeft = words - STEP_WORDS;
  }

  /** The number of elements that were read. */
  get wordsRead(): number {
    return this.#words - this.#left;
  }

  /** Whether so much was read that it is time for a pause; if so, the next step begins. */
  endsStep(): boolean {
    if (this.#at < this.#stepAt && this.#left > this.#stepLeft) return false;
    this.#stepAt = this.#at + STEP_BYTES;
    this.#stepLeft = this.#left - STEP_WORDS;
    return true;
  }

  isText(): boolean {
    return this.#next() === QUOTE;
  }

  isObject(): boolean {
    return this.#next() === OPEN_OBJECT;
  }

  isList(): boolean {
    return this.#next() === OPEN_LIST;
  }

  /** Takes `null`, if that is what comes. */
  null(): boolean {
    return this.#next() === LETTER_N && this.#takes("null");
  }

  /** Takes the beginning of an object or a list, and says whether there is anything in it. */
  open(): boolean {
    const close = this.#next() === OPEN_LIST ? CLOSE_LIST : CLOSE_OBJECT;
    this.#at += 1;
    this.#count();
    if (this.#next() === close) {
      this.#at += 1;
      return false;
    }
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) throw new JsonError(`more than ${MAX_DEPTH} objects and lists within each other`);
    return true;
  }

  openObject(): boolean {
    if (!this.isObject()) throw this.expected("an object");
    return this.open();
  }

  /** After an element of an object: whether another one follows. */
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

  /** Takes a name and its colon, and finds what belongs to it. */
  name<T>(names: Names<T>): T | undefined {
    this.#scanName();
    const found = this.#plain ? names.find(this.#bytes, this.#start, this.#end) : names.get(this.#text());
    this.#colon();
    return found;
  }

  /** Takes a name that may be any. */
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
    if (this.#next() !== QUOTE) throw this.expected("a text");
    this.#count();
    this.#scan();
    return this.#text();
  }

  /**
   * Takes a text that is long, and has no quotes in it, in parts that are read at once; undefined for any other value.
   * `length`: the most characters that it has.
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
      const most = from + STEP_BYTES;
      const escape = most < end ? this.#bytes.subarray(most - ESCAPE_LENGTH, most).indexOf(BACKSLASH) : -1;
      this.#start = from;
      this.#end = escape < 0 ? Math.min(most, end) : most - ESCAPE_LENGTH + escape;
      const text = this.#bytes.toString("latin1", from, this.#end);
      yield text.includes("\\") ? unescaped(`"${text}"`) : text;
    }
  }

  boolean(): boolean {
    const byte = this.#next();
    this.#count();
    if (byte === LETTER_T && this.#takes("true")) return true;
    if (byte === LETTER_F && this.#takes("false")) return false;
    throw this.expected("true or false");
  }

  /** A number as a double. Most are read here, others by their text. */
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
    const odd = NUMERIC.has(bytes[at]!) || at - first > EXACT_DIGITS || whole === 0 || point === at - 1 || (whole > 1 && bytes[first] === ZERO);
    if (odd) return this.#oddNumber(start);
    this.#start = start;
    this.#end = at;
    this.#at = at;
    // Both are exact, so the quotient is the double that is closest.
    if (point >= 0) value /= POWERS[at - point - 1]!;
    return negative ? -value : value;
  }

  #oddNumber(start: number): number {
    const bytes = this.#bytes;
    let end = start;
    while (NUMERIC.has(bytes[end]!)) end += 1;
    if (end === start) throw this.expected("a number");
    if (end - start > NUMBER_LENGTH) throw new JsonError(`a number of more than ${NUMBER_LENGTH} characters`);
    const text = bytes.toString("latin1", start, end);
    if (!NUMBER.test(text)) throw new JsonError(`${text.slice(0, 40)} is no number`);
    this.#start = start;
    this.#end = end;
    this.#at = end;
    return Number(text);
  }

  /** A number without its fraction, exactly; undefined if it is far from any that messages have. */
  integer(): bigint | undefined {
    const value = this.number();
    if (Number.isSafeInteger(value)) return BigInt(value);
    if (!(Math.abs(value) < 2 ** 65)) return undefined;
    const text = this.#bytes.toString("latin1", this.#start, this.#end);
    return /^-?\d+$/.test(text) ? BigInt(text) : BigInt(Math.trunc(value));
  }

  /** Takes a value of any kind. */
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

  /** An error that also says what is there instead. */
  expected(what: string): JsonError {
    return new JsonError(`${what} is expected, not ${this.#found()}`);
  }

  #found(): string {
    const byte = this.#next();
    if (byte < 0) return "the end";
    if (byte === QUOTE) return "a text";
    if (byte === OPEN_OBJECT) return "an object";
    if (byte === OPEN_LIST) return "a list";
    if (byte === MINUS || (byte >= ZERO && byte <= NINE)) return "a number";
    const word = ["null", "true", "false"].find((each) => this.#takes(each));
    if (word !== undefined) return word;
    const character = byte > 0x20 && byte < 0x7f ? `"${String.fromCharCode(byte)}"` : `the byte 0x${byte.toString(16).padStart(2, "0")}`;
    return `${character} at ${this.#at}`;
  }

  /** The first byte of what comes, after white space; -1 at the end. */
  #next(): number {
    const byte = this.#bytes[this.#at]!;
    return byte > 0x20 ? byte : this.#afterSpace();
  }

  #afterSpace(): number {
    const bytes = this.#bytes;
    const most = this.#at + STEP_BYTES;
    for (let at = this.#at; at < most; at++) {
      const byte = bytes[at];
      if (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09) continue;
      this.#at = at;
      return byte ?? -1;
    }
    throw new JsonError(`more than ${STEP_BYTES} bytes of white space`);
  }

  #takes(word: string): boolean {
    for (let i = 0; i < word.length; i++) if (this.#bytes[this.#at + i] !== word.charCodeAt(i)) return false;
    this.#at += word.length;
    return true;
  }

  #count(): void {
    this.#left -= 1;
    if (this.#left < 0) throw new JsonError(`more than ${this.#words} elements in a message`);
  }

  /** Takes a text in quotes, without making one of it. */
  #scan(): void {
    const bytes = this.#bytes;
    const start = this.#at + 1;
    const most = start + TEXT_LENGTH;
    let at = start;
    while (PLAIN[bytes[at]!] === 1 && at < most) at += 1;
    this.#plain = bytes[at] === QUOTE;
    for (; bytes[at] !== QUOTE; at++) {
      if (bytes[at] === BACKSLASH) at += 1;
      if (at >= bytes.length) throw new JsonError("a text has no end");
      if (at >= most) throw new JsonError(`a text of more than ${TEXT_LENGTH} bytes`);
      if (bytes[at]! < 0x20) throw new JsonError("a text has a control character; escape it");
    }
    this.#start = start;
    this.#end = at;
    this.#at = at + 1;
  }

  /** A copy: a part of a text would keep the whole in memory. */
  #text(): string {
    if (this.#plain) return this.#bytes.toString("latin1", this.#start, this.#end);
    const text = unescaped(this.#bytes.toString("utf8", this.#start - 1, this.#end + 1));
    // Protobuf cannot say it, so it would become another text on its way.
    if (!text.isWellFormed()) throw new JsonError("a text has half of a surrogate pair");
    return text;
  }
}

function unescaped(quoted: string): string {
  try {
    return JSON.parse(quoted) as string;
  } catch {
    throw new JsonError("a text has a backslash that begins no escape");
  }
}
