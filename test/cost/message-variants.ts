/** Grows each string, list and map that a message type can contain, one at a time. It follows the schema, so new fields are covered. */
import { enumOf, type Field, fieldsOf, isMessage } from "../../src/wire/json/schema.ts";

type Message = Record<string, unknown>;

export interface Variant {
  /** For example `command.environment.variables[].name`. */
  readonly path: string;
  readonly kind: "text" | "list";
  /** Returns a copy of the message in which the field has this many characters or entries. Texts repeat `unit`. */
  readonly grow: <T>(message: T, size: number, unit?: string) => T;
}

/** The variants of a type. A recursive field is followed once. `skips` prunes a field and everything below it. */
export function variantsOf(type: string, skips: (path: string) => boolean = () => false): Variant[] {
  const visit = (at: string, parents: readonly Field[]): Variant[] =>
    fieldsOf(at).flatMap((field) => {
      const fields = [...parents, field];
      const path = fields.map(({ name, label }) => (label === "repeated" || label === "map" ? `${name}[]` : name)).join(".");
      if (skips(path) || parents.some((parent) => parent.type === at && parent.name === field.name)) return [];
      const variant = (kind: Variant["kind"], value: (old: unknown, size: number, unit: string) => unknown): Variant => ({
        path,
        kind,
        grow: <T>(message: T, size: number, unit = "a") => replaced(message as Message, fields, (old) => value(old, size, unit)) as T,
      });
      const found: Variant[] = [];
      if (field.label === "repeated") found.push(variant("list", (old, size) => entriesLike((old as unknown[])[0], field.type, size)));
      if (field.label === "map") {
        const entries = (old: unknown, size: number): unknown[] => entriesLike(Object.values(old as Message)[0], field.type, size);
        found.push(variant("list", (old, size) => Object.fromEntries(entries(old, size).map((value, i) => [`key${i}`, value]))));
        found.push(variant("text", (old, size, unit) => ({ [textOf(unit, size)]: entries(old, 1)[0] })));
      } else if (field.type === "string" || field.type === "bytes") {
        found.push(
          variant("text", (old, size, unit) => {
            // The original value stays as a prefix, so that a path is still absolute and a URI still has its scheme.
            const prefix = [old].flat()[0];
            const value =
              field.type === "bytes" ? Buffer.from(textOf(unit, size)) : `${typeof prefix === "string" ? prefix : ""}${textOf(unit, size)}`;
            return field.label === "repeated" ? [value] : value;
          }),
        );
      }
      return isMessage(field.type) ? [...found, ...visit(field.type, fields)] : found;
    });
  return visit(type, []);
}

/** The last character differs, so that a pattern that matches the repetition fails at the very end. */
function textOf(unit: string, size: number): string {
  return `${unit.repeat(size / unit.length)}!`;
}

/** Copies the messages along a path, creating the missing ones. In a list or a map the path continues in the first entry. */
function replaced(message: Message, [field, ...rest]: readonly Field[], change: (old: unknown) => unknown): Message {
  const { key, label, type } = field!;
  const old = message[key];
  const inner = (value: unknown): Message => replaced((value ?? minimal(type)) as Message, rest, change);
  if (rest.length === 0) return { ...message, [key]: change(old) };
  if (label === "repeated") return { ...message, [key]: [inner((old as unknown[])[0]), ...(old as unknown[]).slice(1)] };
  if (label !== "map") return { ...message, [key]: inner(old) };
  const [name = "key", value] = Object.entries(old as Message)[0] ?? [];
  return { ...message, [key]: { [name]: inner(value) } };
}

/** A value with only its required fields. */
function minimal(type: string): unknown {
  if (!isMessage(type)) {
    const scalars: Message = { string: "a", bytes: new Uint8Array(16), bool: true, int64: 1n, uint64: 1n };
    return scalars[type] ?? [...(enumOf(type)?.values() ?? [1])].at(-1);
  }
  const fields = fieldsOf(type).filter(({ label }) => label !== "optional");
  return Object.fromEntries(fields.map((field) => [field.key, field.label === "required" ? minimal(field.type) : field.label === "map" ? {} : []]));
}

/** Entries that all differ, so that a search for duplicates does not end early. */
function entriesLike(example: unknown, type: string, count: number): unknown[] {
  const first = example ?? minimal(type);
  return Array.from({ length: count }, (_, i) => (i === 0 ? first : distinct(first, type, i)));
}

function distinct(value: unknown, type: string, i: number): unknown {
  if (type === "string") return `${value as string}${i}`;
  if (type === "uint32") return (value as number) + 2 * i;
  if (type === "uint64") return (value as bigint) + BigInt(2 * i);
  if (type === "bytes") return Buffer.from(String(i).padStart(16, "0"));
  if (!isMessage(type)) return value;
  const copy = { ...(value as Message) };
  for (const { key, name, label, type: inner } of fieldsOf(type)) {
    const isSingle = label === "required" || label === "optional";
    if (isSingle && copy[key] !== undefined && !FIXED.has(`${type}.${name}`)) copy[key] = distinct(copy[key], inner, i);
  }
  return copy;
}

/** A list would be refused at its second entry if these differed. */
const FIXED: ReadonlySet<string> = new Set([
  "mesos.v1.Parameter.key",
  "mesos.v1.TaskInfo.agent_id",
  "mesos.v1.TaskInfo.executor",
  "mesos.v1.TaskStatus.task_id",
]);
