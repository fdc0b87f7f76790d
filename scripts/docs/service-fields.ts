/**
 * Writes the index of docs/reference/service-fields.md from the page's headings. It has the traits of each field: whether a change restarts
 * instances, and whether Marathon has the field. The descriptions are written in the page itself.
 */
import type { App } from "../../src/frameworks/services/definitions/app.ts";
import { fieldsWithout } from "../../src/frameworks/services/definitions/fields.ts";

/** The fields of a file that are stored in another field. */
const STORED_IN: Readonly<Record<string, keyof App>> = { uris: "fetch", ipAddress: "networks", portDefinitions: "ports", requirePorts: "ports" };

/** `needsRestart` looks into these, or they change `container`. The page names the changes that restart. */
const RESTARTS_SOMETIMES: ReadonlySet<string> = new Set<keyof App>(["durability", "imageHealthCheck", "imageVolumes", "releaseStep"]);

/** Returns a row for each section: its subject, the fields whose changes restart instances, and the other fields. */
export function serviceFieldRows(page: string): string[][] {
  const sections = page.split(/^## /m).map((text) => ({ subject: text.split("\n")[0]!, names: text.match(/(?<=^### `)\w+(?=`$)/gm) ?? [] }));
  return sections
    .filter(({ names }) => names.length > 0)
    .map(({ subject, names }) => [subject, listOf(names.filter(mayRestart)), listOf(names.filter((name) => !mayRestart(name)))]);
}

function mayRestart(name: string): boolean {
  return RESTARTS_SOMETIMES.has(name) || !lacks(name, "restarts");
}

function lacks(name: string, trait: "restarts" | "inMarathon"): boolean {
  return fieldsWithout(trait).some((each) => each === (STORED_IN[name] ?? name));
}

function listOf(names: readonly string[]): string {
  const marksOf = (name: string): string => `${lacks(name, "inMarathon") ? "+" : ""}${RESTARTS_SOMETIMES.has(name) ? " (some changes)" : ""}`;
  return names.map((name) => `[\`${name}\`](#${name.toLowerCase()})${marksOf(name)}`).join(", ");
}
