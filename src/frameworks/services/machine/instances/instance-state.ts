/** The part of the machine's state that concerns instances, other tasks of services, and the silence of their hosts. */
import { type Owner, type Silence, SilentHosts, type TaskInfo, type TaskStatus } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import type { Diagnosis } from "../../launch/diagnosis.ts";
import type { Launch } from "../../launch/launch.ts";
import type { InstanceView, OneOffView } from "../../views.ts";
import { Counter, MultiMap } from "../indexes.ts";
import type { MoveBackoff } from "../placement/rebalance-state.ts";
import type { HomeRecord, InstanceRecord, VersionRecord } from "../records.ts";
import type { Drain } from "./drains.ts";
import type { Service } from "../state.ts";
import type { AccessRequest, VolumeAccess } from "../tasks/volume-access.ts";
import type { VolumeWait } from "../volumes/volume-state.ts";
import { ImageHosts } from "./image-hosts.ts";
import { ReplacementQueue } from "./replacement-queue.ts";
import type { Amounts } from "../placement/amounts.ts";
import type { HomeLack } from "../tasks/full-homes.ts";
import type { Requirements } from "../tasks/task-requests.ts";

export interface Instance {
  record: InstanceRecord;
  readonly service: Service;
  /** The definition that it runs, with the health check of its image once that is known. */
  app: App;
  phase: InstanceView["phase"];
  status: Pick<TaskStatus, "state" | "message"> | undefined;
  /** Names its sandbox. Undefined until this term has had a status from its agent. */
  launchId?: string | undefined;
  addresses: readonly string[];
  /** The latest results of the task's `health_check` and `check`. */
  isHealthy: boolean | undefined;
  isCheckPassed: boolean | undefined;
  /** When a secondary health check began to fail after it had passed. */
  checkFailingSince: number | undefined;
  /** How often in a row the primary health check has failed, as far as this term has seen. */
  healthFailures: number;
  /** The result of its last failure. */
  healthMessage?: string | undefined;
  diagnosis?: Diagnosis | undefined;
  /** As in `TaskUsage`. Undefined until its agent has reported them in this term. */
  openPorts?: readonly string[] | undefined;
  /** A health check has reached its limit of failures. */
  needsRestart: boolean;
  hold?: InstanceView["hold"];
  /** Set while its agent reports it as held: the earliest time for the next message that ends this. See `HELD_LABEL`. */
  holdMessageAt?: number | undefined;
  /** By its last status, it could serve clients. */
  isPassing: boolean;
  /** It has been passing. After a takeover, that is assumed of an unhealthy instance whose version has worked. */
  hasPassed: boolean;
  /** It is passing, and its host is not silent. For discovery, see listing.ts. */
  isReady: boolean;
  /** The results of listing.ts that events have last reported. */
  readonly published: { isListed: boolean; appearsUnreachable: boolean; servesLocally?: boolean; isUnverified?: boolean };
  /** When `isReady` last changed, or when this term learned of the instance. */
  readinessSince: number;
  wasReady: boolean;
  /** It is ready, and meets the rules of the rollout. */
  isAvailable: boolean;
  unreachableSince: number | undefined;
  /** Set while its host is silent, its agent is overdue or one of its disks has failed, until it is unreachable. */
  silence: Silence | undefined;
  /** Set while its host answers, but one of its disks has failed. `condition` completes "HOST …". */
  failedDisk?:
    | { readonly condition: string; readonly isWorkDisk: boolean; readonly isTaskFailing: boolean; readonly isTaskKilled: boolean }
    | undefined;
  /** Set when the report of a failed work disk ends: until when that may be due to a failover. */
  diskDoubtUntil?: number;
  /** With `failedDisk`: another instance serves its index, or the service no longer has that index. */
  isSuperseded?: boolean | undefined;
  /** Most peers cannot reach its host in the cluster network, and other instances serve. */
  isCutOff?: boolean | undefined;
  /** When it last stopped being silent or lost, or 0. If it is replaced, a takeover sets this too. */
  returnedAt: number;
  /** Set if it has taken the place of another instance for a better spread, in this term. */
  completedMove?: { readonly earlierBackoff: MoveBackoff | undefined };
  /** It leaves its agent to make room; see room/needs.ts. */
  isGivingWay?: boolean;
  /** It has been unreachable or silent for so long that it is replaced. */
  isLost: boolean;
  /** When it is killed, if it is being stopped and has not been killed yet. */
  killAt: number | undefined;
  /** When this term sent its kill. */
  killedAt?: number;
  /** With a primary check: until when its agent may still deliver results from the time without contact. */
  backlogUntil?: number;
  drain?: Drain;
  volumeWait?: VolumeWait;
  /** Set if this term has created it for a home. `lack` is by that agent's latest offer. `isOverdue`: it may start elsewhere. */
  homeWait?: { readonly home: HomeRecord; lack?: Amounts; notBefore?: number; isOverdue?: boolean };
  /** Set while it waits, unless it has only one possible host. See `widenRequest`. */
  request?: { readonly requirements: Requirements; readonly homeLack: HomeLack | undefined; readonly isWidened?: true } | undefined;
  /** Its agent has reported to a guest that it is ending. */
  guestsPausedUntil?: number;
  /** With `everyHost`: the agent for which this term created it. */
  pinnedTo?: string | undefined;
  /** For a one-off command to which the volumes are lent. */
  buildTask?: (launch: Launch) => TaskInfo;
}

