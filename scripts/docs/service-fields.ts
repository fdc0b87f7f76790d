/**
 * Writes the traits of each field into docs/reference/service-fields.md: whether a change restarts instances, and whether Marathon has the
 * field. They follow the default, in the first line below the field's heading. The descriptions are written in the page itself.
 */
import type { App } from "../../src/frameworks/services/definitions/app.ts";
import { fieldsWithout } from "../../src/frameworks/services/definitions/fields.ts";

export const SERVICE_FIELDS_PAGE = "docs/reference/service-fields.md";

const FIRST_LINE = /^(### `(\w+)`\n\n(?:Required|Default: .*?)\.)(?: (?:A change|Some changes) .*)?$/gm;

/** The fields of a file that are stored in another field. */
const STORED_IN: Readonly<Record<string, keyof App>> = { uris: "fetch", ipAddress: "networks", portDefinitions: "ports", requirePorts: "ports" };

/** `needsRestart` looks into these, or they change `container`. The page names the changes that restart. */
const RESTARTS_SOMETIMES: ReadonlySet<string> = new Set<keyof App>(["durability", "imageHealthCheck", "imageVolumes", "releaseStep"]);

export function fillServiceFields(page: string): string {
  return page.replace(FIRST_LINE, (_, start: string, name: string) => `${start} ${describeTraits(STORED_IN[name] ?? name)}`);
}

function describeTraits(name: string): string {
  const lacks = (trait: "restarts" | "inMarathon"): boolean => fieldsWithout(trait).some((each) => each === name);
  const always = lacks("restarts") ? "A change restarts no instance." : "A change restarts the instances.";
  const restarts = RESTARTS_SOMETIMES.has(name) ? "Some changes restart the instances." : always;
  return lacks("inMarathon") ? `${restarts} Marathon lacks this field.` : restarts;
}
