/** Parses the generated schema strings into the fields of each message type. */
import { enums, messages } from "../gen/mesos/v1/schema.ts";

export interface Field {
  /** The name in JSON, such as `task_id`. */
  readonly name: string;
  /** The property name in TypeScript, such as `taskId`. */
  readonly key: string;
  /** The protobuf field number. */
  readonly number: number;
  readonly label: "required" | "optional" | "repeated" | "map";
  /** A scalar type, or the full name of a message or an enum. For a map, this is the type of its values. */
  readonly type: string;
  /** The default value, as written in the `.proto` file. */
  readonly default: string | undefined;
  readonly deprecated: boolean;
}

export function isMessage(type: string): boolean {
  return messages[type] !== undefined;
}

export function isEnum(type: string): boolean {
  return enums[type] !== undefined;
}

/** Returns the fields in declaration order. */
export function fieldsOf(type: string): readonly Field[] {
  const text = messages[type];
  if (text === undefined) throw new Error(`${type} is not a message of the Mesos API`);
  return text === "" ? [] : text.split("; ").map(fieldOf);
}

function fieldOf(text: string): Field {
  const [label, type, named, number, deprecated] = text.split(" ") as [Field["label"], string, string, string, string?];
  const at = named.indexOf("=");
  const name = at < 0 ? named : named.slice(0, at);
  const key = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  const preset = at < 0 ? undefined : named.slice(at + 1);
  return { name, key, number: Number(number), label, type, default: preset, deprecated: deprecated !== undefined };
}

/** Returns an enum's numbers by name, or undefined if the type is not an enum. */
export function enumOf(type: string): ReadonlyMap<string, number> | undefined {
  const entries = enums[type]?.split(" ").map((text) => text.split("=") as [string, string]);
  return entries && new Map(entries.map(([name, number]) => [name, Number(number)]));
}
