/** ACCEPT (Mesos 6): offers are used up, operations run in their order on what is left, the rest is declined. */
import { MAX_ID_BYTES, parseIssuedId } from "../../model/ids.ts";
import { sharesIdentity } from "../../model/resources/reservations.ts";
import { Resources } from "../../model/resources/resources.ts";
import { Offer_Operation_Type as OperationType, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Offer_Operation, OfferID } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Call_Accept } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { LaunchTrace } from "../step/input.ts";
import { type AcceptItem, isConversion, itemsOf, nextItems, tasksOf } from "./accept-items.ts";
import * as launch from "../tasks/launch.ts";
import * as groups from "../tasks/launch-group.ts";
import * as offers from "../offers/offers.ts";
import * as feedback from "../operations/feedback.ts";
import * as operations from "./accept-operations.ts";
import { type Subscription, type MasterState, type Offer, confirmedStream } from "../state/state.ts";
import { oncePerStep } from "../state/in-steps.ts";
import type { Tx } from "../step/tx.ts";
import * as declinedClaims from "../offers/declined-claims.ts";
import * as holds from "../offers/holds.ts";

/** The remaining items of an ACCEPT, and their offers. */
interface AcceptRest {
  readonly items: readonly AcceptItem[];
  readonly offerIds: readonly OfferID[];
  readonly refuseSeconds: number | undefined;
  /** Why the offers were not valid together, once that is known: for all items alike. */
  readonly denied?: string;
  /** An earlier step made reservations or volumes that no task has used, so the rest of the offers is returned without a filter. */
  readonly hasUnusedResults?: boolean;
}

/** What the accepted offers give, still to be used. */
interface Grant extends launch.Grant {
  readonly kind: "granted";
  /** The resources that the operations of this step have made. */
  results: Resources;
}
/** The offers are not valid (Mesos 6.3). */
interface Denial {
  readonly kind: "denied";
  /** They are from before a restore, so the registry may have lost what was done with them. */
  readonly predatesRestore: boolean;
  readonly message: string;
}

/** Whether an ACCEPT would write task rows. */
function launchesAnything(call: Call_Accept): boolean {
  return call.operations.some(({ launch: launched, launchGroup }) => (launched?.taskInfos.length ?? launchGroup?.taskGroup?.tasks.length ?? 0) > 0);
}

/** Whether an ACCEPT would write any row. */
export function writesAnything(call: Call_Accept): boolean {
  return launchesAnything(call) || call.operations.some(isConversion);
}

/** Whether it would add tasks, reservations or volumes, which a nearly full store refuses (13.3). */
export function addsAnything(call: Call_Accept): boolean {
  return launchesAnything(call) || call.operations.some(({ type }) => type === OperationType.RESERVE || type === OperationType.CREATE);
}

/** A long ACCEPT continues in later steps. If its subscription ends meanwhile, its offers end too, and `onInterrupted` is called. */
export function accept(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  { operations, offerIds, filters }: Call_Accept,
  trace: LaunchTrace,
  onInterrupted: () => void,
): void {
  const items = operations.flatMap(itemsOf);
  if (items.length === 0) noteDeclinedClaims(state, tx, subscription, offerIds);
  let rest = goOn(state, tx, subscription, { items, offerIds, refuseSeconds: filters?.refuseSeconds }, trace);
  if (rest === undefined) return;
  oncePerStep(state, tx, (next) => {
    const current = state.subscriptions.byId.get(subscription.id);
    if (current === undefined) onInterrupted();
    rest = current && goOn(state, next, current, rest!, trace);
    return rest !== undefined;
  });
}

/** An ACCEPT without operations declines its offers. They are of one agent, so at most one of them meets claims. */
function noteDeclinedClaims(state: MasterState, tx: Tx, subscription: Subscription, ids: readonly OfferID[]): void {
  const own = ids.flatMap(({ value = "" }) => (subscription.offers.has(value) ? [state.offers.get(value)!] : []));
  const claimed = own.find(({ id, agentId }) => state.claims.holds.get(agentId)?.offerId === id);
  if (claimed !== undefined) declinedClaims.add(state, tx, claimed);
}

/**
 * Handles the next items. What they leave of the offers stays an offer until the rest is handled, so that it ends like
 * any other when its agent goes away in between.
 */
function goOn(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  asked: AcceptRest,
  trace: LaunchTrace,
): AcceptRest | undefined {
  const { offerIds, refuseSeconds, denied } = asked;
  const claim: Grant | Denial =
    denied === undefined ? claimOffers(state, subscription, offerIds, tx.now) : denialOf(state, offerIds, denied);
  const next = nextItems(asked.items, claim.kind === "granted" ? state.tables.agents.get(claim.agentId)?.reservations?.resources.length : 0);
  for (const item of next) {
    if (item.error === undefined) handlerOf(item.operation)(state, tx, subscription, item, claim, trace);
    else refuseTasks(state, tx, subscription, item, claim, item.error);
  }
  const items = asked.items.slice(next.length);
  // As in Mesos, the filter does not keep a framework from the reservations and volumes that it has just made.
  const hasUnusedResults = asked.hasUnusedResults === true || (claim.kind === "granted" && !claim.results.isEmpty && sharesIdentity(claim.resources, claim.results));
  if (items.length === 0) {
    if (claim.kind === "granted" && hasUnusedResults) offers.release(state, claim, tx.now);
    else if (claim.kind === "granted") offers.giveBack(state, claim, refuseSeconds, tx.now);
    return undefined;
  }
  if (claim.kind === "denied") return { ...asked, items, denied: claim.message };
  const [first] = offerIds;
  offers.keep(state, subscription, { ...claim, id: first!.value! }, tx.now);
  return { ...asked, items, offerIds: [first!], hasUnusedResults };
}

