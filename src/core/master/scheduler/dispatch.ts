/** Every scheduler call but SUBSCRIBE: who may make it, in the order Mesos checks, and who handles it (Mesos 4 and 5). */
import { type Call, Call_Type as CallType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import * as accept from "./accept.ts";
import { concernsAwaited } from "../tasks/unheard-after-restore.ts";
import { afterwards } from "../state/in-steps.ts";
import type { Continuation, Input, LaunchTrace } from "../step/input.ts";
import * as inverseOffers from "../maintenance/inverse-offers.ts";
import * as kill from "../tasks/kill.ts";
import * as lifetime from "../frameworks/lifetime.ts";
import * as messages from "../executors/messages.ts";
import * as offers from "../offers/offers.ts";
import * as operations from "../operations/feedback.ts";
import * as reconcile from "../tasks/reconcile.ts";
import { reconcileOperations } from "./reconcile-operations.ts";
import * as roles from "../frameworks/suppression.ts";
import type { Answer } from "../step/output.ts";
import type { Subscription, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { updateFramework } from "../frameworks/update.ts";
import * as updates from "../tasks/updates.ts";
import { asFramework, denial } from "../../authorization/policy.ts";
import { PARTLY_APPLIED } from "../../model/sdk-http.ts";
import { callError } from "../../validation/call.ts";
import { offeredRolesDenial } from "../frameworks/permitted-roles.ts";
import { replaceClaims } from "../claims/request.ts";

const ACCEPTED: Answer = { code: 202, message: "" };
const TORN_DOWN: Answer = { code: 202, message: "" };
const ENDED_MIDWAY: Answer = {
  code: PARTLY_APPLIED,
  message: "The subscription ended during this call; a part of the call was done. Subscribe again, and repeat it",
};

type CallInput = Extract<Input, { kind: "call" }>;

/** Handles a call and answers it; the answer waits until all the call wrote is durable. */
export function call(state: MasterState, tx: Tx, input: CallInput): void {
  const answer = answerTo(state, tx, input);
  const reply = (last: Tx): void => last.send({ kind: "reply", token: input.token, ...answer });
  if (answer !== TORN_DOWN) return afterwards(state, tx, reply);
  // All that follows rests on the one row that is written by now (4.1).
  reply(tx);
  // Last, since over gRPC the answer takes the same stream.
  tx.send({ kind: "closeScheduler", subscription: input.subscription });
}

/** Identifies an ACCEPT in its later steps. Returns undefined for any other input. */
export function acceptOf(input: Input): Continuation["accept"] {
  if (input.kind !== "call" || input.call.type !== CallType.ACCEPT) return undefined;
  return { subscription: input.subscription, traceparent: input.traceparent };
}

function traceOf({ traceparent, callSpan, traceBaggage }: CallInput): LaunchTrace {
  return { traceparent, call: callSpan, ...(traceBaggage && { traceBaggage }) };
}

function answerTo(state: MasterState, tx: Tx, input: CallInput): Answer {
  const { call: asked } = input;
  const malformed = callError(asked, input.caller.principal);
  if (malformed !== undefined) return { code: 400, message: malformed };
  if (state.stalled) return { code: 503, message: "etcd does not answer the leader at the moment; try again" };
  const caller = callerOf(state, input);
  if ("code" in caller) return caller;
  if (state.readOnly !== "" && writes(asked)) return { code: 503, message: state.readOnly };
  if (state.nearlyFull !== "" && asked.accept !== undefined && accept.addsAnything(asked.accept)) {
    return { code: 503, message: state.nearlyFull };
  }
  if (concernsAwaited(state, tx.now, caller, asked)) {
    return { code: 503, message: "The registry was restored from a backup, and an agent that this may concern has not reconnected yet; try again" };
  }
  lifetime.writeMeanwhile(state, tx, caller.frameworkId);
  return handle(state, tx, input, caller) ?? ACCEPTED;
}

/** Mesos 4.5: known, of this principal, subscribed, on this stream. */
function callerOf(state: MasterState, { call: asked, caller, subscription: named }: CallInput): Subscription | Answer {
  const { principal } = caller;
  const frameworkId = asked.frameworkId?.value ?? "";
  const record = state.tables.frameworks.get(frameworkId);
  if (record === undefined || record.standing?.$case === "removedAt") {
    return { code: 400, message: "Framework cannot be found" };
  }
  if (principal !== "" && principal !== record.principal) {
    const message = `Authenticated principal '${principal}' does not match the framework's principal`;
    return { code: 400, message };
  }
  const denied = denial(state.policy, caller, "useTasks", { owner: record.principal });
  if (denied !== undefined) return { code: 403, message: denied };
  const subscription = state.subscriptions.byFramework.get(frameworkId);
  if (subscription === undefined) return { code: 403, message: "Framework is not subscribed" };
  if (named === "") return { code: 400, message: "The call does not name its stream, as 'Mesos-Stream-Id' does over HTTP" };
  if (subscription.id !== named) return { code: 400, message: "The stream of this call is not the framework's current one" };
  return calledBy(state, subscription, caller);
}

/** Over HTTP a call may come with other credentials than the SUBSCRIBE did. It is judged by its own (1.7). */
function calledBy({ tables }: MasterState, subscription: Subscription, caller: CallInput["caller"]): Subscription {
  return { ...subscription, caller: asFramework(caller, tables.frameworks.get(subscription.frameworkId)!.principal) };
}

/** Whether a call cannot do its work without a write (3.5). */
function writes(asked: Call): boolean {
  switch (asked.type) {
    case CallType.ACCEPT:
      return accept.writesAnything(asked.accept!);
    case CallType.KILL:
    case CallType.SHUTDOWN:
    case CallType.TEARDOWN:
    case CallType.UPDATE_FRAMEWORK:
    case CallType.REVIVE:
    case CallType.ACCEPT_INVERSE_OFFERS:
    case CallType.DECLINE_INVERSE_OFFERS:
    case CallType.SUPPRESS:
      return true;
    default:
      return false;
  }
}

function handle(state: MasterState, tx: Tx, input: CallInput, subscription: Subscription): Answer | undefined {
  const { call: asked } = input;
  switch (asked.type) {
    case CallType.SUBSCRIBE:
      return { code: 400, message: "SUBSCRIBE opens a stream of its own" };
    case CallType.TEARDOWN:
      lifetime.remove(state, tx, subscription.frameworkId);
      return TORN_DOWN;
    case CallType.ACCEPT: {
      const denied = offeredRolesDenial(state, subscription, asked.accept!);
      if (denied !== undefined) return { code: 403, message: `Not authorized: ${denied}` };
      // The later steps of a long ACCEPT find the caller here.
      state.subscriptions.put(subscription);
      // It is sent after the last step, and may change until then.
      const answer = { ...ACCEPTED };
      accept.accept(state, tx, subscription, asked.accept!, traceOf(input), () => Object.assign(answer, ENDED_MIDWAY));
      return answer;
    }
    case CallType.DECLINE: {
      const { offerIds, filters } = asked.decline!;
      offers.decline(state, tx, subscription, offerIds, filters?.refuseSeconds);
      return undefined;
    }
    case CallType.REVIVE:
      roles.revive(state, tx, subscription, asked.revive?.roles ?? []);
      inverseOffers.clearFilters(state, tx, subscription.frameworkId);
      return undefined;
    case CallType.SUPPRESS:
      roles.suppress(state, tx, subscription, asked.suppress?.roles ?? []);
      return undefined;
    case CallType.KILL:
      return kill.killCall(state, tx, subscription, asked.kill!, input.traceparent);
    case CallType.SHUTDOWN:
      kill.shutdownCall(state, tx, subscription, asked.shutdown!, input.traceparent);
      return undefined;
    case CallType.ACKNOWLEDGE: {
      const { agentId, taskId, uuid } = asked.acknowledge!;
      updates.acknowledge(state, tx, {
        frameworkId: subscription.frameworkId,
        agentId: agentId?.value ?? "",
        taskId: taskId?.value ?? "",
        uuid: uuid!,
      });
      return undefined;
    }
    case CallType.RECONCILE:
      reconcile.reconcile(state, tx, subscription, asked.reconcile!);
      return undefined;
    case CallType.ACKNOWLEDGE_OPERATION_STATUS:
      operations.acknowledge(state, tx, subscription, asked.acknowledgeOperationStatus!);
      return undefined;
    case CallType.RECONCILE_OPERATIONS:
      reconcileOperations(state, tx, subscription, asked.reconcileOperations!);
      return undefined;
    case CallType.MESSAGE:
      messages.toExecutor(state, tx, subscription, asked.message!);
      return undefined;
    case CallType.UPDATE_FRAMEWORK:
      return updateFramework(state, tx, subscription, asked.updateFramework!);
    case CallType.ACCEPT_INVERSE_OFFERS:
      inverseOffers.respond(state, tx, subscription, asked.acceptInverseOffers!, true);
      return undefined;
    case CallType.DECLINE_INVERSE_OFFERS:
      inverseOffers.respond(state, tx, subscription, asked.declineInverseOffers!, false);
      return undefined;
    // The requests of Mesos are only hints, and have no effect.
    case CallType.REQUEST:
      return asked.request?.claims && replaceClaims(state, tx, subscription, asked.request.claims);
    default:
      return { code: 501, message: "Received a call of an unknown type" };
  }
}
