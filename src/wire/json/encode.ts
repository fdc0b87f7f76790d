/** JSON encoders for messages. Each is built from the fields of its type on first use, and cached. */
import { enumOf, fieldsOf, type Field } from "./schema.ts";

/** Returns the JSON of a value, or undefined for a value to omit, such as an empty list or an enum number from another version. */
type Write = (value: unknown) => string | undefined;
type Message = Readonly<Record<string, unknown>>;

interface FieldWriter {
  readonly key: string;
  readonly write: Write;
  /** The text before the value, if this is the first field of the message, and if it is a later field. */
  readonly first: string;
  readonly next: string;
  /** The JSON to write if the field is unset. */
  readonly unset: string | undefined;
}

/** ASCII without quotes, backslashes and control characters. */
const PLAIN = /^[\x20\x21\x23-\x5b\x5d-\x7e]*$/;

const scalars: Readonly<Record<string, Write>> = {
  string: (value) => quote(value as string),
  bytes: (value) => base64(value as Uint8Array),
  bool: String,
  int32: String,
  uint32: String,
  int64: String,
  uint64: String,
  double: (value) => double(value as number),
};

const writers = new Map<string, Write>();

export function writerOf(type: string): Write {
  let write = writers.get(type);
  if (write === undefined) writers.set(type, (write = scalars[type] ?? enumWriter(type) ?? messageWriter(type)));
  return write;
}

function enumWriter(type: string): Write | undefined {
  const numbers = enumOf(type);
  if (numbers === undefined) return undefined;
  const names = new Map<unknown, string>([...numbers].map(([name, number]) => [number, quote(name)]));
  return (value) => names.get(value);
}

function messageWriter(type: string): Write {
  let fields: readonly FieldWriter[] | undefined;
  return (message) => {
    // Resolved lazily, because types can be recursive.
    fields ??= fieldsOf(type).map(fieldWriter);
    let text = "";
    for (const { key, write, first, next, unset } of fields) {
      const value = (message as Message)[key];
      const json = value === undefined ? unset : (write(value) ?? unset);
      if (json !== undefined) text += (text === "" ? first : next) + json;
    }
    return text === "" ? "{}" : `${text}}`;
  };
}

function fieldWriter({ name, key, label, type, default: preset, deprecated }: Field): FieldWriter {
  const one = writerOf(type);
  const write = label === "repeated" ? listWriter(one) : label === "map" ? mapWriter(one) : one;
  const unset = preset === undefined || deprecated ? undefined : defaultText(type, preset);
  return { key, write, first: `{"${name}":`, next: `,"${name}":`, unset };
}

function defaultText(type: string, preset: string): string {
  if (type === "double") return double(Number(preset));
  return type === "string" || enumOf(type) !== undefined ? quote(preset) : preset;
}

function listWriter(write: Write): Write {
  return (elements) => {
    let text = "";
    for (const element of elements as readonly unknown[]) {
      const json = write(element);
      if (json !== undefined) text += (text === "" ? "[" : ",") + json;
    }
    return text === "" ? undefined : `${text}]`;
  };
}

function mapWriter(write: Write): Write {
  return (entries) => {
    let text = "";
    for (const [key, value] of Object.entries(entries as Message)) {
      const json = write(value);
      if (json !== undefined) text += `${text === "" ? "{" : ","}${quote(key)}:${json}`;
    }
    return text === "" ? undefined : `${text}}`;
  };
}

/** Longer `bytes` values are encoded separately, in parts, so that other work can run in between. */
const LONG_BYTES = 512 * 1024;
/** Collects the long values during `encodeWithoutLongBytes`. Each is replaced by a NUL, which cannot occur in JSON. */
let omitted: Uint8Array[] | undefined;

/** Encodes a message as ASCII JSON, split at its long `bytes` values. The Base64 of `long[i]` belongs between `texts[i]` and `texts[i + 1]`. */
export function encodeWithoutLongBytes(type: string, message: unknown): { readonly texts: readonly string[]; readonly long: readonly Uint8Array[] } {
  omitted = [];
  try {
    const text = writerOf(type)(message)!;
    return { texts: omitted.length === 0 ? [text] : text.split("\0"), long: omitted };
  } finally {
    omitted = undefined;
  }
}

function base64(bytes: Uint8Array): string {
  const { buffer, byteOffset, length } = bytes;
  if (omitted !== undefined && length > LONG_BYTES) {
    omitted.push(bytes);
    return '"\0"';
  }
  return `"${Buffer.from(buffer, byteOffset, length).toString("base64")}"`;
}

/** Quotes a string as JSON, escaping all non-ASCII characters. */
export function quote(text: string): string {
  if (PLAIN.test(text)) return `"${text}"`;
  return JSON.stringify(text).replace(/[\x7f-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Formats a double with a decimal point or an exponent, so that parsers do not take it for an integer. */
export function double(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`;
  const text = String(value);
  if (!Number.isInteger(value)) return text;
  if (text.includes("e")) return text.replace("+", "");
  return Object.is(value, -0) ? "-0.0" : `${text}.0`;
}
