/** Timings and policies of a leading master. Milliseconds unless the name says otherwise. */
import type { Policy } from "../../authorization/policy.ts";
import { limits } from "../../model/bounds/limits.ts";
import type { Address, DomainInfo } from "../../../wire/gen/mesos/v1/mesos.ts";

export interface MasterSettings {
  /** Agents are pinged at least this often. */
  readonly agentPingIntervalMs: number;
  /** Silence of this length, heard by this leader, makes an agent unreachable (5.5). */
  readonly agentPingTimeoutMs: number;
  /** How often each host of a small cluster is checked for silence; 0 means never (5.8). */
  readonly hostCheckIntervalMs: number;
  /** HEARTBEAT events on scheduler streams; told in SUBSCRIBED. */
  readonly schedulerHeartbeatMs: number;
  /** Offers are rescinded after this; 0 means never. */
  readonly offerTimeoutMs: number;
  /** A STAGING task without word on a live session is sent again after this (6.1). */
  readonly launchResendMs: number;
  /** At most this share of the agents may become unreachable in a minute, but always at least one (5.5). */
  readonly unreachablePerMinute: number;
  /** Least failover timeout for frameworks whose stream was lost by our own failover, seconds (10.5). */
  readonly lostByMasterGraceSeconds: number;
  /** After promotion a framework has this long to come back before it is written as disconnected (5.2). */
  readonly resubscribeWindowMs: number;
  /** Unreachable agents are pruned after this many seconds of cluster clock (4.2). */
  readonly unreachableRetentionSeconds: number;
  /** The slots of each framework's history. They determine its keys, so only the simulation uses another number. */
  readonly historyPerFramework: number;
  /** Default kill grace when the task names none. */
  readonly killGraceMs: number;
  /** What an executor has to end its tasks and itself, where it names nothing. */
  readonly executorShutdownMs: number;
  /** Agents with gpus are offered only to frameworks with the GPU_RESOURCES capability. */
  readonly filterGpuResources: boolean;
  /** Where this master is. Agents of another region are offered only to frameworks with the REGION_AWARE capability. */
  readonly domain: DomainInfo | undefined;
  /** Who may do what. */
  readonly policy: Policy;
}

export const defaultMasterSettings: MasterSettings = Object.freeze({
  agentPingIntervalMs: 15_000,
  agentPingTimeoutMs: 75_000,
  hostCheckIntervalMs: 1_000,
  schedulerHeartbeatMs: 15_000,
  offerTimeoutMs: 0,
  launchResendMs: 30_000,
  unreachablePerMinute: 0.05,
  lostByMasterGraceSeconds: 600,
  resubscribeWindowMs: 30_000,
  unreachableRetentionSeconds: 14 * 24 * 3600,
  historyPerFramework: limits.historyPerFramework,
  killGraceMs: 3_000,
  executorShutdownMs: 5_000,
  filterGpuResources: true,
  domain: undefined,
  policy: Object.freeze({}),
});

/** What every master in the candidate queue can read. A leader writes nothing that a successor would misread. */
export interface Compatibility {
  /** The newest registry format. A release with a new format must not write it before this allows it (13.1). */
  readonly format: number;
  /** Whether they all have this master's key for sealing secrets and definitions. */
  readonly canSeal: boolean;
}

/** Which leadership a machine serves. */
export interface Leadership {
  readonly generation: number;
  /** Create-revision of the candidate key. */
  readonly revision: number;
  readonly clusterId: string;
  /** Name of this master. */
  readonly master: string;
  /** host:port of its gRPC door. */
  readonly address: string;
  /** Its HTTP API; undefined: it has none. */
  readonly http?: Address | undefined;
  /** Registry revision at promotion. */
  readonly since: number;
  /** Wall clock at promotion, milliseconds since 1970. Only shown, never decided upon (11.2). */
  readonly electedAtMs: number;
}

/** Lengthens the configured interval if a probe would end before a standby's opinion arrives, which takes up to two heartbeats. */
export function checkIntervalFor(configuredMs: number, peerHeartbeatMs: number): number {
  const roundTripMs = 2 * peerHeartbeatMs;
  return configuredMs > 0 && roundTripMs > Math.max(1_000, configuredMs) ? roundTripMs : configuredMs;
}
