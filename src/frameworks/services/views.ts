/** The views and events of the services framework. Times are milliseconds since 1970; versions are ISO 8601 times, as in Marathon. */
import type { Author } from "../../core/model/access/holder.ts";
import type { RequestTrace } from "../common/framework.ts";
import type { LeftOutEdits } from "../../core/model/containers/local-mounts.ts";
import type { NoticeCode } from "../../core/model/problems/notices.ts";
import type { Outcomes, RequestCounts } from "../../core/model/usage-reports.ts";
import type { Health, HealthState } from "../../core/model/workload-health.ts";
import type { Owner, Project, Silence, TaskStateName } from "../../sdk/index.ts";
import type { Cause } from "../common/waiting/explanation.ts";
import type { KeptSummary } from "../routing/table.ts";
import type { IndexBackupsView } from "./backup-views.ts";
import type { IndexCopiesView } from "./copy-views.ts";
import type { App, Network } from "./definitions/app.ts";
import type { BackupChoice } from "./definitions/backup.ts";
import type { FieldChange } from "./definitions/difference.ts";
import type { VolumeUsageView } from "./volume-views.ts";

export interface ServiceView {
  /** Who changed its definition last, and who made the latest change of any kind, such as a scaling. */
  readonly appliedBy?: Author | undefined;
  readonly changedBy?: Author | undefined;
  readonly id: string;
  readonly owner: Owner;
  /** The principal that owns its project, if that is not its own owner. */
  readonly tenant?: string | undefined;
  readonly app: App;
  readonly version: string;
  /** The version that last changed what runs. Instances with another `runVersion` are being replaced. */
  readonly runVersion: string;
  /** The version that last changed more than the number of instances. Absent in the responses of release 0.9.0. */
  readonly definitionVersion?: string | undefined;
  /** `degraded`: the rollout has failed; or no deployment is in progress, but fewer instances are ready than the definition asks for. */
  readonly status: "running" | "deploying" | "degraded" | "suspended" | "removing";
  /** This and the next three are absent in the responses of release 0.2.0. */
  readonly health: Health;
  /** The number of instances that should be running. */
  readonly desired: number;
  /** The number of further instances that have exited with 0 and stay ended, if there are any. */
  readonly ended?: number;
  /** How many instances have ended unexpectedly since it was created. */
  readonly restarts: number;
  readonly unstable: UnstableIndexes;
  readonly deploymentId: string | undefined;
  readonly counts: InstanceCounts;
  /** Why instances are not launched. Empty if none is waiting. */
  readonly waiting: readonly Waiting[];
  readonly lastFailure: Failure | undefined;
  /** Absent in the responses of release 0.2.0. */
  readonly notices?: readonly Notice[];
  /** For each index that has volumes. Absent in the responses of releases up to 0.3.0. */
  readonly copies?: readonly IndexCopiesView[] | undefined;
  /** For each index that has volumes. Undefined without `durability.backup`. */
  readonly volumeBackups?: readonly IndexBackupsView[] | undefined;
  /** The volumes that have been measured. Absent before the first measurement, and in the responses of releases up to 0.4.0. */
  readonly volumeUsage?: readonly VolumeUsageView[];
  /** The local edits that its writable directories did not get. Absent unless a running instance of this version has reported them. */
  readonly leftOutEdits?: readonly LeftOutEdits[] | undefined;
  /** Up to three hosts whose loss would leave it without room. Absent if there are none, and in the responses of releases up to 0.5.0. */
  readonly shortages?: readonly { readonly host: string; readonly message: string }[];
  /** Lists each index that stays on a host for its host paths. Absent if there is none, and in the responses of releases up to 0.6.0. */
  readonly hostPaths?: readonly HostPathView[];
  /** Only for a guest, and for a holder that has some. */
  readonly sharing?: SharingView | undefined;
  /** Undefined if it has none. */
  readonly routes?: readonly RouteView[] | undefined;
  /** The address that its short name has in containers with `stableAddresses`. Absent if there are none in its group. */
  readonly stableAddress?: string;
  /** Set if `app.autoscale` is, which has the range and the targets. */
  readonly autoscaling?: AutoscaleView | undefined;
  /** Set while most of the requests on its HTTP routes fail. */
  readonly failingRequests?: FailingRequests | undefined;
  /** Undefined if the last rollout has succeeded. */
  readonly rollout?: RolloutView | undefined;
  /** Set while a rollout keeps its version on a few instances. */
  readonly canary?: CanaryView | undefined;
  /** The latest one. */
  readonly releaseStep?: StepView | undefined;
}

