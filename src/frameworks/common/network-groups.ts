/** The names of network groups. A project's group is its path, such as `/shop`. Other groups have plain names, such as `shop_back`. */
import { MAX_GROUPS } from "../../core/model/network/network-policy.ts";
import type { Field } from "./documents/field.ts";

const MAX_NAME_LENGTH = 200;

export const GROUP_NAME_REMEDY = "Use a project's path such as /shop, or a name of letters, digits, dots, dashes and underscores.";

export function isGroupName(name: string): boolean {
  if (name.length > MAX_NAME_LENGTH) return false;
  if (!name.startsWith("/")) return /^[a-z0-9][\w.-]*$/i.test(name);
  const segments = name.split("/").slice(1);
  return name === "/" || segments.every((segment) => /^[a-z0-9][a-z0-9.-]*$/.test(segment));
}

export function readGroupName(field: Field): string {
  const name = field.string(MAX_NAME_LENGTH);
  return isGroupName(name) ? name : field.refuse(`${JSON.stringify(name)} cannot name a network group`, GROUP_NAME_REMEDY);
}

/** Returns the names sorted, and without duplicates. */
export function readGroupNames(field: Field | undefined): string[] | undefined {
  if (field?.isEmpty === true) field.refuse("is empty, but every container is in a group", "Remove it, or name a group that nothing else is in.");
  return field && [...new Set(field.list(MAX_GROUPS).map(readGroupName))].sort();
}
