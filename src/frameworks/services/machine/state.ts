/** The state of the services machine, and the output that its handlers collect. */
import type { HealthState } from "../../../core/model/workload-health.ts";
import { Deadlines, type PipelineChange, type Placement, type Silence, SilentHosts, TaskTracker, type TaskStatus } from "../../../sdk/index.ts";
import { ConstraintChecker } from "../../common/constraints.ts";
import type { Call } from "../../common/machine-runner.ts";
import { Roles } from "../../common/roles.ts";
import type { App } from "../definitions/app.ts";
import type { Diagnosis } from "../launch/diagnosis.ts";
import type { Failure, HistoryEvent, InstanceView, OneOffView, ServicesEvent } from "../views.ts";
import { Roster } from "./every-host/roster.ts";
import { Counter, IdTree, MultiMap } from "./indexes.ts";
import { InverseOffers } from "./placement/inverse-offers.ts";
import {
  type GroupRecord,
  type InstanceRecord,
  keys,
  type RemovalRecord,
  type ServiceRecord,
  type VersionRecord,
  type VolumeRecord,
} from "./records.ts";
import { ReplacementQueue } from "./instances/replacement-queue.ts";
import { RoutingState } from "./routing/routing-state.ts";
import type { Settings } from "./settings.ts";
import { Usage } from "./usage.ts";

export interface VolumeHolder {
  /** By index, without the retired ones. */
  readonly volumes: Map<number, VolumeRecord>;
}

export interface Removal extends VolumeHolder {
  readonly key: string;
  readonly record: RemovalRecord;
}

export interface Service extends VolumeHolder {
  record: ServiceRecord;
  /** Oldest first. */
  readonly versions: Map<string, VersionRecord & { readonly bytes: number }>;
  /** By task id. */
  readonly instances: Map<string, Instance>;
  /** By `backoffKey`. A takeover resets them. */
  readonly backoffs: Map<string, Backoff>;
  /** By run version. The tracker compares an offer once with all tasks that share a placement function. */
  readonly placements: Map<string, Placement>;
  /** By run version and field: how many instances each value has. Entries are dropped when they are out of date. */
  readonly spreads: Map<string, Map<string, Counter<string>>>;
  /** By index: when its instance was stopped for failing checks, as long as no replacement has been ready. */
  readonly healthRestarts: Map<number, number>;
  /** The number of instances with `isReady`. */
  readyCount: number;
  lastFailure: Failure | undefined;
  /** By index; see stability.ts. */
  failureSeries: Map<number, FailureSeries>;
  history: History;
  /** It has had routes during this term, so an ingress may have connections to its instances. */
  wasRouted?: boolean;
  /** The task id of the release step that waits for an offer. */
  waitingStep?: string | undefined;
  /** When a step whose launch was dropped is launched again. */
  stepRetryAt?: number;
  /** The best score of the rollout, and when it was reached. A takeover resets it. */
  progress?: { best: number; at: number; deadlineAt?: number } | undefined;
}

export interface FailureSeries {
  readonly runVersion: string;
  readonly failures: number;
  /** The series ends when an instance is ready, and has run for this long. */
  readonly probationMs: number;
}

export interface History {
  /** Oldest first. */
  readonly events: HistoryEvent[];
  restarts: number;
  readonly restartsByIndex: Map<number, number>;
  /** The state in the last event about health. */
  health: HealthState;
  /** It differs from its stored record. */
  isChanged: boolean;
}

export interface Backoff {
  readonly failures: number;
  readonly until: number;
}

