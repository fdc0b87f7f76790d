/** The base flags and environment for a member of a local etcd cluster. Callers may add their own. */
import { limits } from "../../core/model/bounds/limits.ts";
import type { EtcdBinary } from "./etcd-binary.ts";

export interface EtcdMemberAddress {
  readonly name: string;
  /** The client URL, with http, and the peer URL, with https. */
  readonly client: string;
  readonly peer: string;
  /** The peer URL in the stored membership, while that is being changed to `peer`. */
  readonly formerPeer?: string | undefined;
}

export interface RaftTimings {
  /** Milliseconds; the defaults are right for one machine or one LAN. */
  readonly heartbeatMs?: number;
  readonly electionMs?: number;
}

export interface EtcdTuning extends RaftTimings {
  /** Leaves `--max-txn-ops` at etcd's default, which does not allow large batches (3.19). */
  readonly hasDefaultLimits?: boolean;
}

export function etcdFlags(
  { name, client, peer, formerPeer }: EtcdMemberAddress,
  all: readonly EtcdMemberAddress[],
  dataDirectory: string,
  { heartbeatMs = 100, electionMs = 500, hasDefaultLimits = false }: EtcdTuning = {},
): string[] {
  return [
    `--name=${name}`,
    `--data-dir=${dataDirectory}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${formerPeer === undefined ? peer : `${peer},${formerPeer}`}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=${all.map((each) => `${each.name}=${each.peer}`).join(",")}`,
    `--heartbeat-interval=${heartbeatMs}`,
    `--election-timeout=${electionMs}`,
    ...(hasDefaultLimits ? [] : [`--max-txn-ops=${limits.etcdTransactionOps}`]),
    ...browserProtection(client),
    "--pre-vote=true",
    "--logger=zap",
    "--log-outputs=stderr",
    "--log-level=warn",
  ];
}

/** Any web page can send HTTP/1 requests to a local port, but it cannot use gRPC without TLS. */
function browserProtection(client: string): string[] {
  return [
    "--enable-grpc-gateway=false",
    // /health and /metrics remain. By default, etcd serves them to every origin, and under every host name (DNS rebinding).
    `--cors=${client}`,
    `--host-whitelist=${new URL(client).hostname},localhost`,
    // The peer port accepts Raft messages over HTTP/1, and has no such checks. Browsers reject its self-signed certificate.
    "--peer-auto-tls",
  ];
}

/** Returns the environment variables that this version of etcd requires on this architecture. */
export function etcdEnv({ version }: EtcdBinary): Readonly<Record<string, string>> {
  return process.arch === "arm64" && version.startsWith("3.4.") ? { ETCD_UNSUPPORTED_ARCH: "arm64" } : {};
}
