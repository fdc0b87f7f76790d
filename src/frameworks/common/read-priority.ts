import { PRIORITIES, type Priority } from "../../sdk/index.ts";
import type { Field } from "./documents/field.ts";

/** Undefined stands for the role's priority. Any other value is only a warning, because version 0.2.0 accepted and ignored this field. */
export function readPriority(field: Field | undefined): Priority | undefined {
  if (field === undefined) return undefined;
  const text = field.node.kind === "scalar" ? String(field.node.value).trim().toLowerCase() : "";
  const priority = PRIORITIES.find((name) => name === text);
  if (priority === undefined) field.warn("is not a priority, and is ignored", `Use one of ${PRIORITIES.join(", ")}.`);
  return priority;
}
