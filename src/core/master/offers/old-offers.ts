/**
 * Rescinds unanswered offers while another framework waits for their resources (10.2). A framework may collect offers for as long as no
 * other wants them. `--offer-timeout` replaces this rule.
 *
 *     offered --old, and another waits--> rescinded: the holder is unresponsive --it answers any offer--> responsive
 *
 * | demand of another framework | a responsive holder keeps an offer | an unresponsive one |
 * | --------------------------- | ---------------------------------- | ------------------- |
 * | none                        | without a limit                    | without a limit     |
 * | possible                    | 90 s                               | 90 s                |
 * | repeated                    | 20 s                               | 20 s                |
 * | new                         | 20 s                               | 2 s                 |
 *
 * A hung framework has a small share, and so gets the resources again. Without the short time it would delay every launch by 20 s.
 */
import { existingValues } from "../../../util/base/existing.ts";
import type { Claimant } from "../../allocator/forecast.ts";
import { ITEMS_AT_ONCE } from "../state/in-steps.ts";
import type { MasterState, Offer } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as offers from "./offers.ts";

const POSSIBLE_DEMAND_MS = 90_000;
const PAUSE_MS = { betweenSteps: 100, betweenScans: 1_000 } as const;
/** In items of a step. Only ten agents are freed at a time, so that one waiting task does not cost a collector all its offers. */
const COST = { comparison: 2, rescind: ITEMS_AT_ONCE / 10 } as const;

/** The deadline `oldOffers`. It continues the scan of the outstanding offers. */
export function due(state: MasterState, tx: Tx): void {
  const scan = (state.oldOffers.scan ??= candidates(state, tx.now));
  for (let spent = 0; spent < ITEMS_AT_ONCE; spent += COST.comparison) {
    const { done, value } = scan.next();
    if (done === true) {
      state.oldOffers.scan = undefined;
      if (state.offers.size > 0) state.deadlines.set("oldOffers", tx.now + PAUSE_MS.betweenScans);
      return;
    }
    if (value === undefined || !isOverdue(state, tx.now, ...value)) continue;
    freeAgent(state, tx, ...value);
    spent += COST.rescind;
  }
  state.deadlines.set("oldOffers", tx.now + PAUSE_MS.betweenSteps);
}

/** Pairs each old offer with each client that wants offers, and yields undefined for other work. */
function* candidates(state: MasterState, now: number): Generator<[Offer, Claimant] | undefined, void> {
  const waiters: Claimant[] = [];
  for (const client of state.allocator.clients()) {
    if (client.wantsOffers) waiters.push(client);
    yield;
  }
  const holdsAll = ({ frameworkId }: Claimant): boolean => state.subscriptions.byFramework.get(frameworkId)?.offers.size === state.offers.size;
  if (waiters.every(holdsAll)) return;
  for (const offer of existingValues(state.offers)) {
    yield;
    const holder = state.subscriptions.byId.get(offer.subscription);
    if (holder === undefined || now < offer.madeAt + offers.answerMs(holder)) continue;
    for (const waiter of waiters) if (state.offers.get(offer.id) === offer) yield [offer, waiter];
  }
}

/** The holder's time for an answer has passed already. */
function isOverdue(state: MasterState, now: number, offer: Offer, waiter: Claimant): boolean {
  if (meetsClaim(state, offer)) return false;
  const minimumAgeMs = { none: Infinity, possible: POSSIBLE_DEMAND_MS, repeated: offers.ANSWER_MS.usual, new: 0 };
  return now >= offer.madeAt + minimumAgeMs[state.allocator.demandFor(offer, waiter)];
}

/** Rescinds the agent's offers to unresponsive frameworks together. One at a time, each might be too small for the waiting task. */
function freeAgent(state: MasterState, tx: Tx, { agentId, frameworkId, subscription }: Offer, waiter: Claimant): void {
  const answers = state.subscriptions.byId.get(subscription)?.answers;
  if (answers?.isUnresponsive === false) {
    answers.isUnresponsive = true;
    tx.send({
      kind: "offersUnanswered",
      frameworkId,
      name: state.tables.frameworks.get(frameworkId)?.info?.name?.slice(0, offers.MAX_NAME_LENGTH) ?? "",
    });
  }
  const isRescinded = (offer: Offer): boolean =>
    state.subscriptions.byId.get(offer.subscription)?.answers.isUnresponsive === true &&
    !meetsClaim(state, offer) &&
    state.allocator.demandFor(offer, waiter) !== "none";
  const onAgent = Array.from(state.offersByAgent.get(agentId)!, (id) => state.offers.get(id)!);
  for (const { id } of onAgent.filter(isRescinded)) offers.due(state, tx, id);
}

/** Such an offer has a deadline of its own (20.3). */
function meetsClaim({ claims }: MasterState, { id, agentId }: Offer): boolean {
  return claims.holds.get(agentId)?.offerId === id;
}
