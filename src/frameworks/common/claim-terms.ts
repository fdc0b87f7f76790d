/** Translates a definition's placement rules into the terms of a claim, so that the master makes room only where the task will run. */
import type { AgentCondition, TaskClaim } from "../../sdk/index.ts";
import { networkConditions } from "./cluster-network.ts";
import { asScalar, type Constraint, isHostField, isSatisfied, type ValueCounts } from "./constraints.ts";
import { regionConditions } from "./regions.ts";

export interface PlacementRules {
  /** Empty on a cluster without authentication. */
  readonly principal: string;
  readonly constraints: readonly Constraint[];
  readonly localRegion: string | undefined;
  readonly networks: readonly { readonly name?: string | undefined }[] | undefined;
  readonly maintenanceLeadMs: number;
  /** By field: where the service's instances are. */
  readonly spreads?: ReadonlyMap<string, ValueCounts> | undefined;
  readonly instances?: number;
}

/** Any four patterns are within the masters' limit for a claim. Measuring more would mean compiling them outside their owner's budget. */
const MAX_PATTERNS = 4;

export function fitsInClaim(constraints: readonly Constraint[]): boolean {
  return constraints.filter(({ operator }) => operator.endsWith("LIKE")).length <= MAX_PATTERNS;
}

export function claimTerms({
  principal,
  constraints,
  localRegion,
  networks,
  maintenanceLeadMs,
  spreads,
  instances = 0,
}: PlacementRules): TaskClaim | undefined {
  if (!fitsInClaim(constraints)) return undefined;
  const required = [
    ...constraints.flatMap((each) => conditionsOf(each, spreads?.get(each.field) ?? new Map(), instances)),
    ...networkConditions(networks),
  ];
  const counting = constraints.filter(dependsOnInstances);
  return {
    conditions: regionConditions(localRegion, constraints).map((alternative) => [...alternative, ...required]),
    onePerHost: counting.length > 0,
    oneAtATime: counting.some(({ field, operator }) => !isHostField(field) || operator === "CLUSTER" || operator === "GROUP_BY"),
    maintenanceLeadMs,
    onBehalfOf: principal || undefined,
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
