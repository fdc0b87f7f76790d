/** The constraints of a definition as a placement rule. */
import type { AgentCondition, AgentTraits } from "../../../sdk/index.ts";
import { asScalar, type Constraint, type ConstraintChecker, isHostField, isSatisfied, type ValueCounts } from "../constraints.ts";
import { constraintObstacle } from "../waiting/demand.ts";
import type { PlacementRule } from "./rule.ts";

/** The other instances of a task's service. These are functions, because a rule outlasts launches and scaling. */
export interface Siblings {
  /** By field: where they are. */
  spreads(): ReadonlyMap<string, ValueCounts>;
  /** How many instances the service should have. */
  wanted(): number;
}

/** Any four patterns are within the masters' limit for a claim. Measuring more would mean compiling them outside their owner's budget. */
const MAX_PATTERNS = 4;

export function constraintRule(checker: ConstraintChecker, constraints: readonly Constraint[], siblings?: Siblings): PlacementRule<AgentTraits> {
  return {
    obstacle(agent, spend) {
      const violated = checker.violated(constraints, agent, spend, siblings?.spreads(), siblings?.wanted());
      return violated && constraintObstacle(violated, agent);
    },
    claim() {
      if (constraints.filter(({ operator }) => operator.endsWith("LIKE")).length > MAX_PATTERNS) return undefined;
      const counting = constraints.filter(dependsOnInstances);
      return {
        conditions: [constraints.flatMap((each) => conditionsOf(each, siblings?.spreads().get(each.field) ?? new Map(), siblings?.wanted() ?? 0))],
        onePerHost: counting.length > 0,
        oneAtATime: counting.some(({ field, operator }) => !isHostField(field) || operator === "CLUSTER" || operator === "GROUP_BY"),
      };
    },
  };
}

function dependsOnInstances({ operator, value }: Constraint): boolean {
  return ["UNIQUE", "MAX_PER", "GROUP_BY"].includes(operator) || (operator === "CLUSTER" && value === undefined);
}

function conditionsOf(constraint: Constraint, spread: ValueCounts, instances: number): AgentCondition[] {
  const { operator, value = "" } = constraint;
  const subject = subjectOf(constraint.field);
  if (operator === "LIKE") return [{ ...subject, matches: value }];
  if (operator === "UNLIKE") return [{ ...subject, doesNotMatch: value }];
  if (!dependsOnInstances(constraint)) {
    const scalar = asScalar(value);
    return [scalar === value ? { ...subject, equals: value } : { ...subject, matches: `${value}|${scalar}`.replaceAll(".", "[.]") }];
  }
  const used = [...spread.keys()].sort();
  if (operator === "CLUSTER" && used.length > 0) return [{ ...subject, equals: used[0]! }];
  const full = used.filter((each) => !isSatisfied(constraint, each, spread, instances));
  return [{ ...subject, exists: true }, ...full.map((differsFrom) => ({ ...subject, differsFrom }))];
}

function subjectOf(field: string): AgentCondition {
  if (isHostField(field)) return { of: "hostname" };
  if (field === "@region") return { of: "region" };
  return field === "@zone" ? { of: "zone" } : { attribute: field };
}
