/**
 * The part of HAProxy's configuration that gives each request an id, and reports the failed and the traced ones to the daemon:
 *
 *     client ──> port-80 ── the id's headers ──> second-step ── the id's headers ──> instance
 *                   │                                 │
 *                   └─────────── log line ────────────┴──> ring <── spans.sock <── daemon
 *
 *     the client sends    the instance gets                                       the response has
 *     no id               X-Request-Id: ID                                        X-Request-Id: ID
 *     X-Request-Id: OWN   X-Request-Id: OWN, X-Forwarded-Mesarch-Request-Id: ID   X-Request-Id: ID
 *
 * A client's header stays unchanged, because some protocols sign it, or use it to detect a repeated request.
 *
 * The frontend that would write a request's access log also writes its line. HAProxy raises the line of a failure to a level that the ring
 * takes. The fields are the line's structured data, which the access log does not show. A full ring drops lines, so no request waits.
 */
import { REQUEST_ID_HEADER } from "../../core/model/drill-application.ts";
import { MAX_CLIENT_ID_LENGTH } from "../../frameworks/routing/failed-requests.ts";
import type { IngressSettings } from "../settings.ts";
import { KEEP_ALIVE_MAP, mapFile } from "./names.ts";
import { ERROR_PAGES } from "./responses.ts";
import { firstTraceRules, IS_TRACED, laterTraceRules } from "./trace-rules.ts";

export const RING = "spans";
export const SPAN_SOCKET = "spans.sock";

const SECOND_ID_HEADER = "x-forwarded-mesarch-request-id";
const ID_LENGTH = 36;
/** One more than a traceparent of version 00 has, so that a longer one stays invalid. */
const TRACEPARENT_LENGTH = 56;
const MAX_LINE_BYTES = 4_096;
/** About 12,000 lines. */
const RING_BYTES = 4 * 1024 * 1024;

const indented = (rules: readonly string[]): string => rules.map((rule) => `  ${rule}`).join("\n");
/** A client's text enters a line only in this form. */
const encoded = (variable: string, length: number): string => `%[var(txn.${variable}),bytes(0,${length}),hex]`;

export const RING_SECTIONS = `
global
  stats socket unix@${SPAN_SOCKET} mode 600 level operator

ring ${RING}
${indented(["format rfc5424", `maxlen ${MAX_LINE_BYTES}`, `size ${RING_BYTES}`])}`;

/** For each frontend behind the first. They set `txn.id` and `txn.client_id`. */
export const READ_ID_RULES = indented([
  `http-request set-var(txn.client_id) req.fhdr(${REQUEST_ID_HEADER}) if { req.fhdr(${SECOND_ID_HEADER}),set-var(txn.id) -m found }`,
  `http-request set-var(txn.id,ifnotset) req.fhdr(${REQUEST_ID_HEADER})`,
  ...ERROR_PAGES,
]);

/** For the frontend of retries. It reports every request, because it cannot know how the first frontend will end it. */
export const RETRY_RULES = `${READ_ID_RULES}
${indented([...logToRing(`retry ${encoded("id", ID_LENGTH)} %s %rc %ts`), "log-format -", "http-request set-log-level notice"])}`;

/** For a frontend of clients, after `forwardingRules`. `service` is the log format of the service's id. */
export function firstRequestRules(settings: IngressSettings, service: string): string {
  const newId = "%[uuid,set-var(txn.id)]";
  return indented([
    // `forwardingRules` have removed it, unless the client is a trusted proxy.
    ...(settings.trustedProxies.length === 0 ? [] : [`http-request del-header ${SECOND_ID_HEADER}`]),
    `http-request add-header ${SECOND_ID_HEADER} ${newId} if { req.fhdr(${REQUEST_ID_HEADER}),set-var(txn.client_id) -m found }`,
    `http-request add-header ${REQUEST_ID_HEADER} ${newId} unless { var(txn.id) -m found }`,
    `http-after-response set-header ${REQUEST_ID_HEADER} %[var(txn.id)]`,
    ...ERROR_PAGES,
    ...firstTraceRules(settings),
    ...lineRules(settings, service),
  ]);
}

/** For a frontend that routes a request again. */
export function laterRequestRules(settings: IngressSettings, service: string): string {
  return `${READ_ID_RULES}\n${indented([...laterTraceRules(settings), ...lineRules(settings, service)])}`;
}

/** spans/lines.ts reads these fields. */
function lineRules(settings: IngressSettings, service: string): string[] {
  const ids = [encoded("id", ID_LENGTH), encoded("client_id", MAX_CLIENT_ID_LENGTH), encoded("traceparent", TRACEPARENT_LENGTH), "%[var(txn.trace)]"];
  const route = `%[var(txn.site),concat(,txn.path,/),map_beg(${mapFile("route-names")})]`;
  // The first step of a write has the slot of its service only in this variable.
  const target = `%[var(txn.target),map_str(${mapFile("services")})]`;
  const keepAliveInstance = `%[var(txn.server),map_str(${KEEP_ALIVE_MAP})]`;
  const fields = `${ids.join(" ")} %[date(0,us)] %Ta %HM %[var(txn.protocol)] ${route} ${service} ${target} %b %s ${keepAliveInstance} %ST %rc %ts`;
  return [
    ...logToRing(`request ${fields}`),
    "option log-separate-errors",
    "http-request set-var(txn.traceparent) req.fhdr(traceparent)",
    ...(settings.accessLog === undefined ? ["log-format -", skipSuccesses(settings)] : []),
  ];
}

/** Without an access log, HAProxy would still format a line for each request, only to drop it. */
function skipSuccesses({ tracing }: IngressSettings): string {
  if (tracing === undefined) return "option dontlog-normal";
  // That option would skip traced requests too. A response that has not arrived in full may still break off.
  const isComplete = "{ res.hdr_val(content-length),set-var(txn.size) -m found } { res.body_len,sub(txn.size) ge 0 }";
  return `http-response set-log-level silent if { status lt 500 } ! ${IS_TRACED} ${isComplete}`;
}

function logToRing(fields: string): string[] {
  return [`log ring@${RING} len ${MAX_LINE_BYTES} local0 notice`, `log-format-sd '[ ${fields} ]'`];
}