export interface Instance {
  record: InstanceRecord;
  readonly service: Service;
  /** The definition that it runs. */
  readonly app: App;
  phase: InstanceView["phase"];
  status: Pick<TaskStatus, "state" | "message"> | undefined;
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
  /** A health check has reached its limit of failures. */
  needsRestart: boolean;
  /** By its last status, it could serve clients. */
  isPassing: boolean;
  /** It is passing, and its host is not silent. For discovery, see listing.ts. */
  isReady: boolean;
  /** The results of listing.ts that events have last reported. */
  readonly published: { isListed: boolean; appearsUnreachable: boolean };
  /** When `isReady` last changed, or when this term learned of the instance. */
  readinessSince: number;
  wasReady: boolean;
  /** It is ready, and meets the rules of the rollout. */
  isAvailable: boolean;
  unreachableSince: number | undefined;
  /** Set while its host is silent or its agent overdue, until it is unreachable. */
  silence: Silence | undefined;
  /** When it last stopped being silent or lost, or 0. If it is replaced, a takeover sets this too. */
  returnedAt: number;
  /** It has been unreachable or silent for so long that it is replaced. */
  isLost: boolean;
  /** When it is killed, if it is being stopped and has not been killed yet. */
  killAt: number | undefined;
  /** The revision of the routing table that no longer lists it, and until when its kill waits for the ingresses. */
  drain?: { readonly revision: number; readonly until: number };
  volumeWait?: VolumeWait;
  /** With `everyHost`: the agent for which this term created it. */
  pinnedTo?: string | undefined;
}

/** A command of `mesarch service run`. */
export interface OneOff {
  readonly service: Service;
  /** Undefined if an earlier term launched it. */
  readonly role?: string;
  result?: OneOffView;
}

export interface Deployment {
  readonly id: string;
  readonly version: string;
  readonly parts: Map<
    string,
    { id: string; owner: ServiceRecord["owner"]; action: NonNullable<ServiceRecord["deployment"]>["action"]; isDone: boolean }
  >;
  pending: number;
  isSuperseded: boolean;
  /** This term has emitted the event `failed`. */
  hasFailed?: boolean;
}

/** The known state of the volumes that a waiting instance needs. */
export interface VolumeWait {
  /** The masters' latest answer about the agent. */
  agent?: "unreachable" | "unknown" | undefined;
  /** Since when the offers of the agent have lacked a volume. */
  absentSince?: number | undefined;
  /** Until when the instance waits for room to grow its volumes, and for the ports that it had. */
  waitsUntil?: number;
  /** When offer operations may be sent again. */
  retryAt?: number;
}

/** A volume whose resources are being released: all if it is retired, and all but the disks if it is kept. */
export interface Release {
  readonly record: VolumeRecord;
  /** Since when the offers of its agent have not had it. */
  absentSince: number | undefined;
}

export type DeadlineKey =
  `${"instance" | "service" | "vacate" | "stay" | "release" | "removal" | "probe" | "orphans" | "replacements" | "selection" | "oneOff"}:${string}`;

const utf8 = new TextEncoder();

export class State {
  readonly settings: Settings;
  /** Milliseconds since 1970. It never goes back. */
  now: number = 0;
  /** New instances wait while this is set. */
  isStoreFull: boolean = false;
  /** The region of the masters. */
  region: string | undefined;
  /** Undefined while the framework is disconnected. */
  subscribedAt: number | undefined;
  readonly tracker = new TaskTracker({ orphans: "report" });
  readonly constraints: ConstraintChecker = new ConstraintChecker();
  readonly deadlines = new Deadlines<DeadlineKey>();
  /** By service id; see health-review.ts. */
  readonly reviews = new Deadlines<string>();

  readonly services = new Map<string, Service>();
  readonly groups = new Map<string, GroupRecord>();
  /** By principal and name. */
  readonly secrets = new Map<string, Map<string, Uint8Array>>();
  readonly instances = new Map<string, Instance>();
  /** The loaded instances whose tasks have not been reconciled yet. */
  readonly unconfirmed = new Set<Instance>();
  readonly deployments = new Map<string, Deployment>();
  /** By token. */
  readonly releases = new Map<string, Release>();
  /** By key. */
  readonly removals = new Map<string, Removal>();

  /** Task ids by service id; see orphans.ts. */
  readonly orphans = new MultiMap<string, string>();
  readonly orphanSteps = new MultiMap<string, string>();

