/**
 * The durable state, as JSON under these keys and those of the features. All other state is derived from it, or learned again by reconciliation.
 *
 *     format                     see common/record-format.ts
 *     lineage                    see lineage.ts
 *     group/<id>                 GroupRecord
 *     version/<id>@<version>     VersionRecord, encrypted because environments often hold passwords
 *     service/<id>               ServiceRecord, written after the versions that it names; encrypted if it has messages of tasks
 *     removed/<id>@<version>     RemovalRecord, encrypted; written before its volumes name it, and deleted when none does
 *     volume/<token>             VolumeRecord, written before the resources are reserved; it includes the copies of the volume
 *     lost/<token>               VolumeRecord, written before that of the volume is deleted; releases up to 0.3.0 ignore it
 *     home/<owner>/<id>@<index>  HomeRecord, which outlasts its service; releases up to 0.6.0 ignore it
 *     instance/<task id>         InstanceRecord, written before the task is launched
 *     ended/<id>@<place>         EndedRecord, written before that of its instance is deleted; releases up to 0.3.0 ignore it
 *     orphan/<task id>           OrphanRecord; releases up to 0.3.0 ignore this key and the next
 *     restore/state              RestoreRecord, once the agents have had time to report after a restore of etcd
 *     host/<id>@<agent id>       HostRecord, for a service with `everyHost`; release 0.2.0 ignores it
 *     silent/<agent id>          SilenceRecord, while a host with instances is silent; release 0.2.0 ignores it
 *     failure/<id>               Failure, encrypted because its message can quote the definition
 *     history/<id>               HistoryRecord, encrypted for the same reason; release 0.2.0 ignores it
 *     past/<id>@<number>         PastPage, written before the history that no longer has its instances; releases up to 0.3.0 ignore it
 *     receipt/<author>           the services that the author's latest removal has removed; see changes/repeats.ts
 *     journal/<number>           see ../journal.ts
 *     secret/<owner>/<name>      the value, encrypted
 *     changed/<owner>/<name>     SecretHistory, encrypted; releases up to 0.3.0 ignore it
 */
import type { Author } from "../../../core/model/access/holder.ts";
import type { HealthState } from "../../../core/model/workload-health.ts";
import type { DiskFailure, LaunchOrigin, Owner, Project, Silence } from "../../../sdk/index.ts";
import type { ClockStamp } from "../../common/clock-stamps.ts";
import type { App, Group, Network } from "../definitions/app.ts";
import type { InstanceImage } from "../launch/image.ts";
import type { Action, FailingRequests, HistoryEvent, InstancePort, LeftBehind, RolloutFailure, StepView, StopReason } from "../views.ts";
import type { SeedRecord, SetRecord } from "./volumes/copies/set-records.ts";
import type { PastInstances } from "./history/past-instances.ts";
import type { LocalPath } from "../../../core/model/images/image-facts.ts";

const utf8 = new TextDecoder();

export const RECORD_FORMAT = 1;
/** Stores with the formats 1 to 3 have the same records. */
export const MAX_READABLE_FORMAT = 3;

export interface GroupRecord extends Group {
  readonly owner: Owner;
}

export interface VersionRecord {
  readonly version: string;
  /** The version that last changed what runs. */
  readonly runVersion: string;
  /** Releases 0.2.0 and 0.3.0 take the wanted number of instances from here, so the current version must always have it. */
  readonly app: App;
  /** It differs from the version before it only in the number of instances, and takes no place in the history. */
  readonly isScaling?: true | undefined;
}

