/** An operation in an ACCEPT, other than a launch. A repeated ACCEPT is answered from the operation's row (15.6). */
import { sameContent } from "../../../util/base/same-content.ts";
import { type Offer_Operation, Offer_Operation_Type as OperationType, OperationState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { keepsOpenVolumes, launcherFor } from "../../authorization/delegation.ts";
import { type ActionTarget, denial } from "../../authorization/policy.ts";
import type { Caller } from "../../model/access/caller.ts";
import { isRefined, isShared } from "../../model/resources/resource-traits.ts";
import type { Resources } from "../../model/resources/resources.ts";
import { isOpen } from "../../registry/tables/operations.ts";
import type { MasterState, Subscription } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import type { Grant } from "../tasks/launch.ts";
import { foreignReservationDenial, ownedReservations, ownerAndHeirs } from "../tasks/owned-reservations.ts";
import { ownerDenial } from "../tasks/task-owners.ts";
import { commit, prepare, rescindOffersWithVolumes } from "../operations/commit.ts";
import * as feedback from "../operations/feedback.ts";
import {
  allocationRoles,
  hasSource,
  isRelease,
  type OperationRequest,
  permissionsFor,
  principalError,
  readRequest,
  reservationsMade,
  sizeError,
  storedForm,
} from "../operations/request.ts";
import { countOperation } from "../state/tallies.ts";
import type { Answer } from "../step/output.ts";

/** Applies the operation to what is left of the offers. Returns the resources that it made, or undefined if nothing was applied. */
export function applyToOffers(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  operation: Offer_Operation,
  grant: Grant,
): Resources | undefined {
  const id = operation.id?.value;
  const reject = (message: string): undefined => void rejectOperation(state, tx, subscription, operation, message);
  const known = feedback.find(state, subscription, id);
  if (known !== undefined && isOpen(known)) {
    if (known.agentId !== grant.agentId || !isRepetition(known.info, operation)) return reject(`'id': operation '${id}' exists with other content`);
    return void feedback.sendStatus(state, tx, subscription, known);
  }
  const request = readRequest(state.tables, grant.agentId, operation);
  if (!request.ok) return reject(request.error);
  const { principal } = subscription.caller;
  const mayOmitPrincipal = keepsOpenVolumes(state.policy, principal);
  const error = frameworkError(subscription, operation, request.value, grant.role) ?? principalError(request.value, principal, mayOmitPrincipal);
  if (error !== undefined) return reject(error);
  const denied = operationDenial(state, subscription, request.value);
  if (denied !== undefined) {
    audit(tx, subscription, request.value, { code: 403, message: denied });
    return reject(`Not authorized: ${denied}`);
  }
  const { conversion } = request.value;
  const rest = grant.resources.apply(conversion);
  if (!rest.ok) return reject(`The operation does not fit the offers: ${rest.error}`);
  const prepared = prepare(state, tx, request.value, { frameworkId: grant.frameworkId, principal }, grant.role);
  if (!prepared.ok) return reject(prepared.error);
  rescindOffersWithVolumes(state, tx, request.value);
  commit(state, tx, prepared.value);
  audit(tx, subscription, request.value, { code: 202, message: "" });
  state.allocator.applyToOffer(grant.frameworkId, grant.role, grant.agentId, conversion);
  grant.resources = rest.value;
  return conversion.converted;
}

/** The offers are not valid, as in a repeated ACCEPT. An operation without a row was never applied, unless a restore lost the row. */
export function answerWithoutOffers(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  operation: Offer_Operation,
  offers: { readonly message: string; readonly predatesRestore: boolean },
): void {
  const { id: operationId } = operation;
  const known = feedback.find(state, subscription, operationId?.value);
  if (known !== undefined && isRepetition(known.info, operation)) return feedback.sendStatus(state, tx, subscription, known);
  if (operationId === undefined || known !== undefined || !offers.predatesRestore) {
    return rejectOperation(state, tx, subscription, operation, `Operation attempted with invalid offers: ${offers.message}`);
  }
  const message = "The offers are from before the registry was restored, and no agent has reported the operation: see the next offer of its agent";
  feedback.send(tx, subscription, { operationId, state: OperationState.OPERATION_UNKNOWN, message, convertedResources: [] });
}

/** An operation on the reservation of an owner needs the permissions of both the framework and that owner (6.11). */
function operationDenial(state: MasterState, { caller, frameworkId }: Subscription, request: OperationRequest): string | undefined {
  const { policy, tables } = state;
  const permissions = permissionsFor(request);
  const firstDenial = (by: Caller, target: ActionTarget): string | undefined =>
    permissions.map(([action, about]) => denial(policy, by, action, { ...about, ...target })).find((each) => each !== undefined);
  const { principal } = tables.frameworks.get(frameworkId)!;
  const resources = request.conversion.consumed.toMesos().concat(request.conversion.converted.toMesos());
  const denied = firstDenial(caller, {}) ?? foreignReservationDenial(tables, frameworkId, resources, principal);
  // The resources of an owner that has lost its rights must still be released.
  if (denied !== undefined || isRelease(request.info)) return denied;
  for (const owner of new Set(ownedReservations(resources).map((each) => each.owner))) {
    if (owner === principal) continue;
    const denials = ownerAndHeirs(tables, owner).map((each) =>
      ownerDenial(state, caller, each, (rights) => firstDenial(launcherFor(rights, "").caller, { owner: each })),
    );
    if (!denials.includes(undefined)) return denials.at(-1);
  }
  return undefined;
}

function audit(tx: Tx, { id, frameworkId }: Subscription, { agentId, info, conversion }: OperationRequest, answer: Answer): void {
  const what = Object.entries(OperationType).find(([, type]) => type === info.type)![0];
  const on = { frameworkId, agentId, operationId: info.id?.value, from: conversion.consumed.toString(), to: conversion.converted.toString() };
  tx.send({ kind: "operationAudit", subscription: id, what, on, ...answer });
}

function rejectOperation(state: MasterState, tx: Tx, subscription: Subscription, { type, id }: Offer_Operation, message: string): void {
  countOperation(state.tallies, type, OperationState.OPERATION_ERROR);
  feedback.reject(tx, subscription, id?.value, message);
}

function isRepetition(known: Offer_Operation | undefined, operation: Offer_Operation): boolean {
  return sizeError(operation) === undefined && sameContent(known, storedForm(operation));
}

function frameworkError({ capabilities }: Subscription, operation: Offer_Operation, request: OperationRequest, role: string): string | undefined {
  if (hasSource(request.info)) return "'reserve.source' may be set only by operators";
  const otherAllocation = [...allocationRoles(operation)].find((each) => each !== role);
  if (otherAllocation !== undefined) return `'allocation_info.role' must be the role of the offers, '${role}'`;
  const otherRole = reservationsMade(request).find((reservation) => reservation.role !== role);
  if (otherRole !== undefined) return `'reserve.resources': an offer for role '${role}' cannot be reserved for role '${otherRole.role}'`;
  const made = request.conversion.converted.entries;
  if (operation.type === OperationType.RESERVE && made.some(isRefined) && !capabilities.has("RESERVATION_REFINEMENT")) {
    return "'reserve.resources': a refined reservation needs the capability RESERVATION_REFINEMENT";
  }
  const lacksSharing = made.some(isShared) && !capabilities.has("SHARED_RESOURCES");
  return lacksSharing ? "'create.volumes': a shared volume needs the capability SHARED_RESOURCES" : undefined;
}
