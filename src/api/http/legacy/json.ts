/** Builds JSON with ordered members from already serialized values, for the legacy Mesos endpoints (Mesos 14). */
import { quote } from "../../../wire/json/index.ts";
import type { Exchange } from "../exchange.ts";
import { JSON_TYPE } from "../media-types.ts";
import { HttpError } from "../http-error.ts";

/** Members without a value are left out. */
export type Members = readonly (readonly [name: string, value: string | undefined])[];

/** The names may be those of fields, resources or attributes. */
export function object(members: Members): string {
  const entries = members.flatMap(([name, value]) => (value === undefined ? [] : `${quote(name)}:${value}`));
  return `{${entries.join(",")}}`;
}

export function array<T>(values: readonly T[], text: (value: T) => string): string {
  return `[${values.map(text).join(",")}]`;
}

/** Matches only a dotted function name, such as `angular.callbacks._0`. */
const FUNCTION = /^[A-Za-z_$][\w$]*(\.[A-Za-z_$][\w$]*)*$/;
const MAX_CALLBACK_LENGTH = 256;

/** Sends a JSON response, or JSONP if the `jsonp` parameter names a callback. */
export function sendJson(exchange: Exchange, json: string): void {
  const { headers, before, after } = wrapping(exchange);
  exchange.answer(200, `${before}${json}${after}`, headers);
}

/** Like `sendJson`, for JSON that is generated as the client reads it. */
export function sendJsonStream(exchange: Exchange, parts: AsyncIterable<string>): Promise<void> {
  const { headers, before, after } = wrapping(exchange);
  return exchange.parts(headers, enclose(before, parts, after));
}

async function* enclose(before: string, parts: AsyncIterable<string>, after: string): AsyncGenerator<string, void> {
  if (before !== "") yield before;
  for await (const part of parts) if (part !== "") yield part;
  if (after !== "") yield after;
}

interface Wrapping {
  readonly headers: Readonly<Record<string, string>>;
  readonly before: string;
  readonly after: string;
}

function wrapping({ target }: Exchange): Wrapping {
  const callback = target.query.get("jsonp");
  if (callback === null) return { headers: { "Content-Type": JSON_TYPE }, before: "", after: "" };
  if (callback.length > MAX_CALLBACK_LENGTH || !FUNCTION.test(callback))
    throw new HttpError(400, "jsonp: expected the name of a function, such as angular.callbacks._0");
  return { headers: { "Content-Type": "text/javascript", "X-Content-Type-Options": "nosniff" }, before: `${callback}(`, after: ");" };
}