/** A command of `mesarch service run`. */
export interface OneOff {
  readonly service: Service;
  /** Undefined if an earlier term launched it. */
  readonly role?: string;
  /** Undefined if an earlier term launched it. */
  launched?: Pick<VersionRecord, "app" | "version">;
  /** With the rights of the member who runs it. Default: those of the service. */
  readonly owner?: Owner | undefined;
  /** It reads the repository of the backups. Undefined if an earlier term launched it. */
  readonly isForBackups?: boolean;
  /** Set if it has asked this term for its service's volumes. */
  volumes?: AccessRequest & { readonly version: string; readonly build: (launch: Launch) => TaskInfo; access?: VolumeAccess };
  result?: OneOffView;
}

/** A host that has room for the replacement of a singleton; see singletons.ts. */
export interface Exchange {
  readonly successor: Instance;
  readonly agentId: string;
  /** The number of instances on that agent when its offer fitted. */
  readonly instancesThere: number;
  readonly expiresAt: number;
  /** The old instance was stopped. */
  hasBegun?: true;
}

export class InstanceState {
  readonly byTaskId = new Map<string, Instance>();
  readonly byAgent = new MultiMap<string, Instance>();
  /** By the key of each secret that they use. */
  readonly bySecret = new MultiMap<string, Instance>();
  /** The loaded instances whose tasks have not been reconciled yet. */
  readonly unconfirmed = new Set<Instance>();
  /** Task ids by service id. */
  readonly orphanSteps = new MultiMap<string, string>();
  /** By task id. */
  readonly oneOffs = new Map<string, OneOff>();
  readonly oneOffsWithVolumes = new MultiMap<Service, OneOff>();

  /** The number of services with a primary check, by `neighborhoodOf`. */
  readonly primaryChecks = new Counter<string>();
  /** Those of removed services, by owner. */
  readonly rememberedHomes = new MultiMap<string, HomeRecord>();
  readonly imageHosts: ImageHosts = new ImageHosts();

  readonly silentHosts: SilentHosts = new SilentHosts();
  /** The agents whose entry in `silentHosts` has not been applied to their instances yet. */
  readonly changedHosts = new Set<string>();
  /** By agent id: its `SilenceRecord` in the store, as JSON. */
  readonly storedHosts = new Map<string, string>();
  readonly replacements: ReplacementQueue = new ReplacementQueue();
  readonly exchanges = new Map<Service, Exchange>();
}
