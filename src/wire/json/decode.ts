/** JSON decoders for messages. Each is built from the fields of its type on first use, and cached. */
import { mapEntryError, MAX_KEY_LENGTH } from "./map-bounds.ts";
import { JsonError, within } from "./error.ts";
import { JsonInput } from "./input.ts";
import { Names } from "./names.ts";
import { enumOf, fieldsOf, type Field } from "./schema.ts";

/** Reads a non-null value. Returns undefined for a value to ignore, such as an enum name from another version. */
type Read = (input: JsonInput) => unknown;
export type Message = Record<string, unknown>;

export interface FieldReader extends Field {
  readonly read: Read;
}

interface Shape {
  readonly names: Names<FieldReader>;
  /** Required, repeated and map fields, which are present in every decoded message. */
  readonly always: readonly Field[];
}

const INT64 = 2n ** 63n;

const scalars: Readonly<Record<string, Read>> = {
  string: (input) => input.text(),
  bytes: (input) => fromBase64(input.text()),
  bool: quotable((input) => input.boolean()),
  int32: quotable((input) => integer(input, -(2 ** 31), 2 ** 31 - 1)),
  uint32: quotable((input) => integer(input, 0, 2 ** 32 - 1)),
  int64: quotable((input) => bigInteger(input, -INT64, INT64 - 1n)),
  uint64: quotable((input) => bigInteger(input, 0n, 2n * INT64 - 1n)),
  double,
};

const readers = new Map<string, Read>();

export function readerOf(type: string): Read {
  let read = readers.get(type);
  if (read === undefined) readers.set(type, (read = scalars[type] ?? enumReader(type) ?? messageReader(type)));
  return read;
}

function enumReader(type: string): Read | undefined {
  const numbers = enumOf(type);
  if (numbers === undefined) return undefined;
  return (input) => {
    const name = input.text();
    return name.length > MAX_KEY_LENGTH ? undefined : numbers.get(name);
  };
}

function messageReader(type: string): Read {
  let shape: Shape | undefined;
  return (input) => {
    // Resolved lazily, because types can be recursive.
    const { names, always } = (shape ??= shapeOf(type));
    const message: Message = {};
    if (input.openObject()) {
      do {
        const field = input.name(names);
        if (field === undefined) input.skip();
        else readField(message, field, input);
      } while (input.moreOfObject());
    }
    return complete(message, always);
  };
}

const shapes = new Map<string, Shape>();

export function shapeOf(type: string): Shape {
  let shape = shapes.get(type);
  if (shape === undefined) {
    const fields = fieldsOf(type).map((field) => ({ ...field, read: readerOf(field.type) }));
    shape = { names: new Names(fields.map((field) => [field.name, field])), always: fields.filter(({ label }) => label !== "optional") };
    shapes.set(type, shape);
  }
  return shape;
}

/** Fills in empty lists and maps for omitted fields. Throws if a required field is missing. */
export function complete(message: Message, always: readonly Field[]): Message {
  for (const { label, key, name } of always) {
    if (message[key] !== undefined) continue;
    if (label === "required") throw new JsonError("a required field is missing").within(name);
    message[key] = label === "map" ? newMap() : [];
  }
  return message;
}

function readField(message: Message, { name, key, label, read }: FieldReader, input: JsonInput): void {
  try {
    if (input.null()) message[key] = undefined;
    else if (label === "repeated") readElements((message[key] = []), read, input);
    else if (label === "map") readEntries((message[key] = newMap()), read, input);
    else message[key] = requireKnown(read(input), label);
  } catch (error) {
    throw within(error, name);
  }
}

export function requireKnown(value: unknown, label: Field["label"]): unknown {
  if (value === undefined && label === "required") throw new JsonError("unknown enum value");
  return value;
}

/** Reads the elements of a list, flattening nested lists. A single value counts as a list of one. */
function readElements(elements: unknown[], read: Read, input: JsonInput): void {
  if (!input.isList()) {
    const element = read(input);
    if (element !== undefined) elements.push(element);
    return;
  }
  if (!input.open()) return;
  let index = 0;
  try {
    do {
      if (!input.null()) readElements(elements, read, input);
      index += 1;
    } while (input.moreOfList());
  } catch (error) {
    throw within(error, index);
  }
}

function readEntries(map: Message, read: Read, input: JsonInput): void {
  if (!input.openObject()) return;
  let count = 0;
  do {
    const key = mapKey(input, (count += 1));
    try {
      if (!input.null()) map[key] = read(input);
    } catch (error) {
      throw within(error, key);
    }
  } while (input.moreOfObject());
}

/** Reads and validates the key of the `count`th entry of a map. */
export function mapKey(input: JsonInput, count: number): string {
  const key = input.key();
  const error = mapEntryError(key, count);
  if (error !== undefined) throw new JsonError(error);
  return key;
}

/** The map has no prototype, so that `__proto__` and `constructor` are ordinary keys. */
export function newMap(): Message {
  return Object.create(null) as Message;
}

/** Numbers and booleans may be in quotes. */
function quotable(read: Read): Read {
  return (input) => {
    if (!input.isString()) return read(input);
    const inner = new JsonInput(input.text(), 1);
    const value = read(inner);
    inner.end();
    return value;
  };
}

function double(input: JsonInput): number {
  if (!input.isString()) return finite(input.number());
  const text = input.text();
  if (text === "Infinity" || text === "-Infinity" || text === "NaN") return Number(text);
  const inner = new JsonInput(text, 1);
  const value = finite(inner.number());
  inner.end();
  return value;
}

function finite(value: number): number {
  if (!Number.isFinite(value)) throw new JsonError("the number is too large");
  return value;
}

/** Fractions are truncated, because clients that convert seconds to nanoseconds often introduce rounding errors. */
function integer(input: JsonInput, min: number, max: number): number {
  const value = Math.trunc(input.number());
  if (!(value >= min && value <= max)) throw rangeError(min, max);
  // Normalize -0 to 0.
  return value + 0;
}

function bigInteger(input: JsonInput, min: bigint, max: bigint): bigint {
  const value = input.integer();
  if (value === undefined || value < min || value > max) throw rangeError(min, max);
  return value;
}

function rangeError(min: number | bigint, max: number | bigint): JsonError {
  return new JsonError(`a number from ${min} to ${max} is expected`);
}

/** Padding may be missing, and white space is skipped. */
function fromBase64(text: string): Uint8Array {
  // Copy the bytes: Node allocates small buffers from a pool, which they would keep in memory.
  return new Uint8Array(Buffer.from(digitsOf(text).digits, "base64"));
}

/** Returns the digits of a Base64 string or fragment without white space, and whether the padding starts in this fragment. */
export function digitsOf(text: string): { readonly digits: string; readonly isLast: boolean } {
  const end = text.indexOf("=");
  const digits = end < 0 ? text : text.slice(0, end);
  if (/[^A-Za-z0-9+/\s]/.test(digits)) throw new JsonError("Base64 is expected");
  return { digits: /\s/.test(digits) ? digits.replace(/\s/g, "") : digits, isLast: end >= 0 };
}