export interface ServiceRecord {
  readonly id: string;
  /** It has the rights of the current version. */
  readonly owner: Owner;
  /** By run version: the owner as it was for the stored versions that were applied with other rights. */
  readonly earlierOwners?: Readonly<Record<string, Owner>> | undefined;
  /** Who changed its definition last, and who made the latest change of any kind. Releases up to 0.9.0 store neither. */
  readonly appliedBy?: Author | undefined;
  readonly changedBy?: Author | undefined;
  readonly version: string;
  /** Its first version. Undefined if release 0.2.0 created the service. */
  readonly createdAt?: string | undefined;
  /** Selects its stable address, if an older service of its group had the usual one. Earlier releases keep this field. */
  readonly addressProbe?: number | undefined;
  /** The indexes that should have an instance, in ascending order. */
  readonly indexes: readonly number[];
  /** The last two run versions that had a ready instance, newest first. If they differ only in protections, an earlier one follows. */
  readonly proven: readonly string[];
  /** The run version whose unfinished rollout was last rolled back. It may have had a ready instance, but is no default for a rollback. */
  readonly abandoned?: string | undefined;
  /** The latest one, which may be done. */
  readonly deployment?: DeploymentPart | undefined;
  /** The run versions whose release steps have not succeeded. */
  readonly pendingSteps?: readonly string[] | undefined;
  /** The run versions that began as canaries, and were not promoted; see rules/canary.ts. */
  readonly unpromoted?: readonly string[] | undefined;
  /** The latest automatic promotion of a canary, for its notification. */
  readonly promotion?: { readonly at: number; readonly message: string } | undefined;
  /** The latest release step, stored before it is launched. */
  readonly step?: StepRecord | undefined;
  /** See failing-requests.ts of the usage. Releases up to 0.7.0 keep this field, and ignore it. */
  readonly failingRequests?: FailingRequests | undefined;
  /** Until its volumes have the data of another service. */
  readonly seed?: SeedRecord | undefined;
  /** The lineage of the store in which a user last applied or scaled it while it had orphans. */
  readonly confirmedIn?: string | undefined;
  /** The number of its ready instances when an orphan last made room for this run version. */
  readonly lastOrphanStop?: { readonly lineage: string; readonly runVersion: string; readonly ready: number } | undefined;
}

/** The optional fields describe the launch. There is none if the task could not be built. */
export interface StepRecord {
  readonly taskId: string;
  readonly attemptId: string;
  readonly runVersion: string;
  readonly state: Exclude<StepView["state"], "waiting">;
  readonly message?: string | undefined;
  readonly agentId?: string;
  readonly host?: string;
  readonly timeoutMs?: number;
  /** Why it lacks the volumes of its service. */
  readonly withoutVolumes?: string | undefined;
  readonly origin?: LaunchOrigin | undefined;
}

/** One try to roll out a version. It can span several deployments; see rollout-attempts.ts. */
export interface RolloutAttempt {
  /** The id of the deployment that began it. Undefined if this one did. */
  readonly attemptId?: string | undefined;
  /** The version that an automatic rollback returns to. */
  readonly rollbackTo?: string | undefined;
  /** The service was scaled since `rollbackTo` was current, so a rollback keeps its number of instances. Release 0.3.0 does not store it. */
  readonly wasScaled?: boolean | undefined;
  /** The routes of `rollbackTo` that the rollout has given up; see released-routes.ts. */
  readonly released?: ReleasedRoutes | undefined;
  /** Set if a deploy token has changed the service since `rollbackTo` was current. A rollback then keeps the limits of that token. */
  readonly tokenProject?: Project | undefined;
  /** A lower number of instances takes effect only after the release step. */
  readonly defersScaling?: true | undefined;
  readonly failure?: RolloutFailure | undefined;
  /** The best score before the failure; see rollout-deadline.ts. */
  readonly failedAtProgress?: number | undefined;
  /** For an automatic rollback: the failure that caused it. */
  readonly rolledBack?: RolloutFailure | undefined;
}

export interface ReleasedRoutes {
  /** The principal whose change gave them up. */
  readonly author: string;
  /** Each route's `routeKey`, and the principal that had the grant for it then. */
  readonly routes: readonly { readonly key: string; readonly grantee?: string | undefined }[];
}

/** The limits of a rollout, decided from the instances that ran when it began; see rollout-rules.ts. */
export interface RolloutRules {
  /** The indexes in which the version that worked last may be started again. */
  readonly fallbackIndexes?: readonly number[] | undefined;
  /** How long a new instance must stay ready before it counts. Undefined unless the deployment changes what runs. */
  readonly minReadyMs?: number | undefined;
  /** An old instance answered at its published address, so a new one counts only if it does too. */
  readonly needsPublishedAddress?: boolean | undefined;
  /** Undeclared ports on which a new instance without checks must listen before it counts. If the list is empty, any port will do. */
  readonly awaitedPorts?: readonly number[] | undefined;
  /** The rollout was cancelled without a rollback, so instances keep their versions. */
  readonly isHalted?: boolean | undefined;
}

