/** Plain options for offer constraints, which select the agents that a framework is offered. */
import {
  type AttributeConstraint,
  type AttributeConstraint_Predicate as Predicate,
  AttributeConstraint_Selector_PseudoattributeType as Pseudoattribute,
  OfferConstraints as Message,
} from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { listOf, objectOf, stringOf } from "../arguments.ts";

/** A condition on a named attribute of an agent, or on its hostname, region or zone. Set exactly one predicate. */
export type AgentCondition = ({ readonly attribute: string } | { readonly of: "hostname" | "region" | "zone" }) & {
  /** Whether the agent has the attribute. */
  readonly exists?: boolean;
  readonly equals?: string;
  readonly differsFrom?: string;
  /** Regular expressions in RE2 syntax, which must match the whole value. */
  readonly matches?: string;
  readonly doesNotMatch?: string;
};

/** Constraints keyed by role. An agent is offered if it meets all conditions of at least one of the lists. */
export type OfferConstraints = Readonly<Record<string, readonly (readonly AgentCondition[])[]>>;

const predicates: Readonly<Record<string, (value: never) => Predicate>> = {
  exists: (value: boolean) => (value ? { exists: {} } : { notExists: {} }),
  equals: (value: string) => ({ textEquals: { value } }),
  differsFrom: (value: string) => ({ textNotEquals: { value } }),
  matches: (regex: string) => ({ textMatches: { regex } }),
  doesNotMatch: (regex: string) => ({ textNotMatches: { regex } }),
};

/** Converts constraints to their wire form, or returns undefined if none are given. Throws "invalid". */
export function constraintsMessage(constraints: OfferConstraints | undefined): Message | undefined {
  if (constraints === undefined) return undefined;
  const roles = Object.entries(objectOf("offerConstraints", constraints)).map(([role, given]) => {
    const path = `offerConstraints.${role}`;
    const groups = listOf(path, given).map((conditions, i) => ({
      attributeConstraints: listOf(`${path}[${i}]`, conditions).map((condition, j) => constraint(condition, `${path}[${i}][${j}]`)),
    }));
    return [role, { groups }] as const;
  });
  return { roleConstraints: Object.fromEntries(roles) };
}

export function constraint(condition: AgentCondition, path: string): AttributeConstraint {
  const [given, ...more] = Object.entries(objectOf(path, condition)).filter(([name, value]) => name in predicates && value !== undefined);
  if (given === undefined || more.length > 0) {
    throw new MesarchError("invalid", `a condition of an offer constraint needs exactly one of ${Object.keys(predicates).join(", ")}`);
  }
  const [name, value] = given;
  const selector =
    "attribute" in condition
      ? { attributeName: condition.attribute }
      : { pseudoattributeType: Pseudoattribute[stringOf(`${path}.attribute or .of`, condition.of).toUpperCase() as "HOSTNAME" | "REGION" | "ZONE"] };
  return { selector, predicate: predicates[name]!(value as never) };
}
