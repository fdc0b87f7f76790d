/** Frameworks and their subscriptions: who is subscribed, who was lost, and what each of them is told. */
import { Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import * as allocation from "../offers/allocation.ts";
import { addAgentWatcher } from "../outbound/agent-events.ts";
import { say } from "../outbound/to-framework.ts";
import { capabilitiesOf } from "../../model/framework-info.ts";
import * as lifetime from "./lifetime.ts";
import { afterwards, inSteps } from "../state/in-steps.ts";
import type { Input, SubscriptionId } from "../step/input.ts";
import * as mesosEvents from "../outbound/mesos-events.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import * as feedback from "../operations/feedback.ts";
import * as reconcile from "../tasks/reconcile.ts";
import * as setBack from "../state/set-back.ts";
import { masterInfoForSchedulers } from "../../model/older-clients.ts";
import { type Subscription, type MasterState, leaderInfo } from "../state/state.ts";
import { type Admission, admit } from "./admission.ts";
import { asFramework } from "../../authorization/policy.ts";
import type { Tx } from "../step/tx.ts";
import * as updateResends from "../tasks/update-resends.ts";
import { reviewAffected } from "../state/review-queue.ts";
import { addWatcher } from "../hosts/watchers.ts";

/** A framework that cannot be taken now is not heard again before this. */
const RETRY_MS = 1_000;

/** SUBSCRIBE (10.1). The newer subscription of a framework ends the older one. */
export function subscribe(state: MasterState, tx: Tx, input: Extract<Input, { kind: "subscribe" }>): void {
  const id = input.subscription;
  if (state.subscriptions.byId.has(id)) return;
  const given = input.call.frameworkId?.value ?? "";
  if (setBack.isShown(state, tx, input.told, () => `framework ${given} was told of`)) return;
  const admission = admit(state, tx, input);
  if (admission.kind === "refused") {
    endWithError(tx, id, admission.message);
    return;
  }
  if (admission.kind === "unavailable") return retryLater(state, tx, id);
  establish(state, tx, input, admission);
}

/** The subscription needs a write that is not possible now (3.5, 13.14). Its stream ends after a pause, and the client tries again. */
export function retryLater(state: MasterState, tx: Tx, id: SubscriptionId): void {
  state.deadlines.set(`newcomer/${id}`, tx.now + RETRY_MS);
}

/** Makes an admitted SUBSCRIBE the subscription of its framework. */
export function establish(
  state: MasterState,
  tx: Tx,
  { subscription: id, caller, call }: Extract<Input, { kind: "subscribe" }>,
  admission: Extract<Admission, { kind: "admitted" }>,
): void {
  const { frameworkId, record, constraints } = admission;
  const old = state.subscriptions.byFramework.get(frameworkId);
  if (old !== undefined) {
    disconnect(state, tx, old);
    endWithError(tx, old.id, "Framework failed over");
  }
  const known = state.tables.frameworks.get(frameworkId);
  const isNews = record !== known;
  // What it says of itself holds at once; a full store takes it later (3.5).
  state.subscriptions.forgetWrite(frameworkId);
  if (isNews && state.readOnly === "") tx.put({ table: "frameworks", id: frameworkId, record });
  else if (isNews) state.subscriptions.deferWrite(frameworkId, record);
  state.deadlines.clear(`framework/${frameworkId}`);
  const capabilities = capabilitiesOf(record.info);
  const subscription: Subscription = {
    id,
    frameworkId,
    caller: asFramework(caller, record.principal),
    capabilities,
    constraints,
    offers: new Set(),
    answers: { isUnresponsive: false },
    since: tx.now,
  };
  state.subscriptions.put(subscription);
  lifetime.back(state, frameworkId);
  const { user } = record.info!;
  const reportsUser = call.subscribe?.userChoice !== undefined && user !== call.subscribe.frameworkInfo?.user;
  say(tx, id, {
    type: EventType.SUBSCRIBED,
    subscribed: {
      frameworkId: { value: frameworkId },
      heartbeatIntervalSeconds: state.settings.schedulerHeartbeatMs / 1000,
      masterInfo: masterInfoForSchedulers(leaderInfo(state)),
      ...(reportsUser && { user }),
    },
  });
  say(tx, id, { type: EventType.HEARTBEAT });
  state.deadlines.setEarlier("heartbeat", tx.now + state.settings.schedulerHeartbeatMs);
  reconcile.tellStandings(state, tx, subscription);
  if (call.subscribe?.watchHosts === true) afterwards(state, tx, (last) => addWatcher(state, id, last.now));
  if (call.subscribe?.watchAgents === true) afterwards(state, tx, (last) => addAgentWatcher(state, id, last.now));
  updateResends.resendFor(state, tx, frameworkId);
  // A new subscription has received no inverse offers yet.
  reviewAffected(state, tx, state.tables.frameworkIndex(frameworkId).agents.keys());
  feedback.subscribed(state, tx, frameworkId);
  allocation.frameworkHere(state, subscription, record, tx.now);
  notices.framework(state, tx, frameworkId);
  if (known !== undefined) mesosEvents.frameworkUpdated(state, tx, frameworkId);
}

/** Deadline `newcomer/<subscription id>`: it may try again. */
export function retryDue(_state: MasterState, tx: Tx, subscription: string): void {
  tx.send({ kind: "closeScheduler", subscription });
}

/** A subscription ended (10.5). Ends of those that were replaced mean nothing any more. */
export function streamClosed(state: MasterState, tx: Tx, input: Extract<Input, { kind: "schedulerClosed" }>): void {
  const subscription = state.subscriptions.byId.get(input.subscription);
  if (subscription === undefined) return;
  lifetime.writeMeanwhile(state, tx, subscription.frameworkId);
  disconnect(state, tx, subscription);
  const ours = isClosedByMaster(state, tx, input);
  if (input.explicit === true && !ours) lifetime.closedExplicitly(state, tx, subscription.frameworkId);
  else lifetime.lost(state, tx, subscription.frameworkId, ours);
  notices.framework(state, tx, subscription.frameworkId);
}

/** Whether the master ended the stream, or may have made its client give up on it. */
export function isClosedByMaster(state: MasterState, tx: Tx, input: Extract<Input, { kind: "schedulerClosed" }>): boolean {
  return input.ours || state.stalled || state.listening.wokeLately(tx.now);
}

/** The deadline `heartbeat`: one for all streams, so at most an interval passes between two on any of them. */
export function heartbeat(state: MasterState, tx: Tx): void {
  if (state.subscriptions.byFramework.size === 0) return;
  state.deadlines.set("heartbeat", tx.now + state.settings.schedulerHeartbeatMs);
  if (state.stalled) return;
  inSteps(state, tx, [...state.subscriptions.byFramework.values()], (next, { id }) => say(next, id, { type: EventType.HEARTBEAT }));
}

/** Forgets a subscription; its offers and refusals go without a word. */
function disconnect(state: MasterState, tx: Tx, subscription: Subscription): void {
  offers.dropAll(state, tx, subscription);
  allocation.frameworkAway(state, subscription.frameworkId, tx.now);
  state.subscriptions.remove(subscription);
}

export function endWithError(tx: Tx, subscription: SubscriptionId, message: string): void {
  say(tx, subscription, { type: EventType.ERROR, error: { message } });
  tx.send({ kind: "closeScheduler", subscription });
}
