/** The placement rules that services and cron share. */
import { CLUSTER_NETWORK, CUT_OFF_VALUE, NO_NETWORK_ATTRIBUTE } from "../../../core/model/network/cluster-network.ts";
import { type AgentTraits, timeWindowOf } from "../../../sdk/index.ts";
import { type Constraint, type ConstraintChecker, fieldOf, isPinnedTo } from "../constraints.ts";
import { constraintRule, type Siblings } from "./constraint-rule.ts";
import type { PlacementRule } from "./rule.ts";
import { CONTAINERS_FAIL, hasFailingRuntime } from "./last-choice.ts";
import { FAILING_RUNTIME_ATTRIBUTE } from "../../../core/model/containers/runtime-failures.ts";

/** The part of a framework's state that the rules read. */
export interface PlacementContext {
  readonly constraints: ConstraintChecker;
  /** The region of the masters, from the latest `subscribed` event. */
  readonly localRegion: string | undefined;
}

interface Requirements {
  readonly constraints: readonly Constraint[];
  readonly networks?: readonly { readonly name?: string | undefined }[] | undefined;
  /** Something other than a constraint ties the task to one host. */
  readonly isPinned?: boolean | undefined;
}

/**
 * The rules that apply to every task, and need no offer. An agent is refused for the first rule that it breaks, so a framework appends
 * its own rules with the most lasting obstacle first.
 */
export function agentRules(
  context: PlacementContext,
  { constraints, networks, isPinned }: Requirements,
  siblings?: Siblings,
): PlacementRule<AgentTraits>[] {
  const rules: PlacementRule<AgentTraits>[] = [];
  if (constraints.length > 0) rules.push(constraintRule(context.constraints, constraints, siblings));
  // As in Marathon, a constraint on the region or zone allows remote regions.
  if (!constraints.some(({ field }) => field === "@region" || field === "@zone")) rules.push(localRegionRule(context));
  const isOnlyHost = (host: string): boolean => isPinned === true || constraints.some((constraint) => isPinnedTo(constraint, host));
  return rules.concat(networkRules(networks, isOnlyHost));
}

/** As in the allocator, an agent is local if it or the master has no region. */
function localRegionRule(context: PlacementContext): PlacementRule<AgentTraits> {
  return {
    obstacle(agent) {
      const region = fieldOf(agent, "@region");
      if (region === undefined || context.localRegion === undefined || region === context.localRegion) return undefined;
      return { code: "placement", subject: `it is in the remote region ${region}, which needs a constraint on @region or @zone` };
    },
    claim() {
      if (context.localRegion === undefined) return {};
      return { conditions: [[{ of: "region", equals: context.localRegion }], [{ of: "region", exists: false }]] };
    },
  };
}

/** A task starts on its only host while that is cut off, because the clients on that host reach it. For others, see last-choice.ts. */
export function networkRules(networks: Requirements["networks"], isOnlyHost?: (host: string) => boolean): PlacementRule<AgentTraits>[] {
  if (networks?.some(({ name }) => name === CLUSTER_NETWORK) !== true) return [];
  const obstacle: PlacementRule<AgentTraits>["obstacle"] = ({ attributes, hostname = "" }) => {
    const mark = attributes.find(({ name }) => name === NO_NETWORK_ATTRIBUTE);
    const isCutOff = mark?.text?.value === CUT_OFF_VALUE;
    if (mark === undefined || (isCutOff && isOnlyHost?.(hostname) === true)) return undefined;
    return { code: "placement", subject: `it ${isCutOff ? "is cut off from" : "lacks"} the cluster network; see \`mesarch network list\`` };
  };
  return [{ obstacle, claim: () => ({ conditions: [[{ attribute: NO_NETWORK_ATTRIBUTE, exists: false }]] }) }];
}

/** For a container that could run on several hosts. It only states a preference, so use it inside `withLastChoice`. */
export const WORKING_RUNTIME_RULE: PlacementRule<AgentTraits> = {
  obstacle: (agent) => (hasFailingRuntime(agent) ? { code: "placement", subject: CONTAINERS_FAIL } : undefined),
  claim: () => ({ conditions: [[{ attribute: FAILING_RUNTIME_ATTRIBUTE, exists: false }]] }),
};

/** Excludes an agent from `leadMs` before its window until the end. A window without a duration lasts until it is removed. */
export function maintenanceRule(now: () => number, leadMs: number, reason: string): PlacementRule {
  return {
    obstacle({ unavailability }) {
      if (unavailability === undefined) return undefined;
      const { start, durationMs = Infinity } = timeWindowOf(unavailability);
      const sinceStart = now() - start.getTime();
      return sinceStart >= -leadMs && sinceStart < durationMs ? { code: "maintenance", subject: reason } : undefined;
    },
    claim: () => ({ maintenanceLeadMs: leadMs }),
  };
}
