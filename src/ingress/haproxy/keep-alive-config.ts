/**
 * The part of HAProxy's configuration that reuses connections to instances.
 *
 * A request on a reused connection is lost if the instance's host has died, so only a request that may be repeated takes one, and only
 * for its first attempt. If that fails, it continues like any other request, on a new connection:
 *
 *     GET, HEAD, OPTIONS ──> keepalive-0/s5 ── reused connection ──> instance
 *                                  │ failed
 *                              retry.sock
 *                                  v
 *     all other requests ──────> slot-2 ────── new connection ─────> instance
 *
 * One backend cannot do both. HAProxy counts connection attempts and repeated requests together, and there must be many of the first,
 * but only one of the second. It also refuses `tcp-ut` for a server that is added at run time, so these servers exist from the start.
 */
import type { IngressSettings } from "../settings.ts";
import { KEEP_ALIVE_MAP, KEEP_ALIVE_PREFIX } from "./names.ts";
import { PASSIVE_CHECK } from "./passive-check.ts";

/** HAProxy 2.6 finds a server by comparing the names of all servers of its backend. */
export const SERVERS_PER_BACKEND = 32;
/** The address of a server without an instance, which is disabled. */
export const NO_ADDRESS = "127.0.0.1:1";
/** Long enough for three retransmissions of a request, and for two keepalive probes. */
export const MIN_USER_TIMEOUT_MS = 2_500;
const CONNECT_TIMEOUTS_PER_USER_TIMEOUT = 5;

const MAY_REUSE = [
  "{ method GET HEAD OPTIONS }",
  // The user timeout would also end an upload that an instance is slow to read.
  "!{ req.fhdr(content-length) -m found } !{ req.fhdr(transfer-encoding) -m found }",
  // WebSockets and event streams cannot be repeated, so they must outlast a longer loss of packets.
  "!{ req.fhdr(upgrade) -m found } !{ req.fhdr(accept) -m beg text/event-stream }",
  // These schemes authenticate a connection, which the next client would inherit.
  "!{ req.fhdr(authorization) -i -m beg ntlm nego kerberos }",
].join(" ");

/** Sets `txn.server` if the request may reuse a connection, and `txn.backend` is a slot. `mod` reads the number that starts `txn.pool`. */
export const SERVER_CHOICE = `  http-request set-var(txn.pool) var(txn.backend),map_str(${KEEP_ALIVE_MAP}) if ${MAY_REUSE}
  http-request track-sc2 var(txn.backend) table turns if { var(txn.pool) -m found }
  http-request set-var(txn.server) sc_http_req_cnt(2),mod(txn.pool),concat(@,txn.backend),map_str(${KEEP_ALIVE_MAP})`;

/** The last rules of a frontend. */
export const BACKEND_CHOICE = `  unique-id-format %[var(txn.pool),field(2,:)]
  use_backend %[var(txn.server),field(1,/)] if { var(txn.server) -m found }
  use_backend %[var(txn.backend)] if { var(txn.backend) -m found }`;

export function keepAliveServer(index: number): string {
  return `${KEEP_ALIVE_PREFIX}${Math.floor(index / SERVERS_PER_BACKEND)}/s${index % SERVERS_PER_BACKEND}`;
}

/** `addresses` has an element for each server. */
export function* keepAliveSections(addresses: readonly (string | undefined)[], slotCount: number, settings: IngressSettings): Generator<string> {
  // After a reload, the new worker gets the old one's retries. Its slots differ, so the PROXY header carries the id of the pool.
  yield `
backend turns
  stick-table type string len 16 size ${slotCount} store http_req_cnt

frontend retries
  bind unix@retry.sock mode 600 accept-proxy
  no log
  use_backend %[fc_pp_unique_id,map_str(${KEEP_ALIVE_MAP})]`;
  const userTimeoutMs = Math.max(MIN_USER_TIMEOUT_MS, Math.ceil(CONNECT_TIMEOUTS_PER_USER_TIMEOUT * settings.connectTimeoutMs));
  const options = `weight 0 ${PASSIVE_CHECK}${process.platform === "linux" ? ` tcp-ut ${userTimeoutMs}` : ""}`;
  for (const [index, address] of addresses.entries()) {
    const [backend, server] = keepAliveServer(index).split("/");
    if (index % SERVERS_PER_BACKEND === 0) yield backendStart(backend!);
    yield `  server ${server} ${address ?? `${NO_ADDRESS} disabled`} ${options}`;
  }
}

/**
 * The instances have no weight, so they get a request only by name, and a second attempt goes to `retry.sock`. That is listed twice,
 * because HAProxy pauses before a second attempt if a backend has one server. The probes notice a host that dies after it got a request.
 */
function backendStart(name: string): string {
  const retry = "unix@retry.sock send-proxy-v2 proxy-v2-options unique-id pool-max-conn 0";
  return `
backend ${name}
  http-reuse always
  retries 2
  retry-on conn-failure empty-response
.if version_atleast(3.4)
  # Without it, HAProxy copies a whole buffer for each request.
  option use-small-buffers l7-retries
.endif
  ${process.platform === "linux" ? "srvtcpka-idle 1s\n  srvtcpka-intvl 1s" : ""}
  use-server %[var(txn.server),field(2,/)] if TRUE
  server retry-1 ${retry}
  server retry-2 ${retry}`;
}
