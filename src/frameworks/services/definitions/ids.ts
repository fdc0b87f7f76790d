/** The ids of services and groups, which are paths. */
import type { Field } from "../../common/documents/field.ts";
import { limits } from "./limits.ts";

export const ROOT = "/";

/** Resolves `.`, `..` and repeated slashes, so that `web`, `/web/` and `//web` are all `/web`. It does not validate the id. */
export function resolveId(text: string, base: string = ROOT): string {
  const segments = text.startsWith("/") ? [] : segmentsOf(base);
  for (const segment of segmentsOf(text)) {
    if (segment === "..") segments.pop();
    else if (segment !== ".") segments.push(segment);
  }
  return `/${segments.join("/")}`;
}

export function segmentsOf(id: string): string[] {
  return id.split("/").filter((segment) => segment !== "");
}

export function parentOf(id: string): string {
  return id.slice(0, id.lastIndexOf("/")) || ROOT;
}

/** The groups that contain `id`, innermost first, ending with the root. */
export function ancestorsOf(id: string): string[] {
  return id === ROOT ? [] : [parentOf(id), ...ancestorsOf(parentOf(id))];
}

export function isWithin(id: string, group: string): boolean {
  return group === ROOT || id === group || id.startsWith(`${group}/`);
}

export function readId(field: Field, base: string): string {
  const id = resolveId(field.string(limits.idLength).trim(), base);
  const segments = segmentsOf(id);
  if (id.length > limits.idLength || segments.length > limits.idDepth) {
    field.refuse(`is longer than ${limits.idLength} characters or ${limits.idDepth} levels`, "Choose a shorter id.");
  }
  if (segments.every((segment) => segment.split(".").every(isLabel))) return id;
  const corrected = id.toLowerCase().replaceAll("_", "-");
  const isCorrectable = segmentsOf(corrected).every((segment) => segment.split(".").every(isLabel));
  return field.refuse(
    `${JSON.stringify(id)} is not a valid id: its parts become DNS names`,
    isCorrectable ? `Use ${JSON.stringify(corrected)}.` : "Use up to 63 lower-case letters, digits, and inner dashes or dots between the slashes.",
  );
}

function isLabel(text: string): boolean {
  return /^[a-z0-9-]{1,63}$/.test(text) && !text.startsWith("-") && !text.endsWith("-");
}

export function readDependencies(field: Field | undefined, base: string): string[] {
  return [...new Set(field?.list(limits.dependencies).map((each) => readId(each, base)))];
}

export function readAliases(field: Field | undefined): string[] | undefined {
  return field && [...new Set(field.list(limits.aliases).map((entry) => readAlias(entry)))];
}

/** No label may begin with an underscore, because those name ports and tenants. */
export function readAlias(field: Field, text: string = field.string(limits.idLength)): string {
  const alias = text.toLowerCase();
  if (alias.split(".").every((label) => /^[a-z0-9][\w-]{0,62}$/.test(label))) return alias;
  return field.refuse("is not a valid host name", "Begin with a letter or digit, and use up to 63 letters, digits, dashes and underscores.");
}
