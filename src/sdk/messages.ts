/** Completes the Mesos messages that programs write by hand, so that the generated encoders accept them. */
import { type Field, fieldsOf, isEnum, isMessage } from "../wire/json/schema.ts";
import { invalidArgument, listOf, objectOf } from "./arguments.ts";

export type { DeepPartial } from "../wire/gen/mesos/v1/mesos.ts";

/** Protobuf's usual limit. Only a message that contains itself reaches it. */
const MAX_DEPTH = 100;

const knownFields = new Map<string, readonly Field[]>();

/**
 * Returns a copy of `given` in which absent lists and maps are empty, at every level. `null` counts as absent. Throws "invalid" with
 * the path of the first field that has the wrong type. Required fields are left to the receiver, which reports them per task.
 *
 * @param type the full name of a message, such as `mesos.v1.TaskInfo`.
 * @param path the name of `given` in error messages; empty if its fields need no prefix.
 */
export function completeMessage<T>(type: string, given: unknown, path: string, depth: number = 0): T {
  if (depth > MAX_DEPTH) throw invalidArgument(path, `nested at most ${MAX_DEPTH} levels deep`, given);
  const source = objectOf(path, given) as Readonly<Record<string, unknown>>;
  const message: Record<string, unknown> = {};
  for (const field of knownFields.get(type) ?? loadFields(type)) {
    const { key, label } = field;
    const value = source[key] ?? undefined;
    if (value !== undefined) message[key] = completeField(field, value, path === "" ? key : `${path}.${key}`, depth);
    else if (label === "repeated") message[key] = [];
    else if (label === "map") message[key] = {};
  }
  // Fields of a newer version, for example in a resource that was copied from an offer.
  if (source["_unknownFields"] !== undefined) message["_unknownFields"] = source["_unknownFields"];
  return message as T;
}

function loadFields(type: string): readonly Field[] {
  const fields = fieldsOf(type);
  knownFields.set(type, fields);
  return fields;
}

function completeField({ label, type }: Field, value: unknown, path: string, depth: number): unknown {
  const complete = (one: unknown, at: string): unknown => (isMessage(type) ? completeMessage(type, one, at, depth + 1) : scalarOf(type, one, at));
  if (label === "repeated") return listOf(path, value as unknown[]).map((one, i) => complete(one, `${path}[${i}]`));
  if (label !== "map") return complete(value, path);
  return Object.fromEntries(Object.entries(objectOf(path, value) as object).map(([key, one]) => [key, complete(one, `${path}.${key}`)]));
}

/** Converts between numbers and strings where nothing is lost, as values often come from JSON or the environment. */
function scalarOf(type: string, value: unknown, path: string): unknown {
  if (type === "bytes") {
    if (value instanceof Uint8Array) return value;
    throw invalidArgument(path, "a Uint8Array", value);
  }
  const isPrimitive = ["string", "number", "bigint", "boolean"].includes(typeof value);
  if (type === "string") {
    if (isPrimitive) return String(value);
    throw invalidArgument(path, "a string", value);
  }
  if (type === "bool") {
    if (isPrimitive) return Boolean(value);
    throw invalidArgument(path, "a boolean", value);
  }
  if (type !== "double" && type !== "float") return integerOf(type, value, path);
  if (typeof value === "number" || (isPrimitive && !Number.isNaN(Number(value)))) return Number(value);
  throw invalidArgument(path, "a number", value);
}

function integerOf(type: string, value: unknown, path: string): number | bigint {
  const bits = type === "int64" || type === "uint64" ? 64 : 32;
  if (typeof value === "bigint" || Number.isInteger(value) || (typeof value === "string" && /^-?\d{1,20}$/.test(value))) {
    const integer = BigInt(value as bigint | number | string);
    const inRange = type.startsWith("uint") ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer);
    if (inRange === integer) return bits === 64 ? integer : Number(integer);
  }
  throw invalidArgument(path, isEnum(type) ? `the number of a ${type}` : `an integer in the range of ${type}`, value);
}
