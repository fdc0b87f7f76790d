/**
 * The rules that carry one ingress's choice to the next, as a member of `tracestate`. Applications pass that header on with `traceparent`.
 *
 *     client ──> ingress ── mesarch=MARK ──> web ── mesarch=MARK ──> any ingress ──> api
 *
 *     the mark                                   from inside the cluster          from outside
 *     the signature of the request's trace id    the request is chosen            it is removed
 *     `0`: an ingress ignored the client's flag  the flag is ignored again        it is removed
 *
 * The address keeps a client from repeating a mark that an application has shown it. The signature keeps it from sending a mark of its own
 * through an application that it reaches without these rules, as by a TCP route.
 */
import { mapFile } from "./names.ts";

/** The key and the addresses with which an ingress continues the traces of the others. */
export interface TracePeers {
  /** In base64. Undefined until a framework has sent it. */
  readonly key: string | undefined;
  /** The addresses and CIDR ranges from which tasks connect. */
  readonly ranges: readonly string[];
}

const MEMBER = "mesarch";
const DECLINED = "0";
const KEY_ENTRY = "key";
const MARK_BYTES = 16;

const HAS_MARK = `{ req.fhdr(tracestate) -i -m sub ${MEMBER}= }`;
const IS_INSIDE = `{ var(txn.client),map_ip(${mapFile("trace-ranges")}) -m found }`;
const SIGNATURE = `var(txn.incoming),field(1,-),hmac(sha256,txn.trace_key),bytes(0,${MARK_BYTES}),hex,lower`;
const HAS_KEY = `{ str(${KEY_ENTRY}),map_str(${mapFile("trace-key")}),set-var(txn.trace_key) -m found }`;

export const IS_CONTINUED = "{ var(txn.continued) -m found }";
export const IS_DECLINED = `{ var(txn.mark) -m str ${DECLINED} }`;

export function traceMaps(peers: TracePeers | undefined): Record<"trace-key" | "trace-ranges", ReadonlyMap<string, string>> {
  return {
    "trace-key": new Map(peers?.key === undefined ? [] : [[KEY_ENTRY, peers.key]]),
    "trace-ranges": new Map(peers?.ranges.map((range) => [range, "inside"])),
  };
}

/** They remove the mark, and set `txn.continued` if it is valid for a request that meets `isSampled`. */
export function readMarkRules(isSampled: string): string[] {
  const mark = `req.fhdr(tracestate),regsub("^(.*,)? *${MEMBER}=([0-9a-f]+) *(,.*)?$","\\2")`;
  return [
    `http-request set-var(txn.mark) '${mark}' if ${HAS_MARK} ${IS_INSIDE}`,
    `http-request set-var(txn.continued) bool(1) if { var(txn.mark) -m found } ${isSampled} ${HAS_KEY} { ${SIGNATURE},strcmp(txn.mark) eq 0 }`,
    `http-request replace-header tracestate '^(.*), *${MEMBER}=[^,]*(.*)$|^${MEMBER}=[^,]*,?(.*)$' '\\1\\2\\3' if ${HAS_MARK}`,
    // A second mark, or one that only a more lenient parser would find, must not reach the application.
    `http-request del-header tracestate if ${HAS_MARK} || { req.fhdr_cnt(tracestate) eq 1 } { req.fhdr(tracestate) -m len 0 }`,
  ];
}

/** They give the request its new mark, if one of the conditions holds. A changed member belongs at the start of the list. */
export function writeMarkRules(isChosen: string, isDeclined: string): string[] {
  const hasNewMark = "{ var(txn.new_mark) -m found }";
  return [
    `http-request set-var(txn.new_mark) str(${DECLINED}) if ${isDeclined}`,
    `http-request set-var(txn.new_mark) ${SIGNATURE} if ${isChosen} ${HAS_KEY}`,
    `http-request set-header tracestate ${MEMBER}=%[var(txn.new_mark)],%[req.fhdr(tracestate)] if ${hasNewMark} { req.fhdr_cnt(tracestate) eq 1 }`,
    `http-request add-header tracestate ${MEMBER}=%[var(txn.new_mark)] if ${hasNewMark} ! ${HAS_MARK}`,
  ];
}