/** The parent of the spans that a deployment causes. */
export interface DeploymentTrace {
  readonly traceparent: string;
  readonly tracestate?: string | undefined;
  /** If false, the framework has no spans of its own, and only passes its caller's context on. */
  readonly isRecorded: boolean;
}

/** One service's part of a deployment. */
export interface DeploymentPart extends RolloutRules, RolloutAttempt {
  readonly id: string;
  /** See `ChangeOptions`. */
  readonly requestId?: string | undefined;
  readonly version: string;
  readonly action: Action;
  readonly trace?: DeploymentTrace | undefined;
  /** The version that cancelling returns to. Undefined if the deployment created the service. */
  readonly previousVersion?: string | undefined;
  /** For a removal: the indexes that the service had. */
  readonly removedIndexes?: readonly number[] | undefined;
  /** The key of the removal whose volumes the service gets back. */
  readonly restores?: string | undefined;
  /** `blocked`: its dependencies are being deployed, or its release step has not succeeded. */
  readonly phase: "blocked" | "rolling" | "done";
}

/** A removed service whose volumes are kept, or the volumes that one index of a service has left behind. */
export interface RemovalRecord {
  readonly app: App;
  readonly owner: Owner;
  /** The id and version of the deployment that removed it. */
  readonly deploymentId: string;
  readonly version: string;
  /** Undefined if release 0.2.0 began the removal. */
  readonly indexes: readonly number[] | undefined;
  /** Undefined until a purge, or until the host of `setAside` returns. Release 0.3.0 then sets no deadline either. */
  readonly keptUntil: number | undefined;
  readonly keptUntilStamp?: ClockStamp | undefined;
  readonly setAside?: SetAside | undefined;
}

/** See volumes/set-aside.ts. */
export interface SetAside {
  readonly index: number;
  /** The host has not offered the volumes since the wipe, or since it was out of contact at the end of their retention. */
  readonly awaitsHost?: true | undefined;
  /** The owner asked to keep them, so no retention begins when the host returns. */
  readonly untilPurged?: true | undefined;
  /** The key of the removal whose volumes the index gets instead. */
  readonly successor?: string | undefined;
  /** The index stays held after the switch to the successor. */
  readonly keepsHold?: true | undefined;
}

/** The agent of an instance or a volume. */
export interface Location {
  readonly agentId: string;
  readonly host: string;
  readonly hostAddress?: string | undefined;
  /** Empty if the agent has no zone. Release 0.2.0 does not store it. */
  readonly zone?: string | undefined;
  /** The agent's values for the fields that the service's constraints name. */
  readonly fields: Readonly<Record<string, string>>;
}

export interface InstanceRecord {
  readonly taskId: string;
  readonly serviceId: string;
  readonly index: number;
  readonly version: string;
  readonly runVersion: string;
  /** Undefined while the instance waits for an offer. It is not stored then. */
  readonly launch?: (Location & { readonly hostPorts: readonly (number | null)[]; readonly stagedAt: number }) | undefined;
  /** For a guest: the task of its holder. */
  readonly holderTaskId?: string | undefined;
  /** Kept until the task runs, to ask whether the launch arrived. Release 0.2.0 does not store it. */
  readonly origin?: LaunchOrigin | undefined;
  readonly startedAt?: number | undefined;
  readonly startStamp?: ClockStamp | undefined;
  /** For the time that the masters last reported with TASK_UNREACHABLE, if its service waits for unreachable instances. */
  readonly unreachableStamp?: ClockStamp | undefined;
  /** If it has secrets: the latest time in any history of a secret at its launch. Releases up to 0.6.0 do not store it. */
  readonly secretsAsOf?: number | undefined;
  readonly stopReason?: StopReason | undefined;
  /** Set while its primary check passes; see instances/primary.ts. */
  readonly primaryRank?: number | undefined;
  /** Its agent is being drained. */
  readonly isDisplaced?: boolean | undefined;
  /** It may be moved for a better spread. Releases up to 0.3.0 do not set this, so an upgrade moves none of their instances. */
  readonly isMovable?: true | undefined;
  /** Its host was cut off when it started, and no other host suited it (29.4). */
  readonly isLastChoice?: true | undefined;
  /** The task whose place it takes for a better spread, until that move has succeeded; see placement/moves.ts. */
  readonly movesFrom?: string | undefined;
  /** Its index gets another instance, because its host went silent. Also set when a lost instance returns; see surplus.ts. */
  readonly isReplaced?: boolean | undefined;
  /** Undefined unless its agent has reported where it answers. */
  readonly isLoopbackOnly?: boolean | undefined;
  /** Undefined until its agent has reported them; see launch/image.ts. */
  readonly image?: InstanceImage | undefined;
  readonly openPorts?: readonly number[] | undefined;
}