export interface FailingRequests {
  readonly percent: number;
  /** They get no response, instead of one with a 5xx status. */
  readonly isHanging?: true | undefined;
  readonly since: number;
  /** The version that served when the failures were first reported. */
  readonly runVersion: string;
}

/** The last measurement of an autoscaled service. A figure is absent if it is unknown, or has no target. */
export interface AutoscaleView {
  /** The average of the instances, in percent of their `cpus`. */
  readonly cpuPercent?: number | undefined;
  /** For each ready instance. */
  readonly requestsPerSecond?: number | undefined;
  /** The number of instances that the measured load asks for, which can be outside of the range. */
  readonly needed?: number | undefined;
  /** When instances are removed, if the load stays as it is. */
  readonly scalesDownAt?: number | undefined;
}

export interface HostPathView {
  readonly index: number;
  readonly agentId: string;
  readonly host: string;
  readonly paths: readonly string[];
  /** The instance's behaviour if that host is lost or drained. */
  readonly policy: "wait" | "replace";
  /** Set for a week after the index has changed its host. */
  readonly leftBehind?: LeftBehind | undefined;
}

export interface LeftBehind {
  readonly host: string;
  readonly paths: readonly string[];
  /** The owner has released the instance, or has chosen `replace`. */
  readonly isIntended: boolean;
  readonly at: number;
  readonly message: string;
}

export interface SharingView {
  /** The service that has the volumes. */
  readonly holder: string;
  /** Undefined until the volumes exist. */
  readonly host: string | undefined;
  /** All services that name the holder in `volumesFrom`. */
  readonly guests: readonly string[];
}

export interface RolloutView {
  /** `blocked`: it waits for a dependency. The last two describe an automatic rollback, and `rolled_back` stays until the next change. */
  readonly state: "blocked" | "step" | "rolling" | "failed" | "rolling_back" | "rolled_back";
  /** When it fails unless it makes progress. */
  readonly deadlineAt?: number | undefined;
  /** If it fails while it replaces instances, it is rolled back. */
  readonly rollsBack?: boolean | undefined;
  /** Set in the last three states. */
  readonly failure?: RolloutFailure | undefined;
}

export interface CanaryView {
  /** `waiting`: it is ready, and only a user promotes it. `undecided`: its requests allow no decision yet. */
  readonly state: "starting" | "observing" | "waiting" | "undecided";
  /** It has no figures that change with each report. */
  readonly message: string;
  /** The number of instances that may run the new version. */
  readonly instances: number;
  readonly earlierVersion: string;
  /** Absent without HTTP routes. A takeover begins the counts again. */
  readonly requests?: { readonly canary: RequestCounts; readonly earlier: RequestCounts } | undefined;
  /** For the same time as `requests`. */
  readonly outcomes?: { readonly canary: Outcomes; readonly earlier: Outcomes } | undefined;
  /** `requests` lacks the gRPC errors in trailers, so a count of zero does not show that none has failed. */
  readonly missesErrors?: true | undefined;
  /** The earliest time of its automatic promotion. */
  readonly promotesAt?: number | undefined;
  /** Its time is over without a rollback, but no count can promote it. */
  readonly needsPromotion?: true | undefined;
  /** It has been undecided for so long that a user should look at it. */
  readonly isOverdue?: true | undefined;
}

export interface RolloutFailure {
  readonly code: "deadline" | "crash_loop" | "step_failed" | "step_unknown" | "dependency" | "canary";
  readonly message: string;
  readonly at: number;
  /** The version that was being rolled out. */
  readonly runVersion: string;
  /** If false, the rollout keeps trying, and progress clears the failure. */
  readonly isStopped: boolean;
}

export interface StepView {
  readonly state: "waiting" | "starting" | "running" | "succeeded" | "failed" | "unknown";
  readonly taskId: string;
  /** Empty unless it was launched. */
  readonly host: string;
  readonly runVersion: string;
  readonly message: string;
}

