/** The state of the services machine, and the output that its handlers collect. Each folder defines its own part. */
import type { HealthState } from "../../../core/model/workload-health.ts";
import { type PipelineChange, TaskTracker } from "../../../sdk/index.ts";
import { Deadlines } from "../../../core/deadlines.ts";
import type { ClockOffset } from "../../common/clock-stamps.ts";
import type { Call } from "../../common/machine-runner.ts";
import type { Failure, HistoryEvent, ServicesEvent } from "../views.ts";
import { OwnerIndex } from "./changes/owner-index.ts";
import type { SecretHistory } from "./secrets/secret-history.ts";
import { ContactClock } from "./contact-clock.ts";
import { CopyState } from "./volumes/copies/copy-state.ts";
import { Roster } from "./every-host/roster.ts";
import type { Feature } from "./feature.ts";
import { GuestState } from "./volumes/guests/guest-state.ts";
import { Counter, IdTree } from "./indexes.ts";
import { HoldState } from "./instances/hold-state.ts";
import { type Instance, InstanceState } from "./instances/instance-state.ts";
import { OrphanState } from "./instances/orphan-state.ts";
import type { PlacementTerms } from "./placement/placement.ts";
import { PlacementState } from "./placement/placement-state.ts";
import type { Move, MoveBackoff } from "./placement/rebalance-state.ts";
import { type EndedRecord, type GroupRecord, type HomeRecord, type InstanceRecord, keys, type ServiceRecord, type VersionRecord } from "./records.ts";
import { type Progress, RolloutState } from "./rollout/rollout-state.ts";
import { RoomState } from "./room/room-state.ts";
import type { Settings } from "./settings.ts";
import { Usage } from "./usage.ts";
import type { PastInstances, PastPage } from "./history/past-instances.ts";
import { type VolumeHolder, VolumeState } from "./volumes/volume-state.ts";
import type { VolumeAccess } from "./tasks/volume-access.ts";

export interface Service extends VolumeHolder {
  record: ServiceRecord;
  /** Oldest first. */
  readonly versions: Map<string, VersionRecord & { readonly bytes: number }>;
  /** By task id. */
  readonly instances: Map<string, Instance>;
  /** By their places. */
  readonly ended: Map<string, EndedRecord>;
  /** By index; see rules/homes.ts. */
  readonly homes: Map<number, HomeRecord>;
  /** The run version whose instances do not fit on their homes beside the old ones. */
  inPlaceVersion?: string;
  /** By `backoffKey`. A takeover resets them. */
  readonly backoffs: Map<string, Backoff>;
  /** By run version. The tracker compares an offer once with all tasks that share a placement function. */
  readonly placements: Map<string, PlacementTerms>;
  /** By run version and field: how many instances each value has. Entries are dropped when they are out of date. */
  readonly spreads: Map<string, Map<string, Counter<string>>>;
  /** By index: when its instance was stopped for failing checks, as long as no replacement has been ready. */
  readonly healthRestarts: Map<number, number>;
  /** The number of instances with `isReady`. */
  readyCount: number;
  /** At the last convergence, a ready instance did not await its port; see listing.ts. */
  hasListener?: boolean;
  /** At the last convergence, an instance served despite a failed disk. */
  hasSurvivor?: boolean;
  /** See placement/moves.ts. */
  move?: Move | undefined;
  moveBackoff?: MoveBackoff | undefined;
  /** See instances/primary.ts. */
  primary?: Instance | undefined;
  lastFailure: Failure | undefined;
  /** By index; see stability.ts. */
  failureSeries: Map<number, FailureSeries>;
  history: History;
  /** It has had routes during this term or in a stored version, so an ingress may have connections to its instances. */
  wasRouted?: boolean;
  /** When a held port last kept one of its tasks off an agent (28.3). */
  portHeldAt?: number;
  /** Set if an offer of a last choice has suited its waiting instances. A host that is cut off is only for those that are missing. */
  lastChoiceFor?: "missing" | "all" | undefined;
  /** At the last convergence, these indexes kept a reachable instance because its successor is, or would be, on such a host. */
  keptReachable?: readonly number[];
  /** For a holder: the task beside which its guests could start at its last convergence. */
  sharedTaskId?: string | undefined;
  /** For a guest: its images at its last convergence, which the copy of its holder keeps. */
  guestImages?: string | undefined;
  /** The task id of the release step that waits for an offer. */
  waitingStep?: string | undefined;
  /** The access to the volumes that the waiting step was requested with, and until when it waits for a better one. */
  stepWait?: { readonly waitsUntil: number; readonly access: VolumeAccess } | undefined;
  /** When a step whose launch was dropped is launched again. */
  stepRetryAt?: number;
  /** A takeover resets it. */
  progress?: Progress | undefined;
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
  /** By run version, and then by index. */
  readonly restartsByVersion: Map<string, Map<number, number>>;
  /** The state in the last event about health. */
  health: HealthState;
  /** The newest of the instances that have ended. The others are in `pages`, oldest first. */
  readonly past: PastInstances;
  readonly pages: PastPage[];
  /** It differs from its stored record. */
  isChanged: boolean;
}

