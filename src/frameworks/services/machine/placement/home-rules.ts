/** The placement rules for the tasks of a service that writes to host paths; see rules/homes.ts. */
import { isHostField } from "../../../common/constraints.ts";
import type { PlacementRule } from "../../../common/placement/rule.ts";
import type { App } from "../../definitions/app.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import { isHomeInUse } from "../instances/home-records.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { HomeRecord } from "../records.ts";
import type { HomeLack } from "../tasks/full-homes.ts";
import { homeOf, needsSoleUse } from "../rules/homes.ts";
import type { Service, State } from "../state.ts";

const IN_USE = "an earlier instance may still be using its host paths there";
const OF_SIBLING = "another instance of the service has its host paths there";

/** GROUP_BY depends on the order of the launches, so it does not apply to an instance that returns to its home. */
export function withoutGrouping(app: App): App {
  return { ...app, constraints: app.constraints.filter(({ operator }) => operator !== "GROUP_BY") };
}

/** The rollout does not know of orphans, nor of instances that were given up with their host. */
export function soleUseRule(state: State, instance: Instance, home: HomeRecord): PlacementRule<unknown> {
  const isInUse = (): boolean => needsSoleUse(instance.service) && (isHomeInUse(state, home) || state.now < (instance.homeWait?.notBefore ?? 0));
  return { obstacle: () => (isInUse() ? { code: "placement", subject: IN_USE } : undefined), claim: () => (isInUse() ? undefined : {}) };
}

/** With a limit for each host, an instance without a home would otherwise displace one that is about to return to its own. */
export function siblingHomeRules(service: Service, app: App): PlacementRule[] {
  const limiting = app.constraints.filter(({ field, operator }) => isHostField(field) && (operator === "UNIQUE" || operator === "MAX_PER"));
  if (limiting.length === 0 || hostPathsOf(app).mounted.length === 0) return [];
  const limit = Math.min(...limiting.map(({ value = "1" }) => Number(value)));
  const obstacle: PlacementRule["obstacle"] = ({ agentId }) => {
    const here = service.record.indexes.filter((index) => service.homes.get(index)?.agentId === agentId?.value && homeOf(service, index, app));
    return here.length >= limit ? { code: "placement", subject: OF_SIBLING } : undefined;
  };
  return [{ obstacle, claim: () => ({}) }];
}

/** `findHome` is called for each offer, because the home can be lost or released while the task waits. */
export function homeFirstRule(findHome: () => HomeRecord | undefined, lack: HomeLack): PlacementRule {
  return {
    obstacle(offer) {
      const home = findHome();
      if (home === undefined || home.agentId === offer.agentId?.value || lack.isOverdue(home)) return undefined;
      return { code: "placement", subject: `its host paths are on ${home.host}` };
    },
    claim() {
      const home = findHome();
      return home === undefined || lack.isOverdue(home) ? {} : { conditions: [[{ of: "hostname", equals: home.host }]] };
    },
  };
}