export interface UnstableIndexes {
  /** Their instances have failed, and the replacements have not run for long yet. */
  readonly restarting: readonly number[];
  /** Those of them that fail repeatedly. */
  readonly crashing: readonly number[];
  /** Their instances were launched a while ago, and are not ready. */
  readonly slow: readonly number[];
}

export interface HistoryEvent {
  /** For a repeated event, the last time. */
  readonly at: number;
  readonly kind: "rollout" | "restart" | "check" | "move" | "health" | "primary" | "end" | "scale";
  readonly message: string;
  /** For `health`: the new state. */
  readonly state?: HealthState | undefined;
  /** The principal that made a change. Undefined on a cluster without authentication. */
  readonly author?: string | undefined;
  /** Up to ten of the instances that it concerns, and the task of the last one. */
  readonly indexes?: readonly number[] | undefined;
  readonly taskId?: string | undefined;
  /** Set if it happened more than once. */
  readonly count?: number | undefined;
  readonly firstAt?: number | undefined;
}

export interface RouteView {
  readonly serviceId: string;
  /** Such as `https://shop.example/api` or `tcp://10.0.0.1:5432`. It has a `*` for a wildcard, or for an unknown ingress. */
  readonly url: string;
  /** Such as `sticky` or `redirect to shop.example`. */
  readonly features?: readonly string[] | undefined;
  readonly certificateExpiresAt?: number | undefined;
  /** For `tls: auto`: the earliest time of the next order. */
  readonly nextOrderAt?: number | undefined;
  readonly problem?: RouteProblem | undefined;
  /** Only on request: the hosts whose ingresses have not confirmed the service's current routes and instances. */
  readonly lateIngresses?: readonly string[];
  /** Only on request: the ingresses that forward its HTTP requests to the service. Absent in the responses of releases up to 0.7.0. */
  readonly viaIngresses?: readonly { readonly host: string; readonly url: string }[];
}

export interface RouteProblem {
  readonly code:
    | "no_ingress"
    | "unreachable"
    | "port_unavailable"
    | "reload_waiting"
    | "conflict"
    | "passwords_unusable"
    | "acme_disabled"
    | "certificate_pending"
    | "certificate_failed"
    | "certificate_not_valid"
    | "certificate_expiring";
  /** For `certificate_not_valid`: the name of the secret that has the certificate. */
  readonly secret?: string;
  readonly message: string;
  readonly remedy?: string | undefined;
}

/** The routes and instances that a restore of etcd has left without definitions. `mesarch snapshot accept` gives them up. */
export interface RestoreView {
  /** The ingresses that serve routes or certificates which the store lacks. */
  readonly ingresses: readonly (KeptSummary & { readonly host: string })[];
  /** The services with instances that the store lacks, and that only a user's decision stops. The list is cut off after 100. */
  readonly services: readonly { readonly id: string; readonly instances: number }[];
  readonly serviceCount: number;
  /**
   * The services with instances that have ended, and may have left volumes that the store lacks. Accepting forgets those volumes, so
   * their empty replacements are not held. `ids` is cut off after 100. Absent if there are none, and in releases up to 0.4.0.
   */
  readonly endedServices?: { readonly ids: readonly string[]; readonly count: number };
}

/** An instance whose record was lost with a restore of etcd. */
export interface OrphanView extends Pick<InstanceView, "index" | "isReady" | "host" | "addresses"> {
  readonly owner: string;
  readonly mode: Network["mode"];
  readonly ports: readonly Omit<InstancePort, "servicePort">[];
}

export interface GrantView {
  /** A domain, a port, or a range such as `7000-7099`. */
  readonly target: string;
  readonly principal: string;
}

export interface RenewalView {
  readonly nextOrderAt: number;
  /** Why the order does not begin now. */
  readonly obstacle?: string | undefined;
}

export interface AcmeView {
  readonly isEnabled: boolean;
  readonly directory?: string | undefined;
  readonly email?: string | undefined;
}

/** A message that may end with advice about the volumes of an instance. */
export interface VolumeMessage {
  readonly message: string;
  /** Set if `message` has the command that recovers the instance: the same without it, for a view that shows its own next step. */
  readonly summary?: string;
  /** `message` has the `doubt` of the instance's volumes. */
  readonly hasDoubt?: true;
}

/** A condition of running instances that their counts do not show. */
export interface Notice extends VolumeMessage {
  readonly code: NoticeCode;
  readonly indexes: readonly number[];
  /** Set if a `volume_kept` concerns a copy that is kept beside the needed one. */
  readonly copyHost?: string | undefined;
}

