/**
 * The part of HAProxy's configuration that keeps a client from repeating a write.
 *
 * If an instance closes its connection without a response, HAProxy may close the client's connection too, or refuse its HTTP/2 stream.
 * That asks the client to send the request again, and browsers, curl and gRPC do so. HAProxy 2.6.12 does it unless the request is an
 * HTTP/1 connection's first. Later releases do it if the instance's connection was reused. No option turns it off.
 *
 * So a write passes two frontends, with a new connection in between. One of the two steps then responds with 502:
 *
 *     client ──> port-80 ── new connection ──> writes.sock ──> second-step ──> instance
 *                   │                                             │
 *          later releases, because                      2.6.12, because the
 *          its connection is new                        request is the first
 *
 * Both steps apply the route's checks. The first one must, because HAProxy 2.6 loses a refusal that arrives while it still sends the body.
 * Only the second one changes the path and the response, and writes the access log.
 */
import { ONE_STEP_MARK } from "../route-maps.ts";
import type { IngressSettings } from "../settings.ts";
import { httpShareRules } from "./connection-shares.ts";
import { STAYS_ON_HTTP2 } from "./http2.ts";
import { READINESS, RELAY, SECOND_STEP } from "./names.ts";
import { READ_ID_RULES } from "./request-rules.ts";
import { respond } from "./responses.ts";
import { passOnTrace } from "./trace-rules.ts";

export const SECOND_STEP_SOCKET = `unix@${SECOND_STEP}.sock`;
const RELAY_SOCKET = `unix@${RELAY}.sock`;
const SERVER_OPTIONS = "send-proxy-v2 pool-max-conn 0";
const SLOT_HEADER = "x-forwarded-mesarch-slot";

/** The second step reports a timeout, so the first one waits longer, by more than the attempts to connect usually take. */
const TIMEOUT_MARGIN_MS = 30_000;

/** It exceeds `MAX_WRITE_BYTES`, so an upload always gets a new connection to its instance. */
const MIN_UPLOAD_BYTES = 65_536;

/** The requests that take no second step. */
const EXCEPTIONS = [
  "{ method GET HEAD OPTIONS } !{ req.fhdr(content-length) -m found } !{ req.fhdr(transfer-encoding) -m found }",
  "{ var(txn.one_step) -m found }",
  "!{ var(txn.backend) -m beg slot- }",
  // A worker that stops has closed the socket.
  "{ stopping }",
  // Without an instance, the first step responds with 503 itself.
  "!{ var(txn.backend),nbsrv gt 0 }",
];

/** The writes that a second step would damage. Later releases give each a new connection to its instance, and so send the 502 anyway. */
const DIRECT_WRITES = [
  // In 2.6.12 no stream counts as a first request, so a second step over HTTP/2 would not help.
  STAYS_ON_HTTP2,
  // With HAProxy 2.6, each step can lose an instance's early refusal of an upload.
  `{ fc_http_major 1 } { http_first_req } { req.hdr_val(content-length) ge ${MIN_UPLOAD_BYTES} }`,
];

/** It removes the mark of a route that allows duplicate writes from `txn.backend`. */
export const ONE_STEP_RULE = `  http-request set-var(txn.backend) var(txn.backend),set-var(txn.one_step),bytes(1) if { var(txn.backend) -m beg '${ONE_STEP_MARK}' }`;

/** They end the first step of a write, if `txn.backend` is a slot. */
export const FIRST_STEP_RULES = `  http-request set-var(txn.target) var(txn.backend) unless ${EXCEPTIONS.join(" || ")}
  http-request unset-var(txn.target) if ${DIRECT_WRITES.join(" || ")}
  http-request set-var(txn.backend) str(${SECOND_STEP}) if { var(txn.target) -m found }
  http-request allow if { var(txn.target) -m found }`;

/** For the backends of the second step, to which the first one reports a cancelled request only by closing its connection. */
export const PASS_ON_CANCELLATION = "  option abortonclose";

/** /readyz gets its 200 from the second step, so an ingress that can serve only reads is not ready. */
export const READINESS_BACKEND = `
backend ${READINESS}
  retries 0
  timeout server 5s
  http-request del-header x-real-ip
  http-error status 503 content-type text/plain string "not ready: HAProxy cannot connect to its own sockets\\n" hdr cache-control no-store
  server second-step ${SECOND_STEP_SOCKET} ${SERVER_OPTIONS}`;

/** The first step gives this header to the request of every client. */
const IS_READINESS_CHECK = "!{ req.fhdr(x-real-ip) -m found }";

/** The first rules of the second step. */
export const READINESS_RULES = `  http-request set-log-level silent if ${IS_READINESS_CHECK}
  ${respond(200, "ok")} if ${IS_READINESS_CHECK}`;

/** The PROXY header carries the client's port for the access log. */
export function secondStepBackend(settings: IngressSettings): string {
  return `
backend ${SECOND_STEP}${passOnTrace(settings)}
  ${serverTimeout(settings)}
  http-response set-log-level silent
  server second-step ${SECOND_STEP_SOCKET} ${SERVER_OPTIONS}
.if !version_atleast(3.0)
${relay(settings)}
.endif`;
}

/**
 * If an instance resets a request that has not ended, HAProxy 2 skips all handling of the response. The second step then sends no 502.
 * So such a request passes a relay, which sees an orderly close instead of the reset, and sends the 502. Its connection counts for the
 * owner's share, like that of a step.
 */
function relay(settings: IngressSettings): string {
  const isComplete = "{ req.hdr_val(content-length),set-var(txn.size) -m found } { req.body_len,sub(txn.size) ge 0 }";
  return `  http-request set-var(txn.relayed) var(txn.target) unless ${isComplete}
  http-request set-header ${SLOT_HEADER} %[var(txn.relayed)] if { var(txn.relayed) -m found }
  use-server ${RELAY} if { var(txn.relayed) -m found }
  server ${RELAY} ${RELAY_SOCKET} ${SERVER_OPTIONS} weight 0

listen ${RELAY}
  bind ${RELAY_SOCKET} mode 600 accept-proxy
  no log
  ${serverTimeout(settings)}
${READ_ID_RULES}
  http-request set-var(txn.backend) req.fhdr(${SLOT_HEADER})
  http-request del-header ${SLOT_HEADER}
${httpShareRules(settings)}
  server second-step ${SECOND_STEP_SOCKET} ${SERVER_OPTIONS}`;
}

function serverTimeout({ responseTimeoutMs }: IngressSettings): string {
  return `timeout server ${Math.ceil(responseTimeoutMs) + TIMEOUT_MARGIN_MS}`;
}
