/** Parsing, errors and response headers, shared by the task endpoints of masters and agents. */
import { errorTable, MesarchError } from "../../../util/base/errors.ts";
import { readTaskRequest, relayBounds, type TaskRequest } from "../../../core/model/browser/task-relay.ts";
import type { Exchange } from "../exchange.ts";

type Headers = Readonly<Record<string, string>>;

/** A task controls these bytes, so a browser must never run them as a page or a script of this origin. */
export function inertHeaders(contentType: string): Headers {
  return {
    "Content-Type": contentType,
    "Content-Disposition": "attachment",
    "Content-Security-Policy": "sandbox; default-src 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
  };
}

/** Throws `invalid` for a malformed request. */
export function taskRequestOf({ rest, target, method }: Exchange): TaskRequest {
  const request = readTaskRequest(rest, (name) => target.query.get(name));
  if (!request.ok) throw new MesarchError("invalid", request.error);
  const expected = relayBounds[request.value.operation].method;
  if (method !== expected) throw new MesarchError("invalid", `this endpoint accepts only ${expected}`);
  return request.value;
}

export function sendValue(exchange: Exchange, value: unknown, headers: Headers = {}, status: number = 200): void {
  exchange.answer(status, JSON.stringify(value), { ...inertHeaders("application/json"), ...headers });
}

/** Sends an operational error as `{code, message, remedy}`. Rethrows any other, and one that comes after the response has begun. */
export function sendFailure(exchange: Exchange, error: unknown, headers: Headers = {}, status?: number): void {
  if (!(error instanceof MesarchError) || error.code === "internal" || exchange.hasResponded) throw error;
  const { code, message, remedy } = error;
  sendValue(exchange, { code, message: message.trim(), remedy }, headers, status ?? errorTable[code].http);
}