/** As in Marathon, `healthy` and `unhealthy` are 0 without health checks. `updated` counts ready instances of the current `runVersion`. */
export type InstanceCounts = Readonly<
  Record<"staged" | "running" | "healthy" | "unhealthy" | "ready" | "updated" | "unreachable" | "stopping", number>
>;

export interface Waiting extends VolumeMessage {
  readonly code: "dependency" | "backoff" | "offers" | "volume" | "holder";
  readonly indexes: readonly number[];
  /** For `holder`, if the volumes are lent: the task of that one-off command. */
  readonly commandTaskId?: string | undefined;
  /** For `volume`: the data is in host paths, so `mesarch data release` ends the wait. */
  readonly isForHome?: true | undefined;
  /** For `backoff`: when the next launch is due. */
  readonly until?: number | undefined;
  /** For `offers`: the rejected offers, counted by `role`, `placement` or the missing resource. */
  readonly rejected?: Readonly<Record<string, number>> | undefined;
  /** For `offers`, if the state of the cluster explains the wait. */
  readonly causes?: readonly Cause[] | undefined;
  readonly remedy?: string | undefined;
}

export interface CheckResult {
  readonly kind: "health" | "readiness";
  readonly isPassing: boolean;
  /** Such as `GET /health: 404`. */
  readonly result: string;
  readonly remedy?: string | undefined;
}

export interface Failure {
  readonly taskId: string;
  readonly index: number;
  /** An agent could not start the release step, which is launched again. `index` is then 0. */
  readonly isStep?: true | undefined;
  /** One of the first launches that an agent could not start. Another host may succeed, so `apply` does not count it. */
  readonly isEarlyDrop?: true | undefined;
  readonly state: TaskStateName;
  readonly message: string;
  readonly remedy?: string | undefined;
  readonly agentId: string;
  readonly host: string;
  readonly version: string;
  readonly at: number;
}

export interface InstanceView {
  readonly taskId: string;
  readonly serviceId: string;
  /** Its replacement has the same index, and runs beside it during a rolling update unless the service is stateful. */
  readonly index: number;
  readonly version: string;
  readonly runVersion: string;
  /** `waiting`: not launched yet, so Marathon would not list it. `unconfirmed`: the framework is reconciling it after a takeover. */
  readonly phase: "waiting" | "unconfirmed" | "staging" | "running" | "unreachable" | "ended";
  /** Undefined while it is waiting. TASK_UNREACHABLE also while its host is silent, unless discovery still lists it. */
  readonly state: TaskStateName | undefined;
  readonly message: string;
  readonly agentId: string;
  readonly host: string;
  /** Set while the masters get no answer from its host or agent, until they declare the agent unreachable. */
  readonly hostState?: Silence["state"] | undefined;
  /** Set if its host answers, but a disk that it needs has failed. */
  readonly isDiskFailed?: true | undefined;
  /** The agent's IP address, if its offer had one. */
  readonly hostAddress: string | undefined;
  /** The task's own addresses, as its agent reports them. */
  readonly addresses: readonly string[];
  readonly ports: readonly InstancePort[];
  /** How many earlier instances of its index and run version have ended unexpectedly. Absent in the responses of release 0.2.0. */
  readonly restarts?: number;
  readonly stagedAt: number | undefined;
  readonly startedAt: number | undefined;
  /** Undefined without health checks, and before their first result. */
  readonly healthy: boolean | undefined;
  /** The latest result of each check that has one, also during the grace period. */
  readonly checks?: readonly CheckResult[] | undefined;
  /** Whether clients should be sent to it. This turns false shortly before the instance is killed. */
  readonly isReady: boolean;
  /** Set in a service with a primary check. Its name and routes then follow this field instead of `isReady`. */
  readonly isPrimary?: boolean | undefined;
  /** Set while it gets no traffic, because its volume replaces a lost one and its owner has not accepted that. `ready`: it passes its checks. */
  readonly hold?: "starting" | "ready" | undefined;
  /** Why it is being stopped, if it is. */
  readonly stopReason: StopReason | undefined;
  readonly volumes: readonly { readonly containerPath: string; readonly persistenceId: string }[];
}

