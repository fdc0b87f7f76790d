/** The messages of the operator service as JSON, in the shape of their generated TypeScript types. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { keep, type Redactor } from "../../../core/model/redaction/fields.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { OperatorRequest } from "../../../wire/gen/mesarch/v1/operator.ts";

type Call = NonNullable<OperatorRequest["call"]>;

/** About a millisecond of work. */
const PART_CHARACTERS = 64 * 1024;
/** The fields of Mesos that are 64-bit integers and occur in calls. */
const BIGINT_FIELDS: ReadonlySet<string> = new Set(["nanoseconds", "begin", "end"]);

export function jsonText(value: unknown): string {
  if (typeof value === "bigint") return `"${value}"`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "null";
  if (value instanceof Uint8Array) return `"${Buffer.from(value.buffer, value.byteOffset, value.length).toString("base64")}"`;
  if (Array.isArray(value)) return `[${value.map(jsonText).join(",")}]`;
  let text = "";
  for (const key in value) {
    const member = (value as Record<string, unknown>)[key];
    if (isSent(key, member)) text += `${text && ","}${JSON.stringify(key)}:${jsonText(member)}`;
  }
  return `{${text}}`;
}

/**
 * Writes one line, with a turn of the event loop after each part. Values at `depth`, such as the rows of a list, are not split,
 * and pass through `mapRow`.
 */
export async function* jsonLine(value: object, depth: number, mapRow: Redactor = keep): AsyncGenerator<Uint8Array, void> {
  let part = "";
  for (const piece of pieces(value, depth, mapRow)) {
    part += piece;
    if (part.length < PART_CHARACTERS) continue;
    yield Buffer.from(part);
    part = "";
    await nextTurn();
  }
  yield Buffer.from(`${part}\n`);
}

function* pieces(value: unknown, depth: number, mapRow: Redactor): Generator<string, void> {
  if (depth === 0 || typeof value !== "object" || value === null || value instanceof Uint8Array) return yield jsonText(mapRow(value));
  const isList = Array.isArray(value);
  let separator = "";
  yield isList ? "[" : "{";
  for (const [key, member] of Object.entries(value)) {
    if (!isSent(key, member)) continue;
    yield isList ? separator : `${separator}${JSON.stringify(key)}:`;
    yield* pieces(member, depth - 1, mapRow);
    separator = ",";
  }
  yield isList ? "]" : "}";
}

function isSent(key: string, member: unknown): boolean {
  return member !== undefined && (key !== "_unknownFields" || typeof member !== "object");
}

/** An empty body is an empty object. Throws `invalid`. */
export function parseObject(body: Uint8Array): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(body);
    value = text.trim() === "" ? {} : JSON.parse(text, revive);
  } catch {
    // The parser's message quotes the body, which may hold a secret.
    throw new MesarchError("invalid", "the body is not valid JSON in UTF-8");
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw new MesarchError("invalid", "the body must be a JSON object");
  return value as Record<string, unknown>;
}

function revive(key: string, value: unknown): unknown {
  return BIGINT_FIELDS.has(key) && typeof value === "string" && /^-?\d{1,20}$/.test(value) ? BigInt(value) : value;
}

/**
 * The call passes through its protobuf encoding, so the master gets nothing that gRPC could not have delivered. A field that does
 * not survive this is rejected: ignoring a misspelt `deadlineMs` would kill an agent's tasks immediately.
 */
export function readCall(name: string, body: Uint8Array): Call {
  if (OperatorRequest.fromPartial({ call: { $case: name, value: {} } as Call }).call === undefined) {
    throw new MesarchError("not_found", `the operator service has no call '${printable(name.slice(0, 100))}'`);
  }
  const given = parseObject(body);
  let call: Call;
  try {
    const request = OperatorRequest.fromPartial({ call: { $case: name, value: given } as Call });
    call = OperatorRequest.decode(OperatorRequest.encode(request).finish()).call!;
  } catch (error) {
    throw new MesarchError("invalid", `a field of ${name} has the wrong type: ${printable((error as Error).message.slice(0, 200))}`);
  }
  const lost = lostField(given, call.value, name);
  if (lost !== undefined) throw new MesarchError("invalid", `${printable(lost.slice(0, 200))} is not a field, or has the wrong type`);
  return call;
}

/** Returns the path of the first value in `given` that `decoded` lacks. */
function lostField(given: unknown, decoded: unknown, path: string): string | undefined {
  if (given === null) return undefined;
  if (typeof given !== "object") return given === decoded ? undefined : path;
  if (typeof decoded !== "object" || decoded === null || Array.isArray(given) !== Array.isArray(decoded)) return path;
  for (const [key, value] of Object.entries(given)) {
    const lost = lostField(value, Object.hasOwn(decoded, key) ? (decoded as Record<string, unknown>)[key] : undefined, `${path}.${key}`);
    if (lost !== undefined) return lost;
  }
  return undefined;
}
