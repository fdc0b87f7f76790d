/** Finds the changes of leader during a round. */
import type { UnplannedFailover } from "../../core/model/drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";
import type { LeadershipDetails } from "../../wire/gen/mesarch/v1/operator.ts";

export const MAX_LEADERSHIPS = 100;

/** Returns the oldest first. */
export async function leadershipsAfter(operator: OperatorClient, epoch: Epoch, signal: AbortSignal): Promise<LeadershipDetails[]> {
  const history = await operator.leaderHistory({ limit: MAX_LEADERSHIPS, signal });
  return history.filter((leadership) => isAfter(leadership, epoch)).reverse();
}

/** A fault explains one failover: the one that followed the leadership `endedEpoch`. */
export function unplannedFailovers(leaderships: readonly LeadershipDetails[], endedEpoch: Epoch | undefined): UnplannedFailover[] {
  const planned = endedEpoch && leaderships.find((leadership) => isAfter(leadership, endedEpoch));
  return leaderships.filter((each) => each !== planned).map(({ previousMaster, master, cause }) => ({ from: previousMaster, to: master, cause }));
}

function isAfter(leadership: LeadershipDetails, epoch: Epoch): boolean {
  return compareEpochs(leadership.epoch ?? NO_EPOCH, epoch) > 0;
}