/**
 * `reserving`: its task only creates the volumes of its index, so that peers can be given its address, and then exits.
 * `holder`: the instance whose volumes it shares is stopping.
 * `rebalanced`: an instance on a less crowded host has taken its place.
 */
export type StopReason =
  | "reserving"
  | "lent"
  | "updated"
  | "scaled"
  | "removed"
  | "drained"
  | "duplicate"
  | "unhealthy"
  | "requested"
  | "holder"
  | "rebalanced";

export interface InstancePort {
  readonly name: string | undefined;
  readonly protocol: "tcp" | "udp" | "udp,tcp";
  readonly hostPort: number | undefined;
  /** The port at the task's own address. On the host's network it equals `hostPort`. */
  readonly containerPort: number;
  readonly servicePort: number;
}

export interface VolumeView {
  readonly index: number;
  readonly host: string;
  readonly containerPath: string;
  /** In MiB. */
  readonly size: number;
  readonly persistenceId: string;
  /** These two are absent in the responses of releases up to 0.3.0. `source` is also absent for the agent's root disk. */
  readonly role?: string;
  readonly source?: { readonly type: "path" | "mount"; readonly root: string | undefined } | undefined;
}

/** A removed service whose volumes are kept, or the volumes that one index has left behind. */
export interface RemovalView {
  readonly id: string;
  readonly owner: Owner;
  /** The time of the removal. It distinguishes removals of the same id. */
  readonly version: string;
  /** Undefined if the volumes are kept until they are purged, or until their host returns. */
  readonly keptUntil: number | undefined;
  /** Set if the service continued, and only this index left its volumes. */
  readonly index?: number | undefined;
  /** The host has not offered the volumes again. The retention begins when it does, unless `untilPurged` is set. */
  readonly awaitsHost?: true | undefined;
  readonly untilPurged?: true | undefined;
  readonly volumes: readonly VolumeView[];
}

export interface GroupView {
  readonly id: string;
  /** Undefined for a group that exists only because there are services below it. */
  readonly owner: Owner | undefined;
  readonly dependencies: readonly string[];
  /** The ids of its direct children. */
  readonly services: readonly string[];
  readonly groups: readonly string[];
}

export type Action = "start" | "scale" | "restart" | "stop";

/** One command's changes, until all of its services have reached their definitions. */
export interface DeploymentView {
  readonly id: string;
  readonly version: string;
  readonly services: readonly { readonly id: string; readonly owner: Owner; readonly action: Action; readonly isDone: boolean }[];
}

/**
 * `status`: its task's state changed. `silence`: `state` changed because of a silent host. `health`: `healthy` changed.
 * `readiness`: it entered or left discovery. `primary`: `isPrimary` changed.
 */
export type InstanceChange = "status" | "silence" | "primary" | "health" | "readiness";

export type ServicesEvent =
  | { readonly type: "instance"; readonly change: InstanceChange; readonly owner: Owner; readonly instance: InstanceView }
  | {
      readonly type: "service";
      readonly change: "defined" | "removed";
      readonly owner: Owner;
      readonly id: string;
      readonly app: App;
      readonly version: string;
    }
  /** `superseded`: a forced command has taken over at least one of its services. `failed`: the rollout of one has stopped. */
  | { readonly type: "deployment"; readonly change: "started" | "succeeded" | "superseded" | "failed"; readonly deployment: DeploymentView };

export interface ServiceChange {
  readonly id: string;
  /** `update` changes the definition without touching instances. `none` is listed because the command names it or its group. */
  readonly action: Action | "update" | "none";
  /** Undefined for a service that the command creates. */
  readonly owner: Owner | undefined;
  readonly before: App | undefined;
  /** Undefined for a service that the command removes. */
  readonly after: App | undefined;
  /** Empty unless there is both a `before` and an `after`. */
  readonly differences: readonly FieldChange[];
  /** Its release step runs first. */
  readonly runsStep?: true | undefined;
  /** Set if it continues with the volumes that were kept at its removal. This is the time of that removal. */
  readonly keptSince?: string | undefined;
  /** The volumes of a service that the command removes. */
  readonly volumes?: readonly VolumeView[] | undefined;
}

