/**
 * The part of HAProxy's configuration that reuses connections to instances.
 *
 * A request on a reused connection is lost if the instance's host has died, whereas a failed connection attempt costs only a short wait.
 * So connections are reused only while a pool is busy, and only if they were in use a moment ago. Two lanes have servers of their own:
 *
 *     GET, HEAD, OPTIONS ───────> keepalive-0/s5 ────────── reused connection ──> instance
 *                                     │ no connection, or no response
 *     small writes, if busy ────> keepalive-writes-0/s1 ─── reused connection ──> instance
 *                                     │ no connection
 *                                 retry.sock
 *                                     v
 *     all other requests ───────> slot-2 ────────────────── new connection ─────> instance
 *
 * One backend cannot do all three. HAProxy counts connection attempts and repeated requests together, and there must be many of the first,
 * but only one of the second. It also refuses `tcp-ut` for a server that is added at run time, so these servers exist from the start.
 */
import type { IngressSettings } from "../settings.ts";
import { KEEP_ALIVE_MAP, KEEP_ALIVE_PREFIX, TURNS_TABLE } from "./names.ts";
import { PASSIVE_CHECK } from "./passive-check.ts";
import { RETRY_RULES } from "./request-rules.ts";
import { PASS_ON_CANCELLATION } from "./second-step.ts";

export interface Lane {
  /** The start of its backends' names. */
  readonly prefix: string;
  /** It follows the name of a slot, in the keys of the map and of the table of turns. */
  readonly suffix: string;
}

export const READS: Lane = { prefix: KEEP_ALIVE_PREFIX, suffix: "" };
export const WRITES: Lane = { prefix: `${KEEP_ALIVE_PREFIX}writes-`, suffix: "+" };

/** HAProxy 2.6 finds a server by comparing the names of all servers of its backend. */
export const SERVERS_PER_BACKEND = 32;
/** Only the instances of busy pools take one, and this many receive more writes than one ingress usually carries. */
export const WRITE_SERVERS = 128;
/** The start of the names of the servers that lead to `retry.sock`. */
export const RETRY_SERVER = "retry-";
/** The address of a server without an instance, which is disabled. */
export const NO_ADDRESS = "127.0.0.1:1";
/** The requests a second, for each instance, from which a lane is busy. Below that, new connections take under 1 % of a core. */
export const BUSY_RATE = 100;
/**
 * At this interval, HAProxy closes half of the idle connections that it has not needed lately. One lasts 60 ms, and a thousand 300 ms.
 * All servers must have the same interval, because they share one timer, which a server with a shorter interval does not advance.
 */
export const PURGE_INTERVAL_MS = 20;
/** Long enough for three retransmissions of a request, and for two keepalive probes. */
export const MIN_USER_TIMEOUT_MS = 2_500;
/** A write cannot be repeated, so it outlasts as long a loss of packets as on a new connection. */
const WRITE_USER_TIMEOUT_MS = 15_000;
const CONNECT_TIMEOUTS_PER_USER_TIMEOUT = 5;
/** The user timeout would also end an upload that an instance is slow to read. A body of this size fits into its socket's buffer. */
export const MAX_WRITE_BYTES = 32_768;

const IS_READ = "{ method GET HEAD OPTIONS } !{ req.fhdr(content-length) -m found } !{ req.fhdr(transfer-encoding) -m found }";
/** A worker that stops has no second step, which would hide the failure of a reused connection from the client. */
const IS_SMALL_WRITE = `{ method POST PUT PATCH DELETE } { req.hdr_val(content-length) le ${MAX_WRITE_BYTES} } !{ stopping }`;
const MAY_SHARE = [
  // WebSockets and event streams cannot be repeated, and keep their connection for long.
  "!{ req.fhdr(upgrade) -m found } !{ req.fhdr(accept) -m beg text/event-stream }",
  // These schemes authenticate a connection, which the next client would inherit.
  "!{ req.fhdr(authorization) -i -m beg ntlm nego kerberos }",
].join(" ");
/** `div` and `mod` read the number of instances, which starts `txn.pool`. */
const IS_BUSY = `{ sc_http_req_rate(2),div(txn.pool) ge ${BUSY_RATE} }`;

const enterLane = (key: string, condition: string): string =>
  `http-request track-sc2 ${key},set-var(txn.lane) table ${TURNS_TABLE} if ${condition} { var(txn.backend) -m beg slot- } ${MAY_SHARE}`;

