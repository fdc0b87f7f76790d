/** Decides whether a task without a row and without a history entry was never launched, or may have been forgotten (10.10). */
import { compareEpochs } from "../../../util/base/epoch.ts";
import type { Call_Reconcile_Origin as Origin } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { clockOfOffer, parseIssuedId } from "../../model/ids.ts";
import { historyId } from "../../registry/state-rows.ts";
import { rescind } from "../offers/offers.ts";
import type { MasterState, Subscription } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** An ACCEPT that is still on its way then has a dead offer, and so has the rest of one that takes several steps. */
export function cancelLaunch(state: MasterState, tx: Tx, subscription: Subscription, origin: Origin): void {
  const offerId = origin.offerId?.value ?? "";
  if (subscription.offers.has(offerId)) rescind(state, tx, offerId);
}

/** Whether the registry still has every task that was launched on this offer. */
export function remembersLaunches(state: MasterState, frameworkId: string, agentId: string, origin: Origin): boolean {
  const offer = parseIssuedId(origin.offerId?.value ?? "");
  if (offer?.kind !== "offer" || origin.frameworkId?.value !== frameworkId) return false;
  if (offer.epoch.generation !== state.epoch.generation) return false;
  if (compareEpochs(offer.epoch, state.epoch) > 0) return false;
  // While the tasks of a returning agent are adopted, one can be missing from both tables. The agent is registered after that.
  if (state.tables.agents.get(agentId)?.standing?.$case !== "in") return false;
  return isHistoryCompleteSince(state, frameworkId, clockOfOffer(offer));
}

/**
 * The ring overwrites its oldest entry first, and the cluster clock never goes back from one entry to the next. With entries from
 * the seconds 40, 52 and 60, every overwritten task had ended by second 40. So the history is complete since 41, but not since 40.
 */
function isHistoryCompleteSince({ tables, settings }: MasterState, frameworkId: string, clock: number): boolean {
  const { nextHistory } = tables.frameworkIndex(frameworkId);
  if (nextHistory === 0) return true;
  const size = settings.historyPerFramework;
  const oldest = tables.history.get(historyId(frameworkId, nextHistory < size ? 0 : nextHistory % size));
  return oldest !== undefined && (oldest.number === 0 || oldest.at < clock);
}
