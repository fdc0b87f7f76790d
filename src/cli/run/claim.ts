import { attributeValueText, parseAttributeValue } from "../../core/model/attributes.ts";
import type { AgentCondition, TaskClaim } from "../../sdk/index.ts";
import { readPattern } from "../../core/model/patterns/pattern.ts";
import type { Constraint } from "./constraints.ts";
import { FAILING_RUNTIME_ATTRIBUTE } from "../../core/model/containers/runtime-failures.ts";

/** The constraints as a claim. There is none if a pattern uses JavaScript's syntax beyond the RE2 syntax of the masters. */
export function claimOf(constraints: readonly Constraint[], isContainer = false): TaskClaim | undefined {
  const hasUnknownPattern = constraints.some(({ operator, value }) => operator.endsWith("LIKE") && !readPattern(value).ok);
  const runtime: AgentCondition[] = isContainer ? [{ attribute: FAILING_RUNTIME_ATTRIBUTE, exists: false }] : [];
  return hasUnknownPattern ? undefined : { conditions: [[...constraints.map(conditionOf), ...runtime]] };
}

function conditionOf({ field, operator, value }: Constraint): AgentCondition {
  const subject: AgentCondition = field === "hostname" ? { of: "hostname" } : { attribute: field };
  if (operator === "LIKE") return { ...subject, matches: value };
  if (operator === "UNLIKE") return { ...subject, doesNotMatch: value };
  const parsed = parseAttributeValue(value);
  const isTyped = field !== "hostname" && parsed.ok && (operator === "IS" || parsed.value.kind === "scalar");
  return { ...subject, equals: isTyped ? attributeValueText(parsed.value) : value };
}
