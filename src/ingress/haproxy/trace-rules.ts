/**
 * The part of HAProxy's configuration that traces requests. It needs no filter, so any build of HAProxy will do:
 *
 *     client ──> port-80 ── CONTEXT_HEADER ──> second-step ── traceparent ──> instance
 *
 * The frontend of the client chooses the request, and gives it a span id. Each frontend raises the request's log line to the level at which
 * it reaches the daemon; see request-rules.ts.
 *
 *     the request's traceparent     from a trusted client                 from any other
 *     none, or invalid              by the share, as a new trace          the same
 *     sampled by an ingress         up to the rate, then by the share     the same; see trace-marks.ts
 *     sampled                       up to the rate, then by the share     by the share
 *     not sampled                   never                                 by the share
 */
import { TRACE_ID_HEADER } from "../../core/model/drill-application.ts";
import type { IngressSettings, TraceSettings } from "../settings.ts";
import { IS_CONTINUED, IS_DECLINED, readMarkRules, writeMarkRules } from "./trace-marks.ts";

/** As the id of a parent, it means that the span is a root. */
export const NO_PARENT = "0".repeat(16);

/** It carries `txn.trace` from one frontend to the next: TRACE_ID-PARENT_ID-FLAGS-SPAN_ID-START, with the start in Unix microseconds. */
const CONTEXT_HEADER = "x-forwarded-mesarch-trace";
const CONTEXT = "^[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}-[0-9a-f]{16}-[0-9]{16}$";
const TRACE_ID = "(?!0{32})[0-9a-f]{32}";
/** Only versions after 00 may have further fields. */
export const TRACEPARENT = `^(?!ff|00.{54})[0-9a-f]{2}-${TRACE_ID}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}($|-)`;
const SHARE_PRECISION = 1_000_000_000;

export const IS_TRACED = "{ var(txn.trace) -m found }";
const IS_CHOSEN = "{ var(txn.chosen) -m found }";
const HAS_INCOMING = "{ var(txn.incoming) -m found }";
const HAS_TRACEPARENT = "{ req.fhdr(traceparent) -m found }";
const IS_SAMPLED = "{ var(txn.incoming) -m reg [13579bdf]$ }";

const LINE_RULES = [
  `http-request set-log-level notice if ${IS_TRACED}`,
  `http-request set-var(txn.protocol) req.hdr(x-forwarded-proto,-1) if ${IS_TRACED} { req.hdr(x-forwarded-proto,-1) -m str http https }`,
  // A redirect to HTTPS comes before the routing sets it.
  `http-request set-var(txn.path) path if ${IS_TRACED}`,
];

const hasOne = (header: string, pattern: string): string => `{ req.fhdr(${header}) -m reg '${pattern}' } { req.fhdr_cnt(${header}) eq 1 }`;
const randomId = (bytes: number): string => `uuid,sha1,bytes(0,${bytes}),hex,lower`;

/** For a frontend of clients, after `forwardingRules`. */
export function firstTraceRules({ tracing }: IngressSettings): string[] {
  if (tracing === undefined) return [];
  // The flag "random" is passed on.
  const flags = "0%[var(txn.incoming),field(3,-),hex2i,and(2),or(1)]";
  return [
    `http-request del-header ${CONTEXT_HEADER}`,
    // `txn.incoming` is TRACE_ID-PARENT_ID-FLAGS.
    `http-request set-var(txn.incoming) req.fhdr(traceparent),bytes(3,52) if ${hasOne("traceparent", TRACEPARENT)}`,
    `http-request set-var(txn.incoming) req.fhdr(${TRACE_ID_HEADER}),set-var(txn.asked),concat(-${NO_PARENT}-01) if ${hasOne(TRACE_ID_HEADER, `^${TRACE_ID}$`)}`,
    // An application that passes it on would ask in the client's place.
    `http-request del-header ${TRACE_ID_HEADER}`,
    ...readMarkRules(IS_SAMPLED),
    ...choiceRules(tracing),
    `http-request del-header tracestate if ${IS_CHOSEN} !{ var(txn.incoming),field(2,-) -m reg [^0] }`,
    `http-request set-var(txn.incoming) ${randomId(16)},concat(-${NO_PARENT}-01) if ${IS_CHOSEN} ! ${HAS_INCOMING}`,
    `http-request set-var-fmt(txn.trace) %[var(txn.incoming)]-%[${randomId(8)}]-%[date(0,us)] if ${IS_CHOSEN}`,
    `http-request set-header traceparent 00-%[var(txn.trace),field(1,-)]-%[var(txn.trace),field(4,-)]-${flags} if ${IS_CHOSEN}`,
    ...writeMarkRules(IS_CHOSEN, `! ${IS_CHOSEN} ${HAS_TRACEPARENT} ${IS_SAMPLED} || ! ${IS_CHOSEN} ${HAS_TRACEPARENT} ! ${HAS_INCOMING}`),
    `http-after-response set-header ${TRACE_ID_HEADER} %[var(txn.asked)] if { var(txn.asked) -m found } ${IS_CHOSEN}`,
    ...LINE_RULES,
  ];
}

/** For a frontend that routes a request again. */
export function laterTraceRules({ tracing }: IngressSettings): string[] {
  if (tracing === undefined) return [];
  return [
    `http-request set-var(txn.trace) req.fhdr(${CONTEXT_HEADER}) if ${hasOne(CONTEXT_HEADER, CONTEXT)}`,
    `http-request del-header ${CONTEXT_HEADER}`,
    ...LINE_RULES,
  ];
}

/** For a backend that leads to such a frontend. The result continues the previous line of the configuration. */
export function passOnTrace({ tracing }: IngressSettings): string {
  return tracing === undefined ? "" : `\n  http-request set-header ${CONTEXT_HEADER} %[var(txn.trace)] if ${IS_TRACED}`;
}

/** They set `txn.chosen`. */
function choiceRules({ share, trustedClients, trustedRate }: TraceSettings): string[] {
  const forAnyClient = [
    `http-request set-var(txn.chosen) bool(1) if { rand(${SHARE_PRECISION}) lt ${Math.round(share * SHARE_PRECISION)} }`,
    ...limitedChoice("continued", IS_CONTINUED, trustedRate),
  ];
  if (trustedClients.length === 0) return forAnyClient;
  return [
    ...trustedClients.flatMap((range) => [`acl trace_client src ${range}`, `acl trace_client req.hdr_ip(x-real-ip) ${range}`]),
    ...forAnyClient,
    `http-request unset-var(txn.chosen) if ${HAS_INCOMING} ! ${IS_SAMPLED} trace_client`,
    ...limitedChoice("trace", `${IS_SAMPLED} trace_client ! ${IS_CONTINUED} ! ${IS_DECLINED}`, trustedRate),
  ];
}

/** They choose up to `rate` requests a second. Those are counted in variables, because the routing uses all three stick counters. */
function limitedChoice(name: string, condition: string, rate: number): string[] {
  const [second, count] = [`proc.${name}_second`, `proc.${name}_count`];
  // Another thread's clock may still be in the previous second.
  const isNewSecond = `!{ date(1),sub(${second}) 0:1 }`;
  return [
    `http-request set-var(${count}) date,set-var(${second}),mul(0) if ${condition} ${isNewSecond}`,
    `http-request set-var(txn.chosen) bool(1) if ${condition} { var(${count}),add(1),set-var(${count}) -m int le ${rate} }`,
  ];
}
