/** Finds overlong ids and names in a message, before anything looks them up (13.7). */
import type { AgentMessage, HeldTask } from "../../wire/gen/mesarch/v1/agents.ts";
import type { Offer_Operation, Resource, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Call } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { limits } from "../model/bounds/limits.ts";

type Id = { readonly value?: string | undefined } | undefined;
type NamedIds = Partial<Record<"taskId" | "agentId" | "executorId" | "operationId", Id>>;

/** Replies, events and traces quote these ids. The id of a task that is launched does not count, because that task is refused by itself. */
export function callHasLongId(call: Call): boolean {
  const { frameworkId, accept, decline, reconcile, reconcileOperations } = call;
  return (
    isLongId(frameworkId) ||
    [accept, decline].some((part) => part?.offerIds.some(isLongId)) ||
    accept?.operations.some(({ id }) => isLongId(id)) === true ||
    [call.kill, call.shutdown, call.acknowledge, call.message].some(hasLongId) ||
    reconcile?.tasks.some((task) => hasLongId(task) || isLongId(task.origin?.offerId) || isLongId(task.origin?.frameworkId)) === true ||
    reconcileOperations?.operations.some(hasLongId) === true
  );
}

export function callHasLongName(call: Call): boolean {
  return (
    [call.revive, call.suppress].some((part) => part?.roles.some(isLongName)) ||
    [call.acceptInverseOffers, call.declineInverseOffers].some((part) => part?.inverseOfferIds.some(({ value }) => isLongName(value))) ||
    isLongName(call.acknowledgeOperationStatus?.operationId?.value) ||
    call.accept?.operations.some(operationHasLongName) === true
  );
}

export function agentMessageHasLongName(body: NonNullable<AgentMessage["body"]>): boolean {
  switch (body.$case) {
    case "report":
      return body.value.held.some(heldTaskHasLongName) || hasLongResource(body.value.info?.resources);
    case "heldPart":
      return body.value.held.some(heldTaskHasLongName);
    case "forgotten":
      return body.value.launchIds.some(isLongName);
    case "update":
      return isLongName(body.value.launchId);
    case "frameworkMessage":
      return isLongName(body.value.frameworkId);
    case "operationFinished":
      return isLongName(body.value.uuid);
    default:
      return false;
  }
}

function isLongName(name: string | undefined): boolean {
  return (name?.length ?? 0) > limits.hashedLength;
}

function isLongId(id: Id): boolean {
  return (id?.value?.length ?? 0) > limits.nameLength;
}

function hasLongId(part: NamedIds | undefined): boolean {
  return isLongId(part?.taskId) || isLongId(part?.agentId) || isLongId(part?.executorId) || isLongId(part?.operationId);
}

function heldTaskHasLongName({ launchId, frameworkId, taskId, runId, role, group, info }: HeldTask): boolean {
  return [launchId, frameworkId, taskId, runId, role, group?.id].some(isLongName) || taskHasLongResource(info);
}

function operationHasLongName({ launch, launchGroup, reserve, unreserve, create, destroy, growVolume, shrinkVolume }: Offer_Operation): boolean {
  const lists = [launchGroup?.executor?.resources, reserve?.source, reserve?.resources, unreserve?.resources, create?.volumes, destroy?.volumes];
  return (
    [launch?.taskInfos, launchGroup?.taskGroup?.tasks].some((tasks) => tasks?.some(taskHasLongResource)) ||
    lists.some(hasLongResource) ||
    hasLongResource([growVolume?.volume, growVolume?.addition, shrinkVolume?.volume])
  );
}

function taskHasLongResource(task: TaskInfo | undefined): boolean {
  return hasLongResource(task?.resources) || hasLongResource(task?.executor?.resources);
}

function hasLongResource(resources: readonly (Resource | undefined)[] = []): boolean {
  return resources.some((resource) => isLongName(resource?.name) || isLongName(resource?.allocationInfo?.role));
}
