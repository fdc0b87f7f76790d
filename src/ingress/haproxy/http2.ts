/**
 * Keeps a request on HTTP/2 from its client to an instance that speaks it. A hop over HTTP/1.1 would lose the trailers of a response with
 * a length, the `:authority`, and the client's cancellation, all of which gRPC needs.
 */

export const STAYS_ON_HTTP2 = "{ fc_http_major 2 } { var(txn.h2c) -m found }";
/** For an old worker, which does not know the current routes. */
export const IS_GRPC_CALL = "{ fc_http_major 2 } { req.fhdr(content-type) -m reg ^application/grpc([+;]|$) }";

/** For the global section. If a connection with several requests failed, HAProxy would ask their clients to repeat them. */
export const ONE_STREAM_PER_CONNECTION = `.if version_atleast(2.8)
  tune.h2.be.max-concurrent-streams 1
.endif`;

/** The servers of a backend whose requests the current worker routes again. */
export function reroutingServers(name: string, needsHttp2: string): string {
  return `  use-server ${name}-h2 if ${needsHttp2}
  server ${name}-h2 unix@successor.sock proto h2 weight 0
  server ${name} unix@successor.sock`;
}
