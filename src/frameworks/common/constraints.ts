/** The placement constraints of Marathon and Chronos. */
import type { AgentTraits, Spend } from "../../sdk/index.ts";
import { type Pattern, readPattern } from "../../core/model/patterns/pattern.ts";

export interface Constraint {
  /** `@hostname`, `@region`, `@zone`, `hostname`, or the name of an agent attribute. */
  readonly field: string;
  readonly operator: "UNIQUE" | "GROUP_BY" | "CLUSTER" | "LIKE" | "UNLIKE" | "MAX_PER" | "IS" | "EQUALS";
  readonly value?: string | undefined;
}

/** How many of the service's instances have each value of a field. */
export type ValueCounts = ReadonlyMap<string, number>;

/** The total size and length of the patterns that are kept compiled. They take about 15 MiB at most. */
const MAX_CACHED_SIZE = 100_000;
/** Estimated microseconds: for each character or state of a pattern that is compiled, and for each comparison. */
const COMPILE_COST = 0.2;
const COMPARISON_COST = 0.025;
const NO_SPREAD: ValueCounts = new Map();

/** Each machine has its own, so that the costs that it reports depend only on that machine's inputs. */
export class ConstraintChecker {
  /** By their text, oldest first. */
  readonly #patterns: Map<string, Pattern> = new Map();
  #cachedSize: number = 0;

  /** Returns the first constraint that the offer's agent does not meet. `spreads` is keyed by field. */
  violated(
    constraints: readonly Constraint[],
    offer: AgentTraits,
    spend: Spend,
    spreads?: ReadonlyMap<string, ValueCounts>,
    instances: number = 0,
  ): Constraint | undefined {
    return constraints.find((constraint) => {
      const { field, operator } = constraint;
      const value = fieldOf(offer, field);
      const spread = spreads?.get(field) ?? NO_SPREAD;
      spend(COMPARISON_COST * (10 + offer.attributes.length + (operator === "GROUP_BY" ? spread.size : 0)));
      return !isSatisfied(constraint, value, spread, instances, (pattern, text) => this.#matches(pattern, text, spend));
    });
  }

  #matches(source: string, text: string, spend: Spend): boolean {
    const pattern = this.#patterns.get(source) ?? this.#compile(source, spend);
    return pattern.matches(text, (comparisons) => spend(COMPARISON_COST * comparisons));
  }

  #compile(source: string, spend: Spend): Pattern {
    const read = readPattern(source);
    if (!read.ok) throw new Error(`a stored constraint is invalid: ${read.error}`);
    const size = source.length + read.value.size;
    spend(COMPILE_COST * size);
    this.#cachedSize += size;
    for (const [oldest, pattern] of this.#patterns) {
      if (this.#cachedSize <= MAX_CACHED_SIZE) break;
      this.#patterns.delete(oldest);
      this.#cachedSize -= oldest.length + pattern.size;
    }
    this.#patterns.set(source, read.value);
    return read.value;
  }
}

export function isHostField(field: string): boolean {
  return field === "hostname" || field === "@hostname";
}

export function isPinnedTo({ field, operator, value }: Constraint, host: string): boolean {
  return isHostField(field) && value === host && ["IS", "EQUALS", "CLUSTER", "LIKE"].includes(operator);
}

/** Returns undefined if the agent does not have this field. */
export function fieldOf(offer: AgentTraits, field: string): string | undefined {
  if (isHostField(field)) return offer.hostname;
  if (field === "@region") return offer.domain?.faultDomain?.region?.name;
  if (field === "@zone") return offer.domain?.faultDomain?.zone?.name;
  const { text, scalar, ranges, set } = offer.attributes.find(({ name }) => name === field) ?? {};
  if (scalar !== undefined) return scalarText(scalar.value ?? 0);
  if (ranges !== undefined) return `[${ranges.range.map(({ begin, end }) => `${begin}-${end}`).join(",")}]`;
  return set === undefined ? text?.value : `{${set.item.toSorted().join(",")}}`;
}

/**
 * @param value the agent's value of the constraint's field.
 * @param instances how many the service should have.
 */
export function isSatisfied(
  constraint: Constraint,
  value: string | undefined,
  spread: ValueCounts,
  instances: number = 0,
  matches: (pattern: string, text: string) => boolean = matchesUncached,
): boolean {
  const { operator, value: given } = constraint;
  if (value === undefined) return operator === "UNLIKE";
  const here = spread.get(value) ?? 0;
  switch (operator) {
    case "UNIQUE":
      return here === 0;
    case "MAX_PER":
      return here < Number(given);
    case "GROUP_BY":
      return hasRoomInGroup(here, spread, Math.max(spread.size, Number(given ?? 1)), instances);
    case "CLUSTER":
      return given === undefined ? spread.size === 0 || here > 0 : isSameValue(value, given);
    case "IS":
    case "EQUALS":
      return isSameValue(value, given!);
    case "LIKE":
      return matches(given!, value);
    case "UNLIKE":
      return !matches(given!, value);
  }
}

export function describeConstraint({ field, operator, value }: Constraint): string {
  return value === undefined ? `${field}:${operator}` : `${field}:${operator}:${value}`;
}

/** For example, 7 instances in 3 groups have a share of 2, and one group may have a third. If a group is missing, 5 instances run. */
function hasRoomInGroup(here: number, spread: ValueCounts, groups: number, instances: number): boolean {
  const share = Math.floor(instances / groups);
  if (here === 0 || here < share) return true;
  const counts = [...spread.values()];
  if (here === share && counts.filter((count) => count > share).length < instances % groups) return true;
  // Instances that are stopping can fill all shares.
  return counts.length === groups && counts.every((count) => count >= here);
}

/** An agent's attribute `1.0` is the scalar 1. */
function isSameValue(value: string, given: string): boolean {
  return value === given || value === asScalar(given);
}

/** The text that an agent's attribute has if it was given as this number. Any other text is returned as it is. */
export function asScalar(given: string): string {
  return /^\d{1,15}(?:\.\d{1,15})?$/.test(given) ? scalarText(Number(given)) : given;
}

function scalarText(value: number): string {
  return String(Math.round(value * 1_000) / 1_000);
}

function matchesUncached(pattern: string, text: string): boolean {
  const read = readPattern(pattern);
  return read.ok && read.value.matches(text);
}
