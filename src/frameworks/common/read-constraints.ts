/** Reads placement constraints: `[field, operator, value]`. */
import { readPattern } from "../../core/model/patterns/pattern.ts";
import type { Constraint } from "./constraints.ts";
import type { Field } from "./documents/field.ts";

const FORM = 'Write each constraint as a list, such as ["rack", "LIKE", "r[12]"].';
const MAX_CONSTRAINTS = 16;
/** The most instances that a service can have. */
const MAX_COUNT = 2_000;

export function readConstraints(field: Field | undefined, operators: readonly Constraint["operator"][]): Constraint[] {
  return field?.list(MAX_CONSTRAINTS).map((entry) => readConstraint(entry, operators)) ?? [];
}

function readConstraint(entry: Field, operators: readonly Constraint["operator"][]): Constraint {
  const [name, operatorField, third] = entry.node.kind === "list" ? entry.list(3) : [];
  if (name === undefined || name.isEmpty || operatorField === undefined) return entry.refuse("needs a field and an operator", FORM);
  const [field, operator] = [name.string(255), operatorField.oneOf(operators)];
  if (third === undefined || third.isEmpty) {
    return ["UNIQUE", "GROUP_BY", "CLUSTER"].includes(operator) ? { field, operator } : entry.refuse(`${operator} needs a value`, FORM);
  }
  if (operator === "UNIQUE") third.refuse("UNIQUE takes no value", "Remove it, or use MAX_PER.");
  if (operator === "GROUP_BY" || operator === "MAX_PER") return { field, operator, value: String(third.integer({ min: 1, max: MAX_COUNT })) };
  const value = third.string();
  if (operator === "LIKE" || operator === "UNLIKE") {
    const pattern = readPattern(value);
    if (!pattern.ok) third.refuse(`is not a valid regular expression: ${pattern.error}`, "Use RE2 syntax: no lookaround and no backreferences.");
  }
  return { field, operator, value };
}
