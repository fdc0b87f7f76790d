/**
 * Finds overlong ids and names in a message, before anything looks them up (13.7). V8 hashes a string of more than 16,383 characters
 * by its length alone, so looking up many of them takes quadratic time. Replies, events and traces also quote them.
 */
import type { AgentMessage, HeldTask } from "../../wire/gen/mesarch/v1/agents.ts";
import type { Offer_Operation, Resource, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Call } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { limits } from "../model/bounds/limits.ts";

type Id = { readonly value?: string | undefined } | undefined;
type NamedIds = Partial<Record<"taskId" | "agentId" | "executorId" | "operationId", Id>>;

/** The id of a task that is launched does not count, because that task is refused by itself. */
export function callHasLongId(call: Call): boolean {
  const { frameworkId, accept, decline, acceptInverseOffers, declineInverseOffers, reconcile, reconcileOperations } = call;
  return (
    isLongId(frameworkId) ||
    [accept, decline].some((part) => part?.offerIds.some(isLongId)) ||
    [acceptInverseOffers, declineInverseOffers].some((part) => part?.inverseOfferIds.some(isLongId)) ||
    accept?.operations.some(({ id }) => isLongId(id)) === true ||
    [call.kill, call.shutdown, call.acknowledge, call.acknowledgeOperationStatus, call.message].some(hasLongId) ||
    reconcile?.tasks.some((task) => hasLongId(task) || isLongId(task.origin?.offerId) || isLongId(task.origin?.frameworkId)) === true ||
    reconcileOperations?.operations.some(hasLongId) === true
  );
}

export function callHasLongRoleOrResource({ revive, suppress, accept }: Call): boolean {
  return [revive, suppress].some((part) => part?.roles.some(isLongName)) || accept?.operations.some(operationHasLongName) === true;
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
  return (name?.length ?? 0) > limits.nameLength;
}

function isLongId(id: Id): boolean {
  return isLongName(id?.value);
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
