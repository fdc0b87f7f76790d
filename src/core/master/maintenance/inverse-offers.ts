/** Sends and rescinds inverse offers, and stores the frameworks' responses (17.3). */
import type { DrainRecord } from "../../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Filters, OfferID, Unavailability } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { offerId } from "../../model/ids.ts";
import { maintenanceLimits } from "../../model/machines.ts";
import { frameworksOn, movesTasks, responsesOf, sameUnavailability, unavailabilityOf } from "../../registry/agent-maintenance.ts";
import { drainInEffect } from "../../registry/held-maintenance.ts";
import { agentUrl } from "../../views/mesos/offer.ts";
import { say } from "../outbound/to-framework.ts";
import { inSteps } from "../state/in-steps.ts";
import type { SentInverseOffer } from "../state/inverse-offers.ts";
import { type MasterState, type Subscription, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { requestReview, reviewAt } from "../state/review-queue.ts";

/** The default of `Filters.refuse_seconds`, and its bounds. Without a minimum, a filter of 0 would cause a busy loop. */
const REFUSE_SECONDS = { default: 5, min: 1, max: 365 * 24 * 3_600 };
/** The cost of storing one response, in items of a step's budget. */
const RESPONSE_COST = 10;

/** Returns the frameworks that have or need an inverse offer for the agent. */
export function frameworksToUpdate(state: MasterState, agentId: string): Set<string> {
  const ids = frameworksOn(state.tables, agentId);
  for (const { frameworkId } of state.inverseOffers.onAgent(agentId)) ids.add(frameworkId);
  return ids;
}

/** Brings one framework's inverse offer for the agent up to date. `usesAgent`: the framework runs something there. */
export function update(state: MasterState, tx: Tx, agentId: string, frameworkId: string, usesAgent: boolean): void {
  const agent = state.tables.agents.get(agentId);
  const subscription = state.subscriptions.byFramework.get(frameworkId);
  const unavailability = usesAgent && agent?.standing?.$case === "in" ? unavailabilityOf(state.tables, agent) : undefined;
  const previous = state.inverseOffers.byAgent(frameworkId, agentId);
  if (previous !== undefined) {
    const applies =
      previous.subscription === subscription?.id &&
      sameUnavailability(previous.message.unavailability, unavailability) &&
      previous.message.drainMode === drainMode(state, agent, frameworkId) &&
      previous.safeDrainStartedMs === safeDrainStartedMs(agent);
    if (applies && tx.now < previous.repeatAt) return reviewAt(state, agentId, previous.repeatAt);
    withdraw(state, tx, previous);
  }
  if (subscription !== undefined && unavailability !== undefined) send(state, tx, subscription, agentId, agent!, unavailability);
}

/** Handles ACCEPT_INVERSE_OFFERS and DECLINE_INVERSE_OFFERS. As in Mesos, ids that are not outstanding are ignored. */
export function respond(
  state: MasterState,
  tx: Tx,
  { frameworkId }: Subscription,
  { inverseOfferIds, filters }: { readonly inverseOfferIds: readonly OfferID[]; readonly filters?: Filters | undefined },
  accepted: boolean,
): void {
  const requested = filters?.refuseSeconds ?? NaN;
  const seconds = requested >= 0 ? Math.min(Math.max(requested, REFUSE_SECONDS.min), REFUSE_SECONDS.max) : REFUSE_SECONDS.default;
  const handle = (next: Tx, { value: id = "" }: OfferID): void => {
    const offer = state.inverseOffers.byId(frameworkId, id);
    if (offer?.isOutstanding !== true) return;
    const repeatAt = next.now + 1000 * seconds;
    state.inverseOffers.put({ ...offer, isOutstanding: false, repeatAt });
    reviewAt(state, offer.agentId, repeatAt);
    storeResponse(state, next, offer, accepted);
  };
  inSteps(state, tx, inverseOfferIds, handle, RESPONSE_COST);
}

/** REVIVE also ends the framework's filters of inverse offers. */
export function clearFilters(state: MasterState, tx: Tx, frameworkId: string): void {
  inSteps(state, tx, [...state.inverseOffers.ofFramework(frameworkId)], (next, { agentId }) => {
    if (state.inverseOffers.byAgent(frameworkId, agentId)?.isOutstanding !== false) return;
    state.inverseOffers.remove(frameworkId, agentId);
    requestReview(state, agentId, next.now);
  });
}

function send(state: MasterState, tx: Tx, subscription: Subscription, agentId: string, agent: AgentRecord, unavailability: Unavailability): void {
  const { frameworkId } = subscription;
  const id = offerId({ epoch: state.epoch, nonce: state.idNonce }, state.counters.offer++);
  // An empty list of resources asks for all of them.
  const message = {
    id: { value: id },
    url: agentUrl(agent),
    frameworkId: { value: frameworkId },
    agentId: { value: agentId },
    unavailability,
    resources: [],
    drainMode: drainMode(state, agent, frameworkId),
  };
  const repeatAt = tx.now + (state.settings.offerTimeoutMs || Infinity);
  state.inverseOffers.put({
    id,
    frameworkId,
    agentId,
    subscription: subscription.id,
    message,
    isOutstanding: true,
    repeatAt,
    safeDrainStartedMs: safeDrainStartedMs(agent),
  });
  reviewAt(state, agentId, repeatAt);
  say(tx, subscription.id, { type: EventType.INVERSE_OFFERS, inverseOffers: { inverseOffers: [message] } });
}

/** Other frameworks get only the fields of Mesos, because some JSON parsers reject unknown ones. */
function drainMode({ tables }: MasterState, agent: AgentRecord | undefined, frameworkId: string): string | undefined {
  const drain = agent && drainInEffect(tables, agent);
  if (drain === undefined || !movesTasks(tables, frameworkId)) return undefined;
  const { safe } = drain;
  if (safe === undefined) return "deadline";
  return safe.stopImmovable ? "safe_stop_immovable" : "safe";
}

function safeDrainStartedMs(agent: AgentRecord | undefined): number | undefined {
  return agent?.drain?.safe && agent.drain.startedMs;
}

function withdraw(state: MasterState, tx: Tx, { id, frameworkId, agentId, subscription, isOutstanding }: SentInverseOffer): void {
  state.inverseOffers.remove(frameworkId, agentId);
  if (!isOutstanding || !state.subscriptions.byId.has(subscription)) return;
  say(tx, subscription, { type: EventType.RESCIND_INVERSE_OFFER, rescindInverseOffer: { inverseOfferId: { value: id } } });
}

/** Writes only a response that differs from the framework's last one. */
function storeResponse(state: MasterState, tx: Tx, { frameworkId, agentId, message }: SentInverseOffer, accepted: boolean): void {
  const { tables } = state;
  const agent = tables.agents.get(agentId);
  if (agent === undefined || !sameUnavailability(message.unavailability, unavailabilityOf(tables, agent))) return;
  const before = responsesOf(tables, agent);
  const drain = withResponse(agent.drain, frameworkId, accepted);
  if (drain === agent.drain && before.some((response) => response.frameworkId === frameworkId && response.accepted === accepted)) return;
  const others = before.filter((response) => response.frameworkId !== frameworkId);
  const responses = [...others, { frameworkId, accepted, atMs: Math.floor(wallClock(state, tx.now)) }].slice(-maintenanceLimits.responsesPerAgent);
  tx.put({ table: "agents", id: agentId, record: { ...agent, drain, inverseOfferResponses: { unavailability: message.unavailability, responses } } });
}

/** A safe drain has its own list of who declined, because a change of the schedule discards the agent's responses. */
function withResponse(drain: DrainRecord | undefined, frameworkId: string, accepted: boolean): DrainRecord | undefined {
  if (drain?.safe === undefined) return drain;
  const before = drain.safe.declinedBy;
  const after = accepted ? before.filter((id) => id !== frameworkId) : [...new Set([...before, frameworkId])];
  if (after.length === before.length || after.length > maintenanceLimits.responsesPerAgent) return drain;
  return { ...drain, safe: { ...drain.safe, declinedBy: after } };
}
