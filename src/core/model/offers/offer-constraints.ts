/**
 * Offer constraints select the agents that a framework is offered in a role, by attributes, hostname, region and zone. They
 * are parsed once, and evaluated once per agent.
 */
import { printable } from "../../../util/base/printable.ts";
import { type AgentInfo, type Attribute, Value_Type } from "../../../wire/gen/mesos/v1/mesos.ts";
import {
  type AttributeConstraint,
  type AttributeConstraint_Predicate as Predicate,
  type AttributeConstraint_Selector as Selector,
  AttributeConstraint_Selector_PseudoattributeType as Pseudoattribute,
  type OfferConstraints,
} from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { limits } from "../bounds/limits.ts";
import { readPattern } from "../patterns/pattern.ts";

/** The properties of an agent that constraints test. Immutable: an agent that changes gets a new object. */
export interface AgentFacts {
  readonly hostname: string;
  readonly region: string | undefined;
  readonly zone: string | undefined;
  readonly attributes: readonly Attribute[];
}

export function factsOf(info: AgentInfo | undefined): AgentFacts {
  const { region, zone } = info?.domain?.faultDomain ?? {};
  return { hostname: info?.hostname ?? "", region: region?.name, zone: zone?.name, attributes: info?.attributes ?? [] };
}

/** An attribute that is present. As in Mesos, one that is not of type TEXT has no `text` and satisfies every text predicate. */
interface FoundAttribute {
  readonly text: string | undefined;
}

interface Constraint {
  readonly holds: (agent: AgentFacts) => boolean;
  /** The worst-case cost of an evaluation, in comparisons per character. */
  readonly size: number;
}

/** The constraints of one role. An agent matches if it satisfies every constraint of at least one group. */
export class RoleConstraints {
  readonly size: number;
  readonly #groups: readonly (readonly Constraint[])[];
  readonly #results = new WeakMap<AgentFacts, boolean>();

  constructor(groups: readonly (readonly Constraint[])[]) {
    this.#groups = groups;
    this.size = groups.flat().reduce((sum, { size }) => sum + size, 0);
  }

  /** Whether `admits` has no cached result for this agent. */
  isNew(agent: AgentFacts): boolean {
    return !this.#results.has(agent);
  }

  admits(agent: AgentFacts): boolean {
    let result = this.#results.get(agent);
    if (result === undefined) {
      result = this.#groups.some((group) => group.every(({ holds }) => holds(agent)));
      this.#results.set(agent, result);
    }
    return result;
  }
}

/** A framework's constraints, both as submitted and compiled by role. */
export interface FrameworkConstraints {
  readonly given: OfferConstraints | undefined;
  readonly byRole: ReadonlyMap<string, RoleConstraints>;
}

/** @param roles the framework's roles. Constraints for other roles are invalid. */
export function readOfferConstraints(given: OfferConstraints | undefined, roles: readonly string[]): Checked<FrameworkConstraints> {
  const byRole = readRoles(given, roles);
  return byRole.ok ? accept({ given, byRole: byRole.value }) : refuse(`Offer constraints are not valid: ${byRole.error}`);
}

function readRoles(constraints: OfferConstraints | undefined, roles: readonly string[]): Checked<ReadonlyMap<string, RoleConstraints>> {
  const read = new Map<string, RoleConstraints>();
  const own = new Set(roles);
  let size = 0;
  let patternText = 0;
  for (const [role, { groups }] of Object.entries(constraints?.roleConstraints ?? {})) {
    const of = `the constraints of role '${printable(role)}'`;
    if (!own.has(role)) return refuse(`${of} are not for one of the framework's roles`);
    if (groups.length === 0) return refuse(`${of} have no group`);
    const all: Constraint[][] = [];
    for (const { attributeConstraints } of groups) {
      if (attributeConstraints.length === 0) return refuse(`${of} have an empty group`);
      const group: Constraint[] = [];
      for (const constraint of attributeConstraints) {
        const { textMatches, textNotMatches } = constraint.predicate ?? {};
        // A pattern may be long and still match nothing, so its size does not bound the time to parse it.
        patternText += Math.min((textMatches ?? textNotMatches)?.regex?.length ?? 0, limits.patternText);
        if (patternText > limits.constraintsText) return refuse(`their patterns have more than ${limits.constraintsText} characters together`);
        const one = readConstraint(constraint);
        if (!one.ok) return refuse(`${of}: ${one.error}`);
        size += one.value.size;
        if (size > limits.constraintsSize) return refuse("they are too complex together");
        group.push(one.value);
      }
      all.push(group);
    }
    read.set(role, new RoleConstraints(all));
  }
  return accept(read);
}

function readConstraint({ selector, predicate }: AttributeConstraint): Checked<Constraint> {
  const find = finderOf(selector ?? {});
  if (find === undefined) return refuse("a selector names neither an attribute nor a known pseudoattribute");
  const test = testOf(predicate ?? {});
  if (!test.ok) return test;
  const { holds, size } = test.value;
  return accept({ holds: (agent) => holds(find(agent)), size });
}

function finderOf({ attributeName, pseudoattributeType }: Selector): ((agent: AgentFacts) => FoundAttribute | undefined) | undefined {
  if (attributeName !== undefined) {
    return ({ attributes }) => {
      const found = attributes.find(({ name }) => name === attributeName);
      return found && { text: found.type === Value_Type.TEXT ? (found.text?.value ?? "") : undefined };
    };
  }
  const name = PSEUDOATTRIBUTES.get(pseudoattributeType);
  return name && ((agent) => (agent[name] === undefined ? undefined : { text: agent[name] }));
}

const PSEUDOATTRIBUTES: ReadonlyMap<unknown, "hostname" | "region" | "zone"> = new Map([
  [Pseudoattribute.HOSTNAME, "hostname"],
  [Pseudoattribute.REGION, "region"],
  [Pseudoattribute.ZONE, "zone"],
]);

interface Test {
  readonly holds: (found: FoundAttribute | undefined) => boolean;
  readonly size: number;
}

function testOf({ exists, notExists, textEquals, textNotEquals, textMatches, textNotMatches }: Predicate): Checked<Test> {
  if (exists !== undefined) return accept({ holds: (found) => found !== undefined, size: 1 });
  if (notExists !== undefined) return accept({ holds: (found) => found === undefined, size: 1 });
  const equals = textEquals ?? textNotEquals;
  if (equals !== undefined) {
    const { value = "" } = equals;
    return accept(textTest((text) => text === value, textEquals !== undefined, 1));
  }
  const matches = textMatches ?? textNotMatches;
  if (matches === undefined) return refuse("a predicate has an unknown type");
  const { regex = "" } = matches;
  const pattern = readPattern(regex);
  if (!pattern.ok) return refuse(`the pattern '${printable(regex.slice(0, 200))}' cannot be used: ${pattern.error}`);
  return accept(textTest((text) => pattern.value.matches(text), textMatches !== undefined, 1 + pattern.value.size));
}

/** @param wanted the required result of the comparison. A missing attribute counts as a mismatch. */
function textTest(is: (text: string) => boolean, wanted: boolean, size: number): Test {
  return { holds: (found) => (found === undefined ? !wanted : found.text === undefined || is(found.text) === wanted), size };
}