/** An instance that has exited with 0, and stays ended; see instances/ended.ts. */
export interface EndedRecord extends Pick<InstanceRecord, "taskId" | "serviceId" | "index" | "version" | "runVersion"> {
  /** Its index, or with `everyHost` the id of its agent. */
  readonly place: string;
  readonly agentId: string;
  readonly host: string;
  readonly startedAt: number;
  readonly volumeToken?: string | undefined;
}

/** The agent on which an index has written to host paths; see rules/homes.ts. */
export interface HomeRecord extends Pick<Location, "agentId" | "host"> {
  readonly serviceId: string;
  readonly owner: string;
  readonly index: number;
  /** Empty if none of its paths holds local data. */
  readonly paths: readonly LocalPath[];
  readonly since: number;
  /** Its owner lets the next instance start on any host. */
  readonly isReleased?: true | undefined;
  /** An update has stopped its instance here, and no other has become available since. */
  readonly awaitsUpdate?: true | undefined;
  /** The home before this one. */
  readonly left?: Omit<LeftBehind, "at" | "message"> | undefined;
}

/** An instance whose record was lost with a restore of etcd; see orphans.ts. */
export interface OrphanRecord {
  readonly taskId: string;
  /** Undefined until its task has been looked up. */
  readonly launch?: OrphanLaunch | undefined;
  readonly isStopping?: true | undefined;
  /** An ingress has reported a kept route that leads only to instances from before the restore, including this one. */
  readonly hasKeptRoute?: true | undefined;
  /** Its volume was recorded as lost, which must not be repeated after the owner has accepted that. */
  readonly isLossRecorded?: true | undefined;
  /** An operator has stated that its host is off, so other instances of its data do not wait for its end. */
  readonly isOff?: true | undefined;
  /** The record only remembers its volume. A release up to 0.4.0 reconciles the task, and then deletes the record. */
  readonly hasEnded?: true | undefined;
}

export interface OrphanLaunch {
  readonly owner: string;
  readonly index: number;
  readonly agentId: string;
  /** The address or name that its agent advertises. */
  readonly host: string;
  readonly mode: Network["mode"];
  readonly ports: readonly OrphanPort[];
  readonly hasHealthCheck: boolean;
  readonly hasCheck: boolean;
  /** Its agent runs the image's health check, if the image has one. */
  readonly usesImageCheck?: true;
  /** It was launched on a replacement volume. Unless its agent reports an acceptance, it keeps only the traffic that it has already. */
  readonly wasHeld?: true;
  /** Set if it has persistent volumes. */
  readonly volumeToken?: string;
  /** From its `write` instruction, if it has one. */
  readonly set?: Pick<SetRecord, "lineage">;
}

export type OrphanPort = Omit<InstancePort, "servicePort">;

export interface RestoreRecord {
  readonly lineage: string;
  /** An admin has given up the routes and services that the store lacks. */
  readonly isAccepted: boolean;
}

type RestartCounts = readonly (readonly [index: number, restarts: number])[];

export interface HistoryRecord extends Pick<ServiceRecord, "createdAt"> {
  readonly owner: string;
  /** Oldest first. */
  readonly events: readonly HistoryEvent[];
  readonly restarts: number;
  readonly restartsByVersion?: readonly (readonly [runVersion: string, counts: RestartCounts])[];
  /** Releases up to 0.9.0 store this instead, for all versions together. */
  readonly restartsByIndex?: RestartCounts;
  readonly health: HealthState;
  /** Release 0.3.0 ignores it, and drops it when it stores the record. */
  readonly past?: PastInstances | undefined;
}

/** Keeps a host's index and its turn in an update while it has no instance. */
export interface HostRecord {
  readonly serviceId: string;
  readonly agentId: string;
  readonly index: number;
  readonly runVersion: string;
}