  readonly tree = new IdTree();
  readonly usage = new Usage();
  readonly servicePorts = new Counter<number>();
  readonly instancesByAgent = new MultiMap<string, Instance>();
  readonly releasesByAgent = new MultiMap<string, Release>();
  readonly removalsById = new MultiMap<string, Removal>();
  /** The volumes of services and removals. */
  readonly volumesByAgent = new MultiMap<string, VolumeRecord>();
  /** The instances that wait for their volumes, and some that no longer do; see `waitingOn`. */
  readonly waitingByAgent = new MultiMap<string, Instance>();
  /** For each service or group: how many services at or below it are being deployed. */
  readonly deploying = new Counter<string>();
  /** How many of those have failed, and how many have also stopped. */
  readonly failedRollouts = new Counter<string>();
  readonly stoppedRollouts = new Counter<string>();
  /** For each service or group: the services to look at when its deployments have ended. */
  readonly dependents = new Map<string, Set<string>>();
  readonly inverseOffers = new InverseOffers();
  readonly vacatedAgents = new Set<string>();
  readonly hosts: SilentHosts = new SilentHosts();
  /** The agents whose entry in `hosts` has not been applied to their instances yet. */
  readonly changedHosts = new Set<string>();
  /** The agents that have a `SilenceRecord`. */
  readonly storedHosts = new Set<string>();
  readonly replacements: ReplacementQueue = new ReplacementQueue();
  readonly roster: Roster = new Roster();
  /** By task id. */
  readonly oneOffs = new Map<string, OneOff>();
  readonly roles: Roles = new Roles();
  readonly routing: RoutingState = new RoutingState();
  /** The services whose instances must be compared with their definitions. */
  readonly dirty = new Set<Service>();
  /** The time in the newest version. */
  lastVersionAt: number = 0;
  #serial: number = 0;

  writes: PipelineChange[] = [];
  calls: Call[] = [];
  events: ServicesEvent[] = [];
  abandoned: string[] = [];

  constructor(settings: Settings) {
    this.settings = settings;
  }

  /** Has the form of a UUID, which Marathon's clients expect. */
  newId(): string {
    return `${this.settings.idPrefix}${(++this.#serial).toString(16).padStart(12, "0")}`;
  }

  /** @param principal the owner that the record is counted against. */
  put(principal: string, key: string, record: object, options: { readonly secret?: boolean } = {}): void {
    const value = record instanceof Uint8Array ? record : utf8.encode(JSON.stringify(record));
    this.usage.setRecord(principal, key, value.length);
    this.writes.push({ key, value, ...options });
  }

  delete(key: string): void {
    this.usage.deleteRecord(key);
    this.writes.push({ key, value: null });
  }
}

export function currentVersion({ record, versions }: Service): VersionRecord {
  return versions.get(record.version)!;
}

export function runsOnEveryHost(service: Service): boolean {
  return currentVersion(service).app.everyHost === true;
}

export function isDeploying({ record }: Service): boolean {
  return record.deployment !== undefined && record.deployment.phase !== "done";
}

export function isRemoving({ record }: Service): boolean {
  return record.deployment?.action === "stop";
}

export function updateService(state: State, service: Service, changes: Partial<ServiceRecord>): void {
  service.record = { ...service.record, ...changes };
  const { id, owner, step, deployment } = service.record;
  const hasMessages = (step?.message ?? deployment?.failure ?? deployment?.rolledBack) !== undefined;
  state.put(owner.principal, keys.service(id), service.record, hasMessages ? { secret: true } : {});
}

export function updateInstance(state: State, instance: Instance, changes: Partial<InstanceRecord>): void {
  instance.record = { ...instance.record, ...changes };
  if (instance.record.launch !== undefined)
    state.put(instance.service.record.owner.principal, keys.instance(instance.record.taskId), instance.record);
}

export function backoffKey(index: number, runVersion: string): string {
  return `${index}@${runVersion}`;
}
