/** gRPC settings of every server: all bounded, and quick to notice a dead peer. */
import type { ServerOptions } from "@grpc/grpc-js";
import type { Tier } from "../../util/base/shares.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { pools } from "../../core/model/bounds/pools.ts";

export interface MethodLimits {
  /** The limits apply to each request message. */
  readonly maxBytes: number;
  readonly maxWords: number;
  /** Callers without credentials reach the handler. */
  readonly isPublic?: boolean;
  /** On an open cluster the method's messages use this tier, so that heartbeats never wait behind frameworks at the same address. */
  readonly openTier?: Tier;
}

const SMALL: MethodLimits = { maxBytes: pools.smallRequestBytes, maxWords: limits.messageWords };
const BATCH: MethodLimits = { maxBytes: limits.messageBytes, maxWords: limits.messageWords };
const PROBE: MethodLimits = { ...SMALL, maxBytes: 1024, isPublic: true };
/** The request authenticates itself with an external JWT, which may list hundreds of groups (1.14). */
const EXCHANGE: MethodLimits = { ...SMALL, maxBytes: 64 * 1024, isPublic: true };
const METHODS: ReadonlyMap<string, MethodLimits> = new Map([
  ["/mesarch.v1.SchedulerService/Session", BATCH],
  ["/mesarch.v1.AgentService/Session", { ...BATCH, openTier: "node" }],
  ["/mesarch.v1.PeerService/Session", { ...SMALL, maxBytes: 64 * 1024, openTier: "admin" }],
  ["/mesarch.v1.CopyService/FetchSnapshot", { ...SMALL, maxBytes: 64 * 1024 }],
  ["/mesarch.v1.DelegationService/CheckAssignment", { ...SMALL, maxBytes: 256 * 1024 }],
  ["/mesarch.v1.ImageService/ResolveImage", { ...SMALL, maxBytes: 128 * 1024 }],
  ["/mesarch.v1.MesosOperatorService/Call", { maxBytes: pools.operatorCallBytes, maxWords: limits.callWords }],
  ["/mesarch.v1.ClusterService/Watch", { ...SMALL, isPublic: true }],
  ["/mesarch.v1.IdentityService/GetLoginSettings", PROBE],
  ["/mesarch.v1.IdentityService/LogIn", EXCHANGE],
  ["/mesarch.v1.IdentityService/ExchangeToken", EXCHANGE],
  ["/grpc.health.v1.Health/Check", PROBE],
  ["/grpc.health.v1.Health/Watch", PROBE],
]);

/** A method that is not listed accepts only small messages, and only from authenticated callers. */
export function methodLimits(path: string): MethodLimits {
  return METHODS.get(path) ?? SMALL;
}

export const serverOptions: ServerOptions = Object.freeze({
  "grpc.max_receive_message_length": limits.messageBytes,
  "grpc.max_send_message_length": limits.messageBytes,
  // Of one connection: more than any client of ours has, and another connection takes more.
  "grpc.max_concurrent_streams": 2_000,
  "grpc.max_connection_idle_ms": 300_000,
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 10_000,
  "grpc-node.max_session_memory": 64,
  "grpc.enable_channelz": 0,
});