export interface Backoff {
  readonly failures: number;
  readonly until: number;
}

/** A kind, for which machine.ts or a feature has a handler, and an id. */
export type DeadlineKey = `${string}:${string}`;

const utf8 = new TextEncoder();

export class State {
  readonly settings: Settings;
  readonly features: readonly Feature[];
  readonly termStartedAt: number;
  /** Milliseconds since 1970. It does not jump within a term, but may between terms (11.3). */
  now: number;
  clockOffset: ClockOffset;
  /** New instances wait while this is set. */
  isStoreFull: boolean = false;
  /** Undefined while the framework is disconnected. */
  subscribedAt: number | undefined;
  /** Since when ingresses and agents have been able to reach this term. */
  servingSince: number | undefined;
  readonly contact: ContactClock = new ContactClock();
  readonly tracker: TaskTracker = new TaskTracker({ orphans: "report", avoidedPorts: (agentId) => this.holds.portsOn(agentId) });
  readonly deadlines = new Deadlines<DeadlineKey>();
  /** By service id; see views/health-review.ts. */
  readonly reviews = new Deadlines<string>();

  readonly services = new Map<string, Service>();
  readonly groups = new Map<string, GroupRecord>();
  /** By principal and name. */
  readonly secrets = new Map<string, Map<string, Uint8Array>>();
  /** By key. */
  readonly secretHistories = new Map<string, SecretHistory>();
  readonly tree = new IdTree();
  readonly usage = new Usage();
  readonly owners: OwnerIndex = new OwnerIndex();
  readonly servicePorts = new Counter<number>();

  readonly instances: InstanceState = new InstanceState();
  readonly orphans: OrphanState = new OrphanState();
  readonly rollouts: RolloutState = new RolloutState();
  readonly volumes: VolumeState = new VolumeState();
  readonly copies: CopyState = new CopyState();
  readonly guests: GuestState = new GuestState();
  readonly placement: PlacementState = new PlacementState();
  readonly room: RoomState = new RoomState();
  readonly roster: Roster = new Roster();
  readonly holds: HoldState = new HoldState();
  readonly #parts = new Map<object, object>();

  /** The services whose instances must be compared with their definitions. */
  readonly dirty = new Set<Service>();
  /** The time in the newest version. */
  lastVersionAt: number = 0;
  /** The latest time in a history of a secret. */
  lastSecretAt: number = 0;
  #serial: number = 0;

  writes: PipelineChange[] = [];
  calls: Call[] = [];
  events: ServicesEvent[] = [];
  abandoned: string[] = [];

  constructor(settings: Settings, features: readonly Feature[], now: number) {
    this.settings = settings;
    this.features = features;
    this.termStartedAt = now;
    this.now = now;
  }

  /** Returns a feature's part of the state, which is created at its first use. */
  of<Part extends object>(kind: new () => Part): Part {
    if (!this.#parts.has(kind)) this.#parts.set(kind, new kind());
    return this.#parts.get(kind) as Part;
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

/** The time on the term's `ContactClock`. */
export function contactTime({ contact, now }: State): number {
  return contact.read(now);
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