/** They set `txn.server` if `txn.backend` is a slot, and the request belongs into one of its lanes. `conditions` end with a space. */
export const serverChoice = (conditions: string = ""): string => `  ${enterLane("var(txn.backend)", conditions + IS_READ)}
  ${enterLane(`var(txn.backend),concat(${WRITES.suffix})`, conditions + IS_SMALL_WRITE)}
  http-request set-var(txn.pool) var(txn.lane),map_str(${KEEP_ALIVE_MAP})
  http-request set-var(txn.server) sc_http_req_cnt(2),mod(txn.pool),concat(@,txn.lane),map_str(${KEEP_ALIVE_MAP}) if ${IS_BUSY} || { method GET HEAD OPTIONS }`;

/** The last rules of a frontend. */
export const BACKEND_CHOICE = `  unique-id-format %[var(txn.pool),field(2,:)]
  use_backend %[var(txn.server),field(1,/)] if { var(txn.server) -m found }
  use_backend %[var(txn.backend)] if { var(txn.backend) -m found }`;

export function keepAliveServer({ prefix }: Lane, index: number): string {
  return `${prefix}${Math.floor(index / SERVERS_PER_BACKEND)}/s${index % SERVERS_PER_BACKEND}`;
}

/** `addresses` has an element for each server of the reads. Those of the writes begin without an instance. */
export function* keepAliveSections(addresses: readonly (string | undefined)[], slotCount: number, settings: IngressSettings): Generator<string> {
  // After a reload, the new worker gets the old one's retries. Its slots differ, so the PROXY header carries the id of the pool.
  yield `
backend ${TURNS_TABLE}
  stick-table type string len 16 size ${2 * slotCount} store http_req_cnt,http_req_rate(1s)

frontend retries
  bind unix@retry.sock mode 600 accept-proxy
  no log
${RETRY_RULES}
  use_backend %[fc_pp_unique_id,map_str(${KEEP_ALIVE_MAP})]`;
  const userTimeoutMs = Math.max(MIN_USER_TIMEOUT_MS, Math.ceil(CONNECT_TIMEOUTS_PER_USER_TIMEOUT * settings.connectTimeoutMs));
  yield* laneBackends(READS, addresses, READ_RULES, userTimeoutMs);
  yield* laneBackends(WRITES, Array.from({ length: WRITE_SERVERS }), WRITE_RULES, Math.max(WRITE_USER_TIMEOUT_MS, userTimeoutMs));
}

/** A read stays in its lane while the pool is quiet, because only there can it be repeated. The probes notice a host that dies after it got one. */
const READ_RULES = `  retry-on conn-failure empty-response
.if version_atleast(3.4)
  # Without it, HAProxy copies a whole buffer for each request.
  option use-small-buffers l7-retries
.endif
  ${process.platform === "linux" ? "srvtcpka-idle 1s\n  srvtcpka-intvl 1s" : ""}
  http-request add-header connection close unless ${IS_BUSY}`;

/** HAProxy counts a failure as one of the connection only while it has sent no byte of the request. */
const WRITE_RULES = `  retry-on conn-failure\n${PASS_ON_CANCELLATION}`;

/**
 * The instances have no weight, so they get a request only by name, and a second attempt goes to `retry.sock`. That is listed twice,
 * because HAProxy pauses before a second attempt if a backend has one server.
 */
function* laneBackends(lane: Lane, addresses: readonly (string | undefined)[], rules: string, userTimeoutMs: number): Generator<string> {
  const retry = "unix@retry.sock send-proxy-v2 proxy-v2-options unique-id pool-max-conn 0";
  const options = `weight 0 ${PASSIVE_CHECK}${process.platform === "linux" ? ` tcp-ut ${userTimeoutMs}` : ""}`;
  for (const [index, address] of addresses.entries()) {
    const [backend, server] = keepAliveServer(lane, index).split("/");
    if (index % SERVERS_PER_BACKEND === 0) {
      yield `
backend ${backend}
  http-reuse always
  retries 2
${rules}
  use-server %[var(txn.server),field(2,/)] if TRUE
  server ${RETRY_SERVER}1 ${retry}
  server ${RETRY_SERVER}2 ${retry}`;
    }
    yield `  server ${server} ${address ?? `${NO_ADDRESS} disabled`} ${options}`;
  }
}
