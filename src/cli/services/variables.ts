/** Fills in `${var.NAME}` in a file of definitions. No shell accepts that form, so it cannot be confused with `$PORT0` or `${HOST}`. */
import type { DocumentNode, Entry } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import type { Variables } from "../compose/interpolate.ts";
import type { Report } from "../compose/report.ts";

/** The name is undefined in a malformed placeholder, such as `${var.a-b}` or `${var.A:-default}`. */
const PLACEHOLDER = /(\$?)\$\{(?:var\.(\w{1,256})\}| {0,8}var\.)/g;
const ESCAPE_REMEDY = "To keep the text, write $${var.NAME}.";

export interface FilledDocument {
  readonly node: DocumentNode;
  /** The names of the variables that the document uses. */
  readonly used: ReadonlySet<string>;
  readonly isChanged: boolean;
}

/**
 * Replaces placeholders in the parsed strings, so that no value can change the document's structure. `$${var.NAME}` stands for the
 * placeholder itself. Every other placeholder that cannot be filled in is refused.
 * @param variables undefined for a command that takes none.
 */
export function fillVariables(document: DocumentNode, file: string, variables: Variables | undefined, report: Report): FilledDocument {
  const used = new Set<string>();
  let isChanged = false;
  const fillText = (text: string, node: DocumentNode, isKey: boolean): string =>
    text.replaceAll(PLACEHOLDER, (placeholder, escape: string, name: string | undefined) => {
      isChanged = true;
      if (escape !== "") return placeholder.slice(1);
      const refuse = (message: string, remedy: string): string => {
        report.refuse(new Field(node), message, `${remedy} ${ESCAPE_REMEDY}`);
        return placeholder;
      };
      if (variables === undefined) return refuse("this command fills in no variables", "Write the value itself.");
      if (isKey) return refuse("a variable cannot be part of a name", "Use variables only in values.");
      if (name === undefined) return refuse("a placeholder is malformed", "Write ${var.NAME}, with only letters, digits and underscores.");
      used.add(name);
      const value = variables.get(name);
      report.spend(new Field(node), value?.length ?? 0);
      return value ?? refuse(`the variable ${name} has no value`, `Add --var ${name}=VALUE or --env-file FILE.`);
    });
  const fill = (given: DocumentNode): DocumentNode => {
    const node = { ...given, position: given.position && { ...given.position, file } };
    if (node.kind === "list") return { ...node, items: node.items.map(fill) };
    if (node.kind === "scalar") return typeof node.value === "string" ? { ...node, value: fillText(node.value, node, false) } : node;
    const entries = Array.from(node.entries, ([key, entry]): [string, Entry] => {
      const [value, keyPosition] = [fill(entry.value), entry.keyPosition && { ...entry.keyPosition, file }];
      return [fillText(key, value, true), { keyPosition, value }];
    });
    return { ...node, entries: new Map(entries) };
  };
  const node = fill(document);
  return { node, used, isChanged };
}

/** Escapes the text that `fillVariables` would take for a placeholder, so that a printed document can be applied. */
export function escapeVariables(data: unknown): unknown {
  return JSON.parse(JSON.stringify(data).replaceAll(PLACEHOLDER, (placeholder) => `$${placeholder}`));
}
