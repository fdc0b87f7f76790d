/** Decides on which agents a job may run. */
import { type Offer, type Placement, timeWindowOf } from "../../../sdk/index.ts";
import { networkRefusal } from "../../common/cluster-network.ts";
import { describeConstraint } from "../../common/constraints.ts";
import { regionRefusal } from "../../common/regions.ts";
import type { JobSpec } from "../jobs/job.ts";
import type { State } from "./state.ts";

export function placementOf(state: State, { constraints: given = [], container }: JobSpec): Placement {
  const constraints = given.map(([field, operator, value]) => ({ field, operator, value }));
  return (offer, _planned, spend) => {
    if (isInMaintenance(offer, state.now.wall)) return "it is in its maintenance window";
    const violated = state.constraints.violated(constraints, offer, spend);
    if (violated !== undefined) return `it does not meet the constraint ${describeConstraint(violated)}`;
    return regionRefusal(offer, state.localRegion, constraints) ?? networkRefusal(offer, container?.networkInfos) ?? true;
  };
}

/** A window without a duration lasts until it is removed from the schedule. */
function isInMaintenance({ unavailability }: Offer, now: number): boolean {
  if (unavailability === undefined) return false;
  const { start, durationMs = Infinity } = timeWindowOf(unavailability);
  return start.getTime() <= now && now < start.getTime() + durationMs;
}
