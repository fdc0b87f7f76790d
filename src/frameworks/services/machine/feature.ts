/**
 * The calls that the core makes into its features, each of which implements only those that it needs. They run within a step of the machine,
 * in the order of assembly/features.ts, and do no I/O. A feature keeps its state in `state.of(ItsClass)`.
 */
import type { SchedulerEvent, TaskChange } from "../../../sdk/index.ts";
import type { Steps } from "../../common/steps.ts";
import type { Route } from "../definitions/routes.ts";
import type { ChangeOptions, Notice, ServiceView, Waiting } from "../views.ts";
import type { Edit, Proposed } from "./changes/proposal.ts";
import type { Hold } from "./instances/hold-state.ts";
import type { Instance } from "./instances/instance-state.ts";
import type { Orphan } from "./instances/orphan-state.ts";
import type { DeploymentPart } from "./records.ts";
import type { Service, State } from "./state.ts";

export type Feature = Partial<StepHooks & ChangeHooks & ServiceHooks & TrafficHooks & ViewHooks>;

/** Returns the principal that owns the record, or undefined if the record belongs to nothing and is to be deleted. */
export type Loader = (state: State, value: Uint8Array, key: string) => string | undefined;

interface StepHooks {
  /** By the prefix of the records' keys. They run after those of the core. */
  readonly loaders: Readonly<Record<string, Loader>>;
  /** By the part of a deadline's key before its colon. */
  readonly deadlines: Readonly<Record<string, (state: State, id: string) => void>>;
  finishLoading(state: State): void;
  /** Sees each event of the masters before the core's task tracker does. */
  handle(state: State, event: SchedulerEvent): void;
  /** Returns true for a task of the feature's own, which the core then ignores. */
  taskChanged(state: State, change: TaskChange): boolean;
  /** Runs after the other writes of a step. Returns when the machine must run again. */
  finishStep(state: State): number | undefined;
}

export interface Admission {
  readonly options: ChangeOptions;
  readonly ownerOf: (serviceId: string) => string;
  /** Features append their warnings for the user. */
  readonly warnings: string[];
}

export interface SecretChange {
  readonly principal: string;
  readonly name: string;
  /** Undefined for a removal. */
  readonly value: Uint8Array | undefined;
  readonly allowsBareCertificate?: boolean | undefined;
}

export interface ChangeOrigin {
  readonly deploymentId: string;
  readonly rollbackTo?: string | undefined;
  readonly author?: string | undefined;
  readonly request: ChangeOptions["trace"];
}

interface ChangeHooks {
  /** Adjusts the edits of a command, or throws to refuse it. It changes no state. */
  admit(state: State, edits: readonly Edit[], admission: Admission): Steps<readonly Edit[]>;
  /** Throws to refuse a change that the caller may make. It changes no state. */
  check(change: Proposed): void;
  /** Runs before the service is stored with these further indexes. A new service has no version yet. */
  addIndexes(state: State, service: Service, change: Proposed, added: readonly number[], options: ChangeOptions): void;
  /** Returns fields to store with the deployment. The service's record is still the old one. */
  deploymentFields(state: State, service: Service, change: Proposed, by: ChangeOrigin): Partial<DeploymentPart>;
  /** Throws to refuse the change, and changes no state. Its result is called when the state has the new value, and before that is stored. */
  prepareSecret(state: State, change: SecretChange): () => void;
  secretChanged(state: State, key: string): void;
  /** Throws to refuse that these services get the owner `to`. It changes no state. */
  checkTransfer(state: State, services: ReadonlySet<Service>, to: string): void;
  /** The service's record has its new owner. `serviceChanged` follows. */
  transferred(state: State, service: Service, from: string): void;
  /** The routes of all services on this host name, for the checks of deploy tokens. */
  routesOn(state: State, host: string): readonly { readonly serviceId: string; readonly route: Route }[];
}

interface ServiceHooks {
  /** It has no version yet. */
  serviceAdded(state: State, service: Service): void;
  /** Its current version has been loaded or changed, or its removal has begun. */
  serviceChanged(state: State, service: Service): void;
  /** Runs at each convergence, once the states of its instances are known. */
  review(state: State, service: Service): void;
  /** Whether the volumes of an index are waiting for data. No instance starts there, and the rollout has no deadline. */
  awaitsData(state: State, service: Service, index: number): boolean;
  /** Runs in place of `review` during its removal. */
  serviceRemoving(state: State, service: Service): void;
  serviceDeleted(state: State, service: Service): void;
  /** The owner of a group around it, or the owners of its orphans, may have changed. Here and below, the service need not exist. */
  ownersChanged(state: State, serviceId: string): void;
  instancesChanged(state: State, serviceId: string): void;
  /** The instances that get its traffic, or their addresses, have changed. */
  backendsChanged(state: State, serviceId: string): void;
}

/** For features that give out tables with the addresses of instances. Those who follow a table may be late. */
interface TrafficHooks {
  /** Whether an earlier term's table may have the instance, even if this term has never listed it. */
  mayBeInEarlierTable(state: State, instance: Instance): boolean;
  /** Whether a table may lead to the instance although it was never ready. */
  mayBeBackend(state: State, instance: Instance): boolean;
  /** The task has left the tables. Its kill waits while the result returns true, for at most `drainMs`. */
  beginDrain(state: State, task: { readonly taskId: string; readonly serviceId: string }): () => boolean;
  /** The task has ended. Its ports and addresses are held while the result returns true. */
  beginHold(state: State, hold: Hold): () => boolean;
  /** Records which orphans still have traffic. Returns whether a report is missing, so that none may be stopped yet. */
  reviewOrphans(state: State, orphans: readonly Orphan[]): boolean;
  restoreAccepted(state: State, lineage: string): void;
}

interface ViewHooks {
  /** The feature's fields in the view of a service. */
  view(state: State, service: Service): Partial<ServiceView>;
  notices(state: State, service: Service): readonly Notice[];
  waits(state: State, service: Service): readonly Waiting[];
  /** Whether the feature has just added the instances that the service lacks, which is then not degraded. */
  isGrowing(state: State, service: Service): boolean;
  /** For metrics. */
  counts(state: State): readonly (readonly [kind: string, state: string, count: number])[];
}

/** Call it when the service's listed instances or their addresses have changed. */
export function backendsChanged(state: State, serviceId: string): void {
  instancesChanged(state, serviceId);
  for (const feature of state.features) feature.backendsChanged?.(state, serviceId);
}

export function instancesChanged(state: State, serviceId: string): void {
  for (const feature of state.features) feature.instancesChanged?.(state, serviceId);
}

export function awaitsData(state: State, service: Service, index: number): boolean {
  return state.features.some((feature) => feature.awaitsData?.(state, service, index));
}

export function isRestoring(state: State, service: Service): boolean {
  return service.record.indexes.some((index) => awaitsData(state, service, index));
}
