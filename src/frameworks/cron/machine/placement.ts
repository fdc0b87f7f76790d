/** Decides on which agents a job may run. */
import { type Offer, type Placement, type TaskClaim, timeWindowOf } from "../../../sdk/index.ts";
import { networkRefusal } from "../../common/cluster-network.ts";
import { type Constraint, describeConstraint } from "../../common/constraints.ts";
import { regionRefusal } from "../../common/regions.ts";
import { constraintObstacle, type Demand } from "../../common/waiting/demand.ts";
import { type JobSpec, roleOf } from "../jobs/job.ts";
import { hostPortsOf, resourcesOf } from "../jobs/task-info.ts";
import type { State } from "./state.ts";
import { claimTerms, fitsInClaim } from "../../common/claim-terms.ts";

export function placementOf(state: State, spec: JobSpec): Placement {
  const constraints = constraintsOf(spec);
  return (offer, _planned, spend) => {
    if (isInMaintenance(offer, state.now.wall)) return "it is in its maintenance window";
    const violated = state.constraints.violated(constraints, offer, spend);
    if (violated !== undefined) return `it does not meet the constraint ${describeConstraint(violated)}`;
    return locationRefusal(state, spec, constraints, offer) ?? true;
  };
}

/** The same rules for a trial placement, which explains a wait. */
export function demandOf(state: State, spec: JobSpec, now: number): Demand {
  const constraints = constraintsOf(spec);
  const rules: Demand["rules"] = (offer) => {
    const violated = state.constraints.violated(constraints, offer, () => {});
    if (violated !== undefined) return constraintObstacle(violated, offer);
    if (isInMaintenance(offer, now)) return { code: "maintenance" };
    const refusal = locationRefusal(state, spec, constraints, offer);
    return refusal === undefined ? undefined : { code: "placement", subject: refusal };
  };
  return {
    role: roleOf(spec),
    priority: spec.priority,
    makesClaim: fitsInClaim(constraints),
    scalars: resourcesOf(spec),
    ports: hostPortsOf(spec),
    rules,
  };
}

/** The same rules as a claim. */
export function claimOf({ localRegion }: State, spec: JobSpec, principal: string): TaskClaim | undefined {
  return claimTerms({ principal, constraints: constraintsOf(spec), localRegion, networks: spec.container?.networkInfos, maintenanceLeadMs: 0 });
}

function constraintsOf({ constraints = [] }: JobSpec): Constraint[] {
  return constraints.map(([field, operator, value]) => ({ field, operator, value }));
}

function locationRefusal(state: State, { container }: JobSpec, constraints: readonly Constraint[], offer: Offer): string | undefined {
  return regionRefusal(offer, state.localRegion, constraints) ?? networkRefusal(offer, container?.networkInfos);
}

/** A window without a duration lasts until it is removed from the schedule. */
function isInMaintenance({ unavailability }: Offer, now: number): boolean {
  if (unavailability === undefined) return false;
  const { start, durationMs = Infinity } = timeWindowOf(unavailability);
  return start.getTime() <= now && now < start.getTime() + durationMs;
}
