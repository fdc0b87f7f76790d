import { PRIORITIES, type Priority } from "../../sdk/index.ts";
import type { Field } from "./documents/field.ts";

/** Undefined stands for the role's priority. Marathon and Chronos ignore this field, so their APIs accept any value. */
export function readPriority(field: Field | undefined): Priority | undefined {
  if (field === undefined) return undefined;
  const text = field.node.kind === "scalar" ? String(field.node.value).trim().toLowerCase() : "";
  const priority = PRIORITIES.find((name) => name === text);
  if (priority === undefined) field.reportMistake("is not a priority", `Use one of ${PRIORITIES.join(", ")}.`);
  return priority;
}
