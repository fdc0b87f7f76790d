/** Reads a request header that may have been sent on several lines. */
import type { IncomingMessage } from "node:http";

/**
 * The headers that Mesos reads. It keeps only the last line of each, and clients rely on that: a library sends its default,
 * and the caller appends the value that it needs (Mesos 18).
 */
const LAST_LINE_COUNTS: ReadonlySet<string> = new Set([
  "accept",
  "authorization",
  "content-encoding",
  "content-type",
  "mesos-stream-id",
  "message-accept",
  "message-content-type",
]);

/** `name` is in lower case. Other headers, such as `Via` and `baggage`, are combined as HTTP specifies. */
export function headerValue(request: IncomingMessage, name: string): string | undefined {
  if (LAST_LINE_COUNTS.has(name)) return request.headersDistinct[name]?.at(-1);
  const value = request.headers[name];
  return Array.isArray(value) ? value.join(", ") : value;
}
