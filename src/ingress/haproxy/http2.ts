/**
 * Keeps a request on HTTP/2 from its client to an instance that speaks it. A hop over HTTP/1.1 would lose the trailers of a response with
 * a length, the `:authority`, and the client's cancellation, all of which gRPC needs.
 */

export const STAYS_ON_HTTP2 = "{ fc_http_major 2 } { var(txn.h2c) -m found }";
/** For an old worker, which does not know the current routes. */
export const IS_GRPC_CALL = "{ fc_http_major 2 } { req.fhdr(content-type) -m reg ^application/grpc([+;]|$) }";

/** Each request gets its own connection. If a shared one failed, HAProxy would ask the clients to repeat their requests. */
export const HTTP2_SERVER_OPTIONS = "proto h2 max-reuse 0";

/** The servers of a backend whose requests the current worker routes again. */
export function reroutingServers(name: string, needsHttp2: string): string {
  return `  use-server ${name}-h2 if ${needsHttp2}
  server ${name}-h2 unix@successor.sock ${HTTP2_SERVER_OPTIONS} weight 0
  server ${name} unix@successor.sock`;
}
