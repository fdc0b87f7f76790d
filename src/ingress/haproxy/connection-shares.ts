/**
 * Gives each owner a share of a worker's open requests and connections, by the rule of `reserveFor`. A stick table counts them for each
 * owner and in total. A write counts once in each of its steps. While all routes have one owner, nothing is counted.
 */
import { reserveFor } from "../../util/base/reserve.ts";
import { SEVERAL_OWNERS } from "../owner-map.ts";
import type { IngressSettings } from "../settings.ts";
import { mapFile } from "./names.ts";
import { errorPage } from "./responses.ts";

/** More than the number of routes, each of which could have its own owner. */
export const SHARES_TABLE = `
backend shares
  stick-table type string len 16 size 8192 store conn_cur`;

/** `backend` is an expression for the name of the backend. The rules may run twice for one request, which then counts once. */
function shareRules(prefix: string, backend: string, refusal: string, { connectionCapacity: capacity }: IngressSettings): string {
  const isInReserve = `{ sc1_conn_cur gt ${capacity - reserveFor(Infinity, capacity)} }`;
  const holdsMoreThanFree = `{ sc0_conn_cur,set-var(txn.held) -m found } { sc1_conn_cur,add(txn.held) gt ${capacity} }`;
  return `  ${prefix} track-sc0 ${backend},map_str(${mapFile("owners")}) table shares if { str(${SEVERAL_OWNERS}),map_str(${mapFile("owners")}) -m found }
  ${prefix} track-sc1 str(all) table shares if { sc0_tracked }
  ${prefix} ${refusal} if ${isInReserve} ${holdsMoreThanFree}`;
}

/** The refusal also closes the client's connection, which would otherwise stay open without being counted. */
export function httpShareRules(settings: IngressSettings): string {
  const refusal = `deny ${errorPage(503, "the owner of this service has too many open requests")} hdr connection close`;
  return shareRules("http-request", "var(txn.backend)", refusal, settings);
}

/** `backend` is an expression, as for `shareRules`. */
export function tcpShareRules(backend: string, settings: IngressSettings): string {
  return shareRules("tcp-request content", backend, "reject", settings);
}
