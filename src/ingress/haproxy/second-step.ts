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
import { RELAY, SECOND_STEP } from "./names.ts";

export const SECOND_STEP_SOCKET = `unix@${SECOND_STEP}.sock`;
const RELAY_SOCKET = `unix@${RELAY}.sock`;
const SERVER_OPTIONS = "send-proxy-v2 pool-max-conn 0";
const SLOT_HEADER = "x-forwarded-mesarch-slot";
const HAS_GRPC_STATUS = "{ res.fhdr(grpc-status) -m found }";

/** The second step reports a timeout, so the first one waits longer, by more than the attempts to connect usually take. */
const TIMEOUT_MARGIN_MS = 30_000;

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

/** It removes the mark of a route that allows duplicate writes from `txn.backend`. */
export const ONE_STEP_RULE = `  http-request set-var(txn.backend) var(txn.backend),set-var(txn.one_step),bytes(1) if { var(txn.backend) -m beg '${ONE_STEP_MARK}' }`;

/** They end the first step of a write, if `txn.backend` is a slot. */
export const FIRST_STEP_RULES = `  http-request set-var(txn.target) var(txn.backend) unless ${EXCEPTIONS.join(" || ")}
  http-request set-var(txn.backend) str(${SECOND_STEP}) if { var(txn.target) -m found }
  http-request allow if { var(txn.target) -m found }`;

/**
 * gRPC reports an error in headers that end the stream. Between the steps, HTTP/1.1 would add an empty body, which gRPC clients do not
 * accept. With the status 204 it adds none. That status would also drop a real body, so the second step waits for the first byte or the end.
 */
export function grpcErrorRules(step: "first" | "second", settings: IngressSettings): string {
  if (step === "first") return `  http-response set-status 200 if { status 204 } ${HAS_GRPC_STATUS}`;
  return emptyBodyRules(`{ var(txn.h2c) -m found } { status 200 } ${HAS_GRPC_STATUS}`, settings);
}

function emptyBodyRules(condition: string, { responseTimeoutMs }: IngressSettings): string {
  return `  http-response wait-for-body time ${Math.ceil(responseTimeoutMs)} at-least 1 if ${condition}
  http-response set-status 204 if ${condition} { res.body_len eq 0 }`;
}

/** For the backends of the second step, to which the first one reports a cancelled request only by closing its connection. */
export const PASS_ON_CANCELLATION = "  option abortonclose";

/** The PROXY header carries the client's port for the access log. */
export function secondStepBackend(settings: IngressSettings): string {
  return `
backend ${SECOND_STEP}
  ${serverTimeout(settings)}
  http-response set-log-level silent
  server second-step ${SECOND_STEP_SOCKET} ${SERVER_OPTIONS}
.if !version_atleast(3.0)
${relay(settings)}
.endif`;
}

/**
 * If an instance resets a request that has not ended, HAProxy 2 skips all handling of the response. The second step then sends no 502,
 * and does not apply `grpcErrorRules`, although gRPC servers reset each call that they refuse early. So such a request passes a relay,
 * which sees an orderly close instead of the reset, and does both. Its connection counts for the owner's share, like that of a step.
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
  http-request set-var(txn.backend) req.fhdr(${SLOT_HEADER})
  http-request del-header ${SLOT_HEADER}
${httpShareRules(settings)}
${emptyBodyRules(`{ status 200 } ${HAS_GRPC_STATUS}`, settings)}
  server second-step ${SECOND_STEP_SOCKET} ${SERVER_OPTIONS}`;
}

function serverTimeout({ responseTimeoutMs }: IngressSettings): string {
  return `timeout server ${Math.ceil(responseTimeoutMs) + TIMEOUT_MARGIN_MS}`;
}
