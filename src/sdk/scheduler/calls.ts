/** Scheduler calls as messages. Ids are plain strings here. */
import { Call_Type, type Call, type Call_Subscribe } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { numberOf, objectOf } from "../arguments.ts";
import { duration } from "../tasks/tasks.ts";
import { Offer_Operation_Type, type Filters, type Offer_Operation, type Offer_Operation_LaunchGroup, type OperationStatus, type TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

export interface FilterOptions {
  /** Seconds during which the resources left over are not offered again. Default 5; masters of mesarch use at least 1. */
  readonly refuseSeconds?: number | undefined;
}

/** A call, what it is called in messages, and whether it may be sent twice. */
export interface SchedulerCall {
  readonly kind: keyof typeof Call_Type;
  readonly body: Omit<Call, "type" | "frameworkId">;
  readonly repeatable: boolean;
  /**
   * Its effect is the same before and after other calls, so it never waits for them. Default: false, but for a kill of a
   * task whose launch is not under way.
   */
  readonly independent?: true;
}

const ids = (values: readonly string[]): { value: string }[] => values.map((value) => ({ value }));

function filters(options: FilterOptions): Filters | undefined {
  return objectOf("options", options).refuseSeconds === undefined ? undefined : { refuseSeconds: options.refuseSeconds };
}

/** What a framework says of itself, the same in both calls. */
type Presence = NonNullable<Call["updateFramework"]>;

export function subscribeCall(presence: Presence, watchHosts: boolean = false, watchAgents: boolean = false, userChoice?: Call_Subscribe["userChoice"]): SchedulerCall {
  const subscribe = { ...presence, ...(userChoice !== undefined && { userChoice }), ...(watchHosts && { watchHosts }), ...(watchAgents && { watchAgents }) };
  return { kind: "SUBSCRIBE", body: { subscribe }, repeatable: true };
}

export function updateFrameworkCall(updateFramework: Presence): SchedulerCall {
  return { kind: "UPDATE_FRAMEWORK", body: { updateFramework }, repeatable: true };
}

/** A LAUNCH of these tasks. */
export function launchOperation(tasks: readonly TaskInfo[]): Offer_Operation {
  return { type: Offer_Operation_Type.LAUNCH, launch: { taskInfos: [...tasks] } };
}

export function launchGroupOperation(launchGroup: Offer_Operation_LaunchGroup): Offer_Operation {
  return { type: Offer_Operation_Type.LAUNCH_GROUP, launchGroup };
}

// A repeated ACCEPT is harmless (10.3): a task or an operation that it already started answers with its state.
export function acceptCall(
  offerIds: readonly string[],
  operations: readonly Offer_Operation[],
  options: FilterOptions,
): SchedulerCall {
  const accept = { offerIds: ids(offerIds), operations: [...operations], filters: filters(options) };
  return { kind: "ACCEPT", body: { accept }, repeatable: true };
}

export function declineCall(offerIds: readonly string[], options: FilterOptions): SchedulerCall {
  return { kind: "DECLINE", body: { decline: { offerIds: ids(offerIds), filters: filters(options) } }, repeatable: true };
}

export function inverseOffersCall(accepts: boolean, offerIds: readonly string[], options: FilterOptions): SchedulerCall {
  const response = { inverseOfferIds: ids(offerIds), filters: filters(options) };
  return accepts
    ? { kind: "ACCEPT_INVERSE_OFFERS", body: { acceptInverseOffers: response }, repeatable: true }
    : { kind: "DECLINE_INVERSE_OFFERS", body: { declineInverseOffers: response }, repeatable: true };
}

export function killCall(taskId: string, agentId: string | undefined, graceMs: number | undefined): SchedulerCall {
  const kill = {
    taskId: { value: taskId },
    agentId: agentId === undefined ? undefined : { value: agentId },
    killPolicy: graceMs === undefined ? undefined : { gracePeriod: duration(numberOf("graceMs", graceMs)) },
  };
  return { kind: "KILL", body: { kill }, repeatable: true };
}

export function acknowledgeCall(agentId: string, taskId: string, uuid: Uint8Array): SchedulerCall {
  const acknowledge = { agentId: { value: agentId }, taskId: { value: taskId }, uuid };
  return { kind: "ACKNOWLEDGE", body: { acknowledge }, repeatable: true, independent: true };
}

/** The first offer of the ACCEPT that launched a task, and the framework that received the offer. */
export interface LaunchOrigin {
  readonly offerId: string;
  readonly frameworkId: string;
}

/** `agentId` narrows the question to one agent. */
export interface TaskReference {
  readonly taskId: string;
  readonly agentId?: string | undefined;
  /** With `agentId`, asks whether the launch arrived, and cancels it if it did not. The answer has `arrival`. */
  readonly origin?: LaunchOrigin | undefined;
}

/** Programs pass their own records of tasks, in which `origin` can mean something else. */
export function isLaunchOrigin(value: Partial<LaunchOrigin> | undefined): value is LaunchOrigin {
  return typeof value?.offerId === "string" && typeof value.frameworkId === "string";
}

export function reconcileCall(tasks: readonly TaskReference[]): SchedulerCall {
  const list = tasks.map(({ taskId, agentId, origin }) => ({
    taskId: { value: taskId },
    agentId: agentId === undefined ? undefined : { value: agentId },
    ...(isLaunchOrigin(origin) && { origin: { offerId: { value: origin.offerId }, frameworkId: { value: origin.frameworkId } } }),
  }));
  return { kind: "RECONCILE", body: { reconcile: { tasks: list } }, repeatable: true };
}

export function acknowledgeOperationCall({ agentId, resourceProviderId, operationId, uuid }: OperationStatus): SchedulerCall {
  const acknowledgeOperationStatus = { agentId, resourceProviderId, operationId, uuid: uuid?.value };
  return { kind: "ACKNOWLEDGE_OPERATION_STATUS", body: { acknowledgeOperationStatus }, repeatable: true, independent: true };
}

export interface OperationReference {
  readonly operationId: string;
  /** Lets the master tell an unknown operation from one on an agent that is unreachable or gone. */
  readonly agentId?: string | undefined;
}

export function reconcileOperationsCall(references: readonly OperationReference[]): SchedulerCall {
  const operations = references.map(({ operationId, agentId }) => ({
    operationId: { value: operationId },
    agentId: agentId === undefined ? undefined : { value: agentId },
  }));
  return { kind: "RECONCILE_OPERATIONS", body: { reconcileOperations: { operations } }, repeatable: true };
}

export function reviveCall(roles: readonly string[]): SchedulerCall {
  return { kind: "REVIVE", body: { revive: { roles: [...roles] } }, repeatable: true };
}

export function suppressCall(roles: readonly string[]): SchedulerCall {
  return { kind: "SUPPRESS", body: { suppress: { roles: [...roles] } }, repeatable: true };
}

export function shutdownCall(agentId: string, executorId: string): SchedulerCall {
  const shutdown = { agentId: { value: agentId }, executorId: { value: executorId } };
  return { kind: "SHUTDOWN", body: { shutdown }, repeatable: true };
}

export function messageCall(agentId: string, executorId: string, data: Uint8Array): SchedulerCall {
  const message = { agentId: { value: agentId }, executorId: { value: executorId }, data };
  return { kind: "MESSAGE", body: { message }, repeatable: false, independent: true };
}

export function teardownCall(): SchedulerCall {
  return { kind: "TEARDOWN", body: {}, repeatable: true };
}

/** Carries the notice of a close. It has no effect on a master that does not know the notice. */
export function emptyRequestCall(): SchedulerCall {
  return { kind: "REQUEST", body: { request: { requests: [] } }, repeatable: true };
}
