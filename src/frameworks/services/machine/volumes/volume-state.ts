/** The part of the machine's state that concerns persistent volumes. */
import type { VolumeUsage } from "../../../../core/model/usage-reports.ts";
import { Counter, MultiMap } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { RemovalRecord, VolumeRecord } from "../records.ts";
import { stageOf } from "../rules/lifecycle.ts";

export interface VolumeHolder {
  /** By index, without the retired ones. */
  readonly volumes: Map<number, VolumeRecord>;
  /** By index: the volumes that were lost with their agents, until their replacements are accepted. */
  readonly lostVolumes: Map<number, VolumeRecord>;
}

export interface Removal extends VolumeHolder {
  readonly key: string;
  record: RemovalRecord;
}

/** The known state of the volumes that a waiting instance needs. */
export interface VolumeWait {
  /** The masters' latest answer about the agent. */
  agent?: "unreachable" | "unknown" | undefined;
  /** Since when the offers of the agent have lacked a volume. */
  absentSince?: number | undefined;
  /** Until when the instance waits for room to grow its volumes, and for the ports that it had. */
  waitsUntil?: number;
  lacksHeadroom?: boolean;
  /** When offer operations may be sent again. */
  retryAt?: number;
}

/** A volume whose resources are being released: all if it is retired, and all but the disks if it is kept. */
export interface Release {
  readonly record: VolumeRecord;
  /** Since when the offers of its agent have not had it. */
  absentSince: number | undefined;
}

export class VolumeState {
  /** The volumes of services and removals. */
  readonly byAgent = new MultiMap<string, VolumeRecord>();
  /** By token. */
  readonly releases = new Map<string, Release>();
  readonly releasesByAgent = new MultiMap<string, Release>();
  /** By key. */
  readonly removals = new Map<string, Removal>();
  readonly removalsById = new MultiMap<string, Removal>();
  /** The instances that wait for their volumes, and some that no longer do; see `waitingOn`. */
  readonly waitingByAgent = new MultiMap<string, Instance>();
  /** By service and index: the latest measurements. */
  readonly usage = new WeakMap<VolumeHolder, Map<number, readonly VolumeUsage[]>>();
  readonly #byHost = new Counter<string>();
  readonly #byServiceAndHost = new Counter<string>();

  /** Counts or uncounts the volumes of one index. Those that are only kept after a removal do not count. */
  count(record: VolumeRecord, sign: 1 | -1): void {
    if (stageOf(record) === "kept") return;
    this.#byHost.add(record.host, sign);
    this.#byServiceAndHost.add(`${record.serviceId} ${record.host}`, sign);
  }

  /** The number of indexes of other services that have their volumes on the host. */
  othersOn(host: string, serviceId: string): number {
    return (this.#byHost.get(host) ?? 0) - (this.#byServiceAndHost.get(`${serviceId} ${host}`) ?? 0);
  }
}
