/** Decides on which agents a job may run. */
import { tryingLastChoice } from "../../common/placement/last-choice.ts";
import { forTrial, type PlacementRule } from "../../common/placement/rule.ts";
import { agentRules, maintenanceRule, WORKING_RUNTIME_RULE } from "../../common/placement/rules.ts";
import type { Demand } from "../../common/waiting/demand.ts";
import { type JobSpec, roleOf } from "../jobs/job.ts";
import { hostPortsOf, resourcesOf } from "../jobs/task-info.ts";
import type { State } from "./state.ts";

export function rulesOf(state: State, spec: JobSpec, now: () => number): PlacementRule[] {
  const constraints = (spec.constraints ?? []).map(([field, operator, value]) => ({ field, operator, value }));
  return [
    ...agentRules(state, { constraints, networks: spec.container?.networkInfos }),
    maintenanceRule(now, 0, "it is in its maintenance window"),
    ...(spec.container === undefined ? [] : [WORKING_RUNTIME_RULE]),
  ];
}

/** Describes a run to a trial placement, which explains a wait. */
export function demandOf(state: State, spec: JobSpec, now: number): Demand {
  const rules = rulesOf(state, spec, () => now);
  return tryingLastChoice({ role: roleOf(spec), priority: spec.priority, scalars: resourcesOf(spec), ports: hostPortsOf(spec), ...forTrial(rules) });
}
