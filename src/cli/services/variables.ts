/** Fills in `${var.NAME}` in a file of definitions. No shell accepts that form, so it cannot be confused with `$PORT0` or `${HOST}`. */
import type { DocumentNode, Entry } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import type { Variables } from "../compose/interpolate.ts";
import type { Report } from "../compose/report.ts";

const PLACEHOLDER = /(\$?)\$\{var\.(\w{1,256})\}/g;

/**
 * Replaces placeholders in the parsed strings, so that no value can change the document's structure. `$${var.NAME}` stands for the
 * placeholder itself. Returns the names that the document uses, too.
 */
export function fillVariables(document: DocumentNode, file: string, variables: Variables, report: Report): { node: DocumentNode; used: Set<string> } {
  const used = new Set<string>();
  const fill = (given: DocumentNode): DocumentNode => {
    const node = { ...given, position: given.position && { ...given.position, file } };
    if (node.kind === "list") return { ...node, items: node.items.map(fill) };
    if (node.kind === "object") {
      const entries = Array.from(node.entries, ([key, entry]): [string, Entry] => [key, { ...entry, value: fill(entry.value) }]);
      return { ...node, entries: new Map(entries) };
    }
    if (typeof node.value !== "string") return node;
    const value = node.value.replaceAll(PLACEHOLDER, (placeholder, escape: string, name: string) => {
      if (escape !== "") return placeholder.slice(1);
      used.add(name);
      if (!variables.has(name)) report.refuse(new Field(node), `the variable ${name} has no value`, `Add --var ${name}=VALUE.`);
      return variables.get(name) ?? placeholder;
    });
    return { ...node, value };
  };
  return { node: fill(document), used };
}
