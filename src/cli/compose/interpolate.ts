/** Replaces `$NAME`, `${NAME}` and the forms with `-`, `+` and `?`, as the Compose Specification defines them. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { Report } from "./report.ts";

export type Variables = ReadonlyMap<string, string>;

const MAX_DEPTH = 20;
/** Each line of an env file can double the length of a value. */
const MAX_LENGTH = 1024 * 1024;
/** A variable that is not set adds a warning of about this length. */
const UNSET_COST = 100;
const SET_IT = "Set it in the environment, in .env or with --var.";
const ESCAPE_IT = "Write $$ for a dollar sign.";

/** Problems are reported at `field`. The value of a variable is never searched for further variables. */
export function interpolate(text: string, variables: Pick<Variables, "get">, field: Field, report: Report, depth: number = 0): string {
  const valueOf = (expression: string): string => {
    const [, name, colon, operator, argument = ""] = /^([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?$/s.exec(expression) ?? [];
    if (name === undefined || depth > MAX_DEPTH) return field.refuse("has an invalid ${…}", `Use \${NAME} or \${NAME:-default}. ${ESCAPE_IT}`);
    const value = variables.get(name);
    const isSet = value !== undefined && (colon !== ":" || value !== "");
    const expanded = (): string => interpolate(argument, variables, field, report, depth + 1);
    if (operator === "+") return isSet ? expanded() : "";
    report.spend(field, isSet ? value.length : UNSET_COST);
    if (isSet) return value;
    if (operator === "-") return expanded();
    if (operator === "?") field.refuse(`needs the variable ${name}${argument === "" ? "" : ` (${expanded()})`}`, SET_IT);
    report.recordUnset(field, name);
    report.warn(field, `the variable ${name} is not set, and counts as empty`, `${SET_IT} ${ESCAPE_IT}`);
    return "";
  };
  const reference = /\$(\$|\{|[A-Za-z_]\w*)/g;
  let result = "";
  let position = 0;
  for (let match; (match = reference.exec(text)) !== null; position = reference.lastIndex) {
    result += text.slice(position, match.index);
    if (match[1] === "{") {
      const end = closingBrace(text, reference.lastIndex) ?? field.refuse("has a ${ without its }", ESCAPE_IT);
      result += valueOf(text.slice(reference.lastIndex, end));
      reference.lastIndex = end + 1;
    } else result += match[1] === "$" ? "$" : valueOf(match[1]!);
    if (result.length > MAX_LENGTH) field.refuse("expands to more than 1 MiB", "Use shorter values.");
  }
  return result + text.slice(position);
}

function closingBrace(text: string, start: number): number | undefined {
  for (let index = start, open = 1; index < text.length; index++) {
    if (text[index] === "{") open += 1;
    if (text[index] === "}" && --open === 0) return index;
  }
  return undefined;
}