export interface SilenceRecord {
  readonly agentId: string;
  /** Undefined if only a disk for volumes has failed, or the agent is unreachable. */
  readonly state: Silence["state"] | undefined;
  readonly diskFailure?: DiskFailure | undefined;
}

/** The reservation and the persistent volumes of one index of a stateful service. */
export interface VolumeRecord extends Location {
  /** Unique. It labels the reservation, and begins the ids of the volumes. */
  readonly token: string;
  /** For a kept volume, the key of its removal. That is no service's id, so release 0.2.0 leaves such a volume alone. */
  readonly serviceId: string;
  readonly index: number;
  readonly role: string;
  /** The principal in the reservation, and the service's owner. */
  readonly principal?: string | undefined;
  readonly owner: string;
  /** The owner that the reservation names, if the volume was transferred since. A reservation cannot change. */
  readonly reservedFor?: string | undefined;
  /** The scalars that are reserved in addition to the disks. */
  readonly amounts: Readonly<Record<string, number>>;
  /** The host ports that are reserved, by `portKey`. */
  readonly ports?: Readonly<Record<string, number>> | undefined;
  readonly disks: readonly Disk[];
  /** The run version that last used the data. */
  readonly runVersion: string;
  /** A task has started on it. Until then it may not exist, and has no data. */
  readonly isConfirmed: boolean;
  /** It was created ahead of its first instance, which has not been launched yet. */
  readonly isUnused?: boolean | undefined;
  /** See rules/lifecycle.ts for these two. */
  readonly isImporting?: boolean | undefined;
  readonly isLost?: boolean | undefined;
  /** It has a part of this backup; see restores.ts of the backups. */
  readonly restoreFrom?: string | undefined;
  /** With `isLost`: the volume exists, but a restore of etcd has lost its record. Only its token and its agent are known. */
  readonly isUnrecorded?: true | undefined;
  /** With `isLost`: only its replacement was found after a restore of etcd, so its token is unknown. With `isUnrecorded`, the inventory names the volumes. */
  readonly isInferred?: true | undefined;
  /** It was created after a restore of etcd, while no earlier data was known. An acceptance clears it; see inventory/empty-volumes.ts. */
  readonly emptyStart?: "unserved" | "served" | undefined;
  /** It is destroyed when it is next offered. */
  readonly isRetired?: boolean | undefined;
  /** Set from the first launch with snapshots until they are switched off. */
  readonly set?: SetRecord | undefined;
}

export interface Disk {
  readonly containerPath: string;
  readonly size: number;
  /** Undefined for the agent's root disk. */
  readonly source?: { readonly type: "path" | "mount"; readonly root: string | undefined } | undefined;
}

/** `/db/password` and `db/password` are the same secret. */
export function secretName(source: string): string {
  return source.startsWith("/") ? source.slice(1) : source;
}

export const keys = {
  group: (id: string): string => `group${id}`,
  version: (id: string, version: string): string => `version${id}@${version}`,
  service: (id: string): string => `service${id}`,
  removal: (id: string, version: string): string => `removed${id}@${version}`,
  volume: (token: string): string => `volume/${token}`,
  lostVolume: (token: string): string => `lost/${token}`,
  instance: (taskId: string): string => `instance/${taskId}`,
  ended: (id: string, place: string): string => `ended${id}@${place}`,
  home: ({ owner, serviceId, index }: HomeRecord): string => `home/${encodeURIComponent(owner)}${serviceId}@${index}`,
  orphan: (taskId: string): string => `orphan/${taskId}`,
  restore: "restore/state",
  host: (id: string, agentId: string): string => `host${id}@${agentId}`,
  silence: (agentId: string): string => `silent/${agentId}`,
  failure: (id: string): string => `failure${id}`,
  history: (id: string): string => `history${id}`,
  pastPage: (id: string, number: number): string => `past${id}@${String(number).padStart(10, "0")}`,
  secret: (principal: string, name: string): string => `secret/${encodeURIComponent(principal)}/${name}`,
  secretHistory: (principal: string, name: string): string => `changed/${encodeURIComponent(principal)}/${name}`,
};

export function parseRecord<T>(value: Uint8Array): T {
  return JSON.parse(utf8.decode(value)) as T;
}
