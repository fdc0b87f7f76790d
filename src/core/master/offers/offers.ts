/** Outstanding offers: in this leader's memory only (10.2), each an amount the allocator has set aside. */
import { existingKeys, existingValues } from "../../../util/base/existing.ts";
import { mayHoldAddresses } from "../../model/network/address-holds.ts";
import { limits } from "../../model/bounds/limits.ts";
import { offerId } from "../../model/ids.ts";
import { intersection } from "../../model/resources/fits.ts";
import { Resources } from "../../model/resources/resources.ts";
import { topLevelOf } from "../../model/offers/roles.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Offer as OfferMessage, OfferID } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { resourcesOf } from "../../registry/tables/tasks.ts";
import type { Allocation } from "../../allocator/settings.ts";
import { offerMessage } from "../../views/mesos/offer.ts";
import { request } from "./allocation-request.ts";
import { inSteps } from "../state/in-steps.ts";
import { type Subscription, type MasterState, type Offer, clusterClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as declinedClaims from "./declined-claims.ts";
import * as holds from "./holds.ts";

/**
 * Shortest time, seconds, before a framework is offered again what it just gave back. Mesos' refusals last at least an
 * allocation interval, too; without that, declining without a filter would be an endless quick exchange.
 */
const LEAST_REFUSAL = 1;

/** The usual time is below the 30 s that the move or recovery of a volume waits for an offer. */
export const ANSWER_MS = { usual: 20_000, unresponsive: 2_000 } as const;

/** The length to which the name of an offer's holder is cut in explanations and in the log. */
export const MAX_NAME_LENGTH = 128;

/** A framework that had as many offers as it may have gets more once this many of them are gone. */
const ROOM_FOR_OFFERS = 100;

/** Offers in one event; a framework may want to see many at once. */
const OFFERS_AT_ONCE = 1_000;
/** Bytes of one event, well below `limits.messageBytes`: one that is above would end the stream, and the next one, too. */
const EVENT_BYTES = 4 * 1024 * 1024;

/** What ending an offer costs, in items of a step. */
const OFFER_COST = 4;

/** The offers of an OFFERS event to come. */
interface Batch {
  readonly messages: OfferMessage[];
  bytes: number;
}

/** Turns allocations into offers: OFFERS events for each framework, as few as bounded ones can be. */
export function make(state: MasterState, tx: Tx, allocations: readonly Allocation[]): void {
  const batches = new Map<Subscription, Batch>();
  for (const { frameworkId, role, agentId, resources, meetsHold } of allocations) {
    const subscription = state.subscriptions.byFramework.get(frameworkId);
    const agent = state.tables.agents.get(agentId);
    if (subscription === undefined || agent === undefined || subscription.offers.size >= limits.offersPerFramework) {
      // Others may have it, and this framework once it has fewer.
      state.allocator.sate(frameworkId, true);
      release(state, { frameworkId, role, agentId, resources }, tx.now);
      holds.apply(state, agentId);
      continue;
    }
    const id = offerId({ epoch: state.epoch, nonce: state.idNonce }, state.counters.offer++, clusterClock(state, tx.now));
    const offer = keep(state, subscription, { id, frameworkId, agentId, role, resources }, tx.now);
    const bytes = bytesOf(tx, offer, agent);
    let batch = batches.get(subscription);
    if (batch !== undefined && (batch.messages.length === OFFERS_AT_ONCE || batch.bytes + bytes > EVENT_BYTES)) {
      sayOffers(tx, subscription, batch);
      batch = undefined;
    }
    if (batch === undefined) batches.set(subscription, (batch = { messages: [], bytes: 0 }));
    const message = toldTo(state, subscription, withoutHeldPorts(state, offer));
    batch.messages.push(meetsHold ? { ...message, claims: { ids: holds.offered(state, offer, tx.now) } } : message);
    batch.bytes += bytes;
  }
  for (const [subscription, batch] of batches) sayOffers(tx, subscription, batch);
}

function sayOffers(tx: Tx, { id }: Subscription, { messages }: Batch): void {
  tx.send({ kind: "event", subscription: id, event: { type: EventType.OFFERS, offers: { offers: messages } } });
}

/** An offer ended without an answer for this long: the deadline `offer/<id>`. Others come first then, as after a refusal. */
export function due(state: MasterState, tx: Tx, id: string): void {
  rescind(state, tx, id, LEAST_REFUSAL);
}

/** Takes an offer out of the books without returning its resources; undefined when it is not outstanding. */
export function take(state: MasterState, id: string): Offer | undefined {
  const offer = state.offers.get(id);
  if (offer === undefined) return undefined;
  state.offers.delete(id);
  const subscription = state.subscriptions.byId.get(offer.subscription);
  subscription?.offers.delete(id);
  if (subscription?.offers.size === limits.offersPerFramework - ROOM_FOR_OFFERS) state.allocator.sate(offer.frameworkId, false);
  const onAgent = state.offersByAgent.get(offer.agentId);
  onAgent?.delete(id);
  if (onAgent?.size === 0) state.offersByAgent.delete(offer.agentId);
  state.deadlines.clear(`offer/${id}`);
  return offer;
}

/** Withdraws an offer and tells its framework. `refuseSeconds`: as if it had declined it so. */
export function rescind(state: MasterState, tx: Tx, id: string, refuseSeconds = 0): void {
  const offer = discard(state, id, tx.now, refuseSeconds);
  const subscription = offer === undefined ? undefined : state.subscriptions.byId.get(offer.subscription);
  if (subscription === undefined) return;
  const event = { type: EventType.RESCIND, rescind: { offerId: { value: id } } };
  tx.send({ kind: "event", subscription: subscription.id, event });
}

/** Withdraws what was offered of an agent that is away, went inactive or changed. */
export function rescindAgent(state: MasterState, tx: Tx, agentId: string): void {
  for (const id of [...(state.offersByAgent.get(agentId) ?? [])]) rescind(state, tx, id);
}

/** Withdraws a framework's offers in roles it left. */
export function rescindRoles(state: MasterState, tx: Tx, subscription: Subscription, roles: readonly string[]): void {
  const kept = new Set(roles);
  inSteps(state, tx, [...subscription.offers], (next, id) => {
    const offer = state.offers.get(id);
    if (offer !== undefined && !kept.has(offer.role)) rescind(state, next, id);
  }, OFFER_COST);
}

/** Withdraws what was offered in roles of the top level and all below them. */
export function rescindBelow(state: MasterState, tx: Tx, tops: ReadonlySet<string>): void {
  inSteps(state, tx, existingValues(state.offers), (next, { id, role }) => {
    if (tops.has(topLevelOf(role))) rescind(state, next, id);
  }, OFFER_COST);
}

/** Rescinds offers, oldest first, until no limit is exceeded by an offer and the guarantees have their headroom (16.5). */
export function rescindAboveQuota(state: MasterState, tx: Tx): void {
  inSteps(state, tx, existingKeys(state.offers), (next, id) => {
    const offer = state.offers.get(id);
    if (offer !== undefined && state.allocator.exceedsQuota(offer.role, offer.resources)) rescind(state, next, id);
  }, OFFER_COST);
}

/** Withdraws everything: what the offers rested on was undone (3.5). */
export function rescindAll(state: MasterState, tx: Tx): void {
  inSteps(state, tx, existingKeys(state.offers), (next, id) => rescind(state, next, id), OFFER_COST);
}

/** Drops a framework's offers without a word: its stream is gone (Mesos 6.5). */
export function dropAll(state: MasterState, tx: Tx, subscription: Subscription): void {
  inSteps(state, tx, [...subscription.offers], (next, id) => void discard(state, id, next.now), OFFER_COST);
}

/** DECLINE: offers of others or already gone are ignored. */
export function decline(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  ids: readonly OfferID[],
  refuseSeconds: number | undefined,
): void {
  subscription.answers.isUnresponsive = false;
  inSteps(state, tx, ids, (next, { value: id = "" }) => {
    const offer = subscription.offers.has(id) ? take(state, id) : undefined;
    if (offer === undefined) return;
    declinedClaims.add(state, next, offer);
    holds.offerAnswered(state, offer, next.now);
    giveBack(state, offer, refuseSeconds, next.now);
  }, OFFER_COST);
}

/** Returns what a framework did not want of an offer. `refuseSeconds` as in Filters. */
export function giveBack(
  state: MasterState,
  offer: Pick<Offer, "frameworkId" | "role" | "agentId" | "resources">,
  refuseSeconds: number | undefined,
  now: number,
): void {
  const seconds = refuseSeconds !== undefined && refuseSeconds >= 0 ? Math.max(refuseSeconds, LEAST_REFUSAL) : undefined;
  state.allocator.returnOffer(offer.frameworkId, offer.role, offer.agentId, offer.resources, seconds, now);
  request(state, now);
}

/** Returns an offer that was taken out of the books, without a filter unless one is named. */
export function release(state: MasterState, offer: Allocation, now: number, refuseSeconds = 0): void {
  state.allocator.returnOffer(offer.frameworkId, offer.role, offer.agentId, offer.resources, refuseSeconds, now);
  request(state, now);
}

function discard(state: MasterState, id: string, now: number, refuseSeconds = 0): Offer | undefined {
  const offer = take(state, id);
  if (offer === undefined) return undefined;
  release(state, offer, now, refuseSeconds);
  holds.offerWithdrawn(state, offer);
  return offer;
}

/** Enters an amount that the allocator has set aside into the books, as an offer. */
export function keep(state: MasterState, subscription: Subscription, amount: Allocation & Pick<Offer, "id">, now: number): Offer {
  const offer: Offer = { ...amount, subscription: subscription.id, madeAt: now };
  state.offers.set(offer.id, offer);
  subscription.offers.add(offer.id);
  const onAgent = state.offersByAgent.get(offer.agentId);
  if (onAgent === undefined) state.offersByAgent.set(offer.agentId, new Set([offer.id]));
  else onAgent.add(offer.id);
  if (state.settings.offerTimeoutMs > 0) state.deadlines.set(`offer/${offer.id}`, now + state.settings.offerTimeoutMs);
  else state.deadlines.setEarlier("oldOffers", now + answerMs(subscription));
  return offer;
}

/** The time for an answer while another framework waits; see old-offers.ts. */
export function answerMs({ answers }: Subscription): number {
  return answers.isUnresponsive ? ANSWER_MS.unresponsive : ANSWER_MS.usual;
}

/** At least what an offer's message takes: what the agent told of itself, and for each resource the roles again. */
function bytesOf(tx: Tx, { agentId, role, resources }: Offer, agent: AgentRecord): number {
  const own = 1_024 + resources.entries.length * (64 + 3 * role.length);
  return tx.sizeOf({ table: "agents", id: agentId, record: agent }) + own;
}

/** The agent would drop a launch on the port of another framework's ended instance, so the message omits it (28.3). */
function withoutHeldPorts({ tables }: MasterState, offer: Offer): Offer {
  let { resources } = offer;
  for (const launchId of tables.agentIndex(offer.agentId).endedInstances) {
    const row = tables.tasks.get(launchId)!;
    if (row.settled || row.frameworkId === offer.frameworkId || !mayHoldAddresses(tables.frameworks.get(row.frameworkId)?.info)) continue;
    const ports = Resources.of(resourcesOf(row).entries.filter(({ name }) => name === "ports"));
    resources = resources.subtract(intersection(resources, ports))!;
  }
  return resources === offer.resources ? offer : { ...offer, resources };
}

/** The offer as its framework understands it (Mesos 6.1; without MULTI_ROLE there is no allocation_info). */
function toldTo({ tables, hosts }: MasterState, { capabilities }: Subscription, offer: Offer): OfferMessage {
  return offerMessage(tables, hosts, offer, {
    allocationRole: capabilities.has("MULTI_ROLE") ? offer.role : undefined,
    reservations: capabilities.has("RESERVATION_REFINEMENT") ? "refined" : "role",
  });
}