/** Refuses the tasks of an item that is too large to be examined. */
function refuseTasks(state: MasterState, tx: Tx, subscription: Subscription, item: AcceptItem, claim: Grant | Denial, why: string): void {
  const reason = item.operation.type === OperationType.LAUNCH_GROUP ? Reason.REASON_TASK_GROUP_INVALID : Reason.REASON_TASK_INVALID;
  const offered = claim.kind === "granted" ? { value: claim.agentId } : undefined;
  for (const task of tasksOf(item)) launch.refuse(state, tx, subscription, { ...task, agentId: task.agentId ?? offered }, why, reason);
}

type Run = (state: MasterState, tx: Tx, subscription: Subscription, item: AcceptItem, claim: Grant | Denial, trace: LaunchTrace) => void;

/** An operation type without a handler does not compile. */
const handlers: { readonly [T in OperationType]: Run } = {
  [OperationType.LAUNCH]: runTask,
  [OperationType.LAUNCH_GROUP]: runGroup,
  [OperationType.RESERVE]: runConversion,
  [OperationType.UNRESERVE]: runConversion,
  [OperationType.CREATE]: runConversion,
  [OperationType.DESTROY]: runConversion,
  [OperationType.GROW_VOLUME]: runConversion,
  [OperationType.SHRINK_VOLUME]: runConversion,
  [OperationType.CREATE_DISK]: dropUnsupported,
  [OperationType.DESTROY_DISK]: dropUnsupported,
  [OperationType.UNKNOWN]: dropUnsupported,
  [OperationType.UNRECOGNIZED]: dropUnsupported,
};

/** On the wire the type may be missing, or a number that this version does not know. */
function handlerOf({ type = OperationType.UNKNOWN }: Offer_Operation): Run {
  return handlers[type] ?? dropUnsupported;
}

function runTask(state: MasterState, tx: Tx, subscription: Subscription, item: AcceptItem, claim: Grant | Denial, trace: LaunchTrace): void {
  // `itemsOf` gives every item of a LAUNCH its task.
  const task = item.task!;
  if (item.operation.id?.value !== undefined) launch.refuse(state, tx, subscription, task, "An operation id on LAUNCH is not allowed");
  else if (claim.kind === "denied") launch.launchWithoutOffer(state, tx, subscription, task, claim.message);
  else launch.launch(state, tx, subscription, task, claim, trace);
}

function runGroup(state: MasterState, tx: Tx, subscription: Subscription, item: AcceptItem, claim: Grant | Denial, trace: LaunchTrace): void {
  const asked = item.operation.launchGroup;
  if (asked === undefined) return;
  if (claim.kind === "granted") return groups.launchGroup(state, tx, subscription, asked, claim, trace);
  for (const task of asked.taskGroup?.tasks ?? []) launch.launchWithoutOffer(state, tx, subscription, { ...task, executor: asked.executor }, claim.message);
}

function runConversion(state: MasterState, tx: Tx, subscription: Subscription, { operation }: AcceptItem, claim: Grant | Denial): void {
  if (claim.kind === "denied") return operations.answerWithoutOffers(state, tx, subscription, operation, claim);
  claim.results = claim.results.add(operations.applyToOffers(state, tx, subscription, operation, claim) ?? Resources.none);
}

function dropUnsupported(_state: MasterState, tx: Tx, subscription: Subscription, item: AcceptItem, claim: Grant | Denial): void {
  const message = claim.kind === "denied" ? claim.message : "'type': the operation is not supported by this version";
  feedback.reject(tx, subscription, item.operation.id?.value, message);
}

/** Takes the offers out of the books; if they are not valid together, all of them end without a filter (10.2). */
function claimOffers(state: MasterState, subscription: Subscription, ids: readonly OfferID[], now: number): Grant | Denial {
  subscription.answers.isUnresponsive = false;
  const taken = new Map<string, Offer>();
  let message = ids.length === 0 ? "No offers specified" : undefined;
  for (const { value: id = "" } of ids) {
    const offer = subscription.offers.has(id) ? state.offers.get(id) : undefined;
    if (taken.has(id)) message ??= `Offer ${id} is listed twice`;
    else if (offer === undefined) message ??= `Offer ${id.slice(0, MAX_ID_BYTES)} is no longer valid`;
    else taken.set(id, offer);
  }
  const [first] = taken.values();
  for (const { agentId, role } of taken.values()) {
    if (agentId !== first!.agentId) message ??= "Offers are of different agents";
    if (role !== first!.role) message ??= "Offers are of different roles";
  }
  if (first !== undefined && confirmedStream(state, first.agentId) === undefined) message ??= "The agent is disconnected";
  for (const id of taken.keys()) offers.take(state, id);
  for (const offer of taken.values()) holds.offerAnswered(state, offer, now);
  if (message !== undefined || first === undefined) {
    for (const offer of taken.values()) offers.release(state, offer, now);
    return denialOf(state, ids, message ?? "No offers specified");
  }
  const resources = Resources.sum([...taken.values()].map((offer) => offer.resources));
  return { kind: "granted", frameworkId: subscription.frameworkId, agentId: first.agentId, role: first.role, resources, results: Resources.none };
}

function denialOf({ epoch }: MasterState, [first]: readonly OfferID[], message: string): Denial {
  const generation = parseIssuedId(first?.value ?? "")?.epoch.generation ?? epoch.generation;
  return { kind: "denied", message, predatesRestore: generation < epoch.generation };
}
