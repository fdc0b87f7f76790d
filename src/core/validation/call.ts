/** Shape of scheduler calls: what Mesos answers with 400 before it looks at any state (Mesos 4.6). */
import { limits } from "../model/bounds/limits.ts";
import { type Call, Call_Type as CallType } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { subscribeCallError } from "./framework.ts";
import { callHasLongId, callHasLongName } from "./long-names.ts";

const UUID_BYTES = 16;

/** The part of the call that must be there; TEARDOWN, REVIVE and SUPPRESS need none. */
const REQUIRED_PART: ReadonlyMap<number, keyof Call> = new Map<number, keyof Call>([
  [CallType.SUBSCRIBE, "subscribe"],
  [CallType.ACCEPT, "accept"],
  [CallType.DECLINE, "decline"],
  [CallType.ACCEPT_INVERSE_OFFERS, "acceptInverseOffers"],
  [CallType.DECLINE_INVERSE_OFFERS, "declineInverseOffers"],
  [CallType.KILL, "kill"],
  [CallType.SHUTDOWN, "shutdown"],
  [CallType.ACKNOWLEDGE, "acknowledge"],
  [CallType.ACKNOWLEDGE_OPERATION_STATUS, "acknowledgeOperationStatus"],
  [CallType.RECONCILE, "reconcile"],
  [CallType.RECONCILE_OPERATIONS, "reconcileOperations"],
  [CallType.MESSAGE, "message"],
  [CallType.REQUEST, "request"],
  [CallType.UPDATE_FRAMEWORK, "updateFramework"],
]);

/** What a decoder leaves for any other is the same as none. */
const TYPES: ReadonlySet<number | undefined> = new Set(Object.values(CallType).filter((type) => type !== CallType.UNRECOGNIZED));

/** Why a call is malformed, if so. `principal`: who makes it; empty when nobody is asked to say. */
export function callError(call: Call, principal: string): string | undefined {
  const error = shapeError(call, principal);
  return error === undefined ? undefined : `Failed to validate scheduler::Call: ${error}`;
}

function shapeError(call: Call, principal: string): string | undefined {
  if (!TYPES.has(call.type)) return "Expecting 'type' to be present";
  const part = REQUIRED_PART.get(call.type!);
  if (part !== undefined && call[part] === undefined) {
    return `Expecting '${part.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}' to be present`;
  }
  const tooLong = lengthError(call) ?? nameLengthError(call);
  if (tooLong !== undefined) return tooLong;
  if (call.type === CallType.SUBSCRIBE) return subscribeCallError(call, principal);
  if (call.frameworkId === undefined) return "Expecting 'framework_id' to be present";
  return requiredFieldError(call);
}

/** Before anything looks at each of them (13.4). */
function lengthError(call: Call): string | undefined {
  const { accept, decline, reconcile, reconcileOperations, revive, suppress } = call;
  const lists: readonly (readonly [name: string, length: number | undefined, most: number])[] = [
    ["accept.offer_ids", accept?.offerIds.length, limits.acceptOffers],
    ["decline.offer_ids", decline?.offerIds.length, limits.callItems],
    ["accept_inverse_offers.inverse_offer_ids", call.acceptInverseOffers?.inverseOfferIds.length, limits.callItems],
    ["decline_inverse_offers.inverse_offer_ids", call.declineInverseOffers?.inverseOfferIds.length, limits.callItems],
    ["reconcile.tasks", reconcile?.tasks.length, limits.callItems],
    ["reconcile_operations.operations", reconcileOperations?.operations.length, limits.callItems],
    ["revive.roles", revive?.roles.length, limits.rolesPerFramework],
    ["suppress.roles", suppress?.roles.length, limits.rolesPerFramework],
  ];
  const long = lists.find(([, length = 0, most]) => length > most);
  return long === undefined ? undefined : `'${long[0]}' has ${long[1]} entries; at most ${long[2]} are allowed`;
}

function nameLengthError(call: Call): string | undefined {
  if (callHasLongId(call)) return `An ID is longer than ${limits.nameLength} characters`;
  return callHasLongName(call) ? `An ID, a role or a resource name is longer than ${limits.hashedLength} characters` : undefined;
}

function requiredFieldError(call: Call): string | undefined {
  const { frameworkId, kill, shutdown, acknowledge, acknowledgeOperationStatus, message, updateFramework } = call;
  if (kill !== undefined && kill.taskId === undefined) return "Expecting 'kill.task_id' to be present";
  if (shutdown !== undefined && (shutdown.executorId === undefined || shutdown.agentId === undefined)) {
    return "Expecting 'shutdown.executor_id' and 'shutdown.agent_id' to be present";
  }
  if (message !== undefined && (message.executorId === undefined || message.agentId === undefined)) {
    return "Expecting 'message.executor_id' and 'message.agent_id' to be present";
  }
  if (acknowledge !== undefined) {
    if (acknowledge.agentId === undefined || acknowledge.taskId === undefined) {
      return "Expecting 'acknowledge.agent_id' and 'acknowledge.task_id' to be present";
    }
    if (acknowledge.uuid?.length !== UUID_BYTES) return "Not a valid UUID in 'acknowledge.uuid'";
  }
  if (acknowledgeOperationStatus !== undefined) {
    if (acknowledgeOperationStatus.uuid?.length !== UUID_BYTES) {
      return "Not a valid UUID in 'acknowledge_operation_status.uuid'";
    }
    if (acknowledgeOperationStatus.agentId === undefined) {
      return "Expecting 'acknowledge_operation_status.agent_id' to be present";
    }
  }
  if (updateFramework !== undefined) {
    if (updateFramework.frameworkInfo === undefined) return "Expecting 'update_framework.framework_info' to be present";
    if (updateFramework.frameworkInfo.id?.value !== frameworkId?.value) {
      return "'update_framework.framework_info.id' differs from 'framework_id'";
    }
  }
  return undefined;
}