export interface ChangeResult {
  /** Undefined for a dry run. If nothing changed, it is the deployment that is already in progress, or one that has succeeded. */
  readonly deploymentId: string | undefined;
  readonly version: string;
  readonly changes: readonly ServiceChange[];
  /** The groups that the command defines or removes. `owner` is undefined for a new one. */
  readonly groups: readonly { readonly id: string; readonly owner: Owner | undefined }[];
  readonly warnings: readonly string[];
  /** The `definitionVersion` that each service has after the change. Absent for a dry run. */
  readonly definitionVersions?: Readonly<Record<string, string>> | undefined;
  /** The services whose tags could not be resolved. */
  readonly unresolved?: readonly string[] | undefined;
}

/** Without a digest, the service keeps the image that it has under the same reference. */
export interface ResolvedImage {
  readonly digest?: string | undefined;
}

export interface ChangeOptions {
  /** For `apply` and `restart`: what the tags of the definitions point to, by service id. */
  readonly images?: ReadonlyMap<string, ResolvedImage> | undefined;
  /** Identifies an `apply`, so that repeating it after a lost response does not begin another attempt. */
  readonly requestId?: string | undefined;
  /** Receives the check that a definition can be launched, which builds a task, so that the caller can run it later. Default: it runs now. */
  readonly deferLaunchCheck?: ((check: () => void) => void) | undefined;
  /** Takes over services that are part of a deployment. Without it, such a command fails with `DeploymentConflictError`. */
  readonly force?: boolean | undefined;
  /** For `apply`: accepts `allowFrom` and `outbound: false` although the network is not isolated yet. */
  readonly isBeforeIsolation?: boolean | undefined;
  /** Checks the command and returns its changes without making them. */
  readonly dryRun?: boolean | undefined;
  /**
   * The result of a dry run whose changes the caller has authorized. The command fails with "conflict" if it now affects other
   * services, groups or owners.
   */
  readonly authorized?: ChangeResult | undefined;
  /** By service id: its owner with the rights that the masters have just checked its definition with. */
  readonly owners?: ReadonlyMap<string, Owner> | undefined;
  /** Undefined on a cluster without authentication, and for a change that the framework makes by itself. */
  readonly caller?: Author | undefined;
  /** Undefined for a change that the framework makes by itself. */
  readonly trace?: RequestTrace | undefined;
  /** The caller's name, for the history. */
  readonly author?: string | undefined;
  /** The services for which the caller may not reserve a volume. Their `imageVolumes` is dropped. */
  readonly withoutImageVolumes?: ReadonlySet<string> | undefined;
  /** For `apply`: if set, `imageVolumes` is the owner's choice only in these services. In the others, the client has added it as a default. */
  readonly chosenImageVolumes?: ReadonlySet<string> | undefined;
  /** For `apply`: the services that its files have, although the document does not define them. `prune` leaves them alone. */
  readonly spared?: readonly string[] | undefined;
  /** For `apply`: new instances start without the data of earlier ones. */
  readonly startsEmpty?: boolean | undefined;
  /** For `apply`: new instances with backups start with this one. */
  readonly fromBackup?: BackupChoice | undefined;
  /** Receives the changes before they are made, and throws to refuse them. */
  readonly admit?: ((proposal: ChangeResult) => void) | undefined;
  /** The project of the caller's deploy token. The change must keep all protections of that project. */
  readonly project?: Project | undefined;
  /** The caller needs no grant to claim host names and public ports. */
  readonly isAdmin?: boolean | undefined;
}

/** A command of `mesarch service run`. */
export interface OneOffView {
  readonly taskId: string;
  readonly state: "waiting" | "starting" | "running" | "ended";
  readonly host?: string | undefined;
  /** Once it has ended: whether its program is known to have started. */
  readonly hasRun?: boolean | undefined;
  /** Once it has ended: its agent dropped the launch for a held port (28.3). Nothing has run, so the client may start the command again. */
  readonly isPortHeld?: true | undefined;
  /** Once it has ended: the masters dropped the launch, because its offer was no longer valid. Nothing has run in this case either. */
  readonly isDropped?: true | undefined;
  /** In the response to the start: the version that it runs with, if the service has a later one whose rollout has stopped. */
  readonly earlierVersion?: string | undefined;
  /** Set if it runs without the volumes that it has asked for, or in the place of their instance. */
  readonly notice?: string | undefined;
  /** Why it waits, or how it ended. */
  readonly message?: string | undefined;
}
