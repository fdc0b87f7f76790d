/**
 * Keeps the connections of polls and reports to a framework's API, because a TLS handshake costs more than such a request.
 * A kept connection may have died silently, so each request asks for an immediate `100 Continue`, which takes the handshake's place:
 *
 *   on a kept connection                   the request
 *   the acknowledgement arrives            counts as delivered
 *   the server has closed the connection   is sent again on a new one
 *   nothing arrives within 2 s             fails like an attempt to connect, so it goes to a standby
 */
import { Agent, type ClientRequest, type OutgoingHttpHeaders } from "node:http";
import { Agent as SecureAgent } from "node:https";
import type { ConnectionOptions, SecureContext } from "node:tls";
import { startTimeout } from "../util/async/timeout.ts";
import { FIRST_ATTEMPT_MS } from "../wire/connect-timeouts.ts";

/** A cut link sends no reset. After this much silence the kernel probes once a second, and ends the connection after ten lost probes. */
export const KEEPALIVE_MS = 3_000;

/** An idle connection is closed after `timeout`, which is longer than the interval of reports and shorter than the server's. */
const POOL = { keepAlive: true, keepAliveMsecs: KEEPALIVE_MS, timeout: 8_000, maxFreeSockets: 4 };

type Tls = Pick<ConnectionOptions, "checkServerIdentity"> & { readonly secureContext: SecureContext };

const plainPool = new Agent(POOL);
/** By the client's own identity, and then by the principal that the server has proved. */
const securePools = new WeakMap<SecureContext, Map<string, Agent>>();

export function keptConnections(principal: string, tls: Tls | undefined): Agent {
  if (tls === undefined) return plainPool;
  const pools = securePools.get(tls.secureContext) ?? new Map<string, Agent>();
  // A resumed session would skip the check of the server's identity.
  const pool = pools.get(principal) ?? new SecureAgent({ ...POOL, ...tls, maxCachedSessions: 0 });
  securePools.set(tls.secureContext, pools.set(principal, pool));
  return pool;
}

/** With `Expect`, Node sends the headers before it knows the body's length. */
export function withAcknowledgement(headers: OutgoingHttpHeaders, body: Uint8Array | string | undefined): OutgoingHttpHeaders {
  return { ...headers, expect: "100-continue", "content-length": Buffer.byteLength(body ?? "") };
}

export function awaitAcknowledgement(request: ClientRequest, onReceived: () => void, onTimeout: () => void): void {
  const cancel = startTimeout(FIRST_ATTEMPT_MS, onTimeout);
  const receive = (): void => {
    cancel();
    onReceived();
  };
  request.once("continue", receive).once("response", receive).once("close", cancel);
}

/** Call it after a failure, which has probably hit the other connections too. */
export function closeIdle(pool: Agent): void {
  for (const socket of Object.values(pool.freeSockets).flat()) socket?.destroy();
}
