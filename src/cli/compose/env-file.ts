/** Reads `.env` and `env_file` in the dialect of Docker Compose. */
import { Field } from "../../frameworks/common/documents/field.ts";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { interpolate, type Variables } from "./interpolate.ts";
import type { Report } from "./report.ts";
import type { SourceFile, SourcePosition } from "./sources.ts";

/** Inside double quotes. `$$` becomes a dollar sign in the interpolation that follows. */
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v", "\\": "\\", '"': '"', $: "$$" };

export interface EnvFile extends SourceFile {
  /** Quotes, comments and dollar signs in its values have no meaning. */
  readonly isRaw?: boolean | undefined;
}

/** Later values replace earlier ones. A value can refer to the `outer` variables, and then to earlier lines. */
export function readEnvFiles(files: readonly EnvFile[], outer: Variables, report: Report): Map<string, string> {
  const values = new Map<string, string>();
  const visible = { get: (name: string): string | undefined => outer.get(name) ?? values.get(name) };
  for (const file of files) {
    report.spend(lineField(file, 1), file.content.length);
    const lines = (report.attempt(() => linesOf(file)) ?? []).entries();
    for (const [index, line] of lines) {
      if (line.trim() === "" || line.trimStart().startsWith("#")) continue;
      const field = lineField(file, index + 1);
      report.attempt(() => {
        const [name, rest] = splitLine(line, field);
        const expand = (text: string): string => interpolate(text, visible, field, report);
        const value = rest === undefined || file.isRaw === true ? (rest ?? outer.get(name)) : readValue(rest.trimStart(), lines, field, expand);
        if (rest === undefined) report.spend(field, value?.length ?? 0);
        if (value !== undefined) values.set(name, value);
      });
    }
  }
  return values;
}

function linesOf(file: SourceFile): string[] {
  try {
    return decodeTextFile(file.content).split(/\r\n?|\n/);
  } catch (error) {
    return lineField(file, 1).refuse((error as Error).message, "Save the file as UTF-8.");
  }
}

function lineField({ path }: SourceFile, line: number): Field {
  const position: SourcePosition = { file: path, directory: "", line, column: 1 };
  return new Field({ kind: "scalar", value: null, position });
}

/** A name alone takes its value from the outer variables. */
function splitLine(line: string, field: Field): [name: string, rest: string | undefined] {
  const separator = line.search(/[=:]/);
  const name = (separator === -1 ? line : line.slice(0, separator)).trim().replace(/^export\s+/, "");
  if (!/^[\p{L}\w.[\]-]+$/u.test(name)) field.refuse("the line does not begin with a variable's name", "Write NAME=value, or # for a comment.");
  return [name, separator === -1 ? undefined : line.slice(separator + 1)];
}

/** A quoted value can continue in the `following` lines. */
function readValue(text: string, following: Iterator<[number, string], undefined>, field: Field, expand: (text: string) => string): string {
  const [quote] = text;
  if (quote !== '"' && quote !== "'") return expand(text.split(" #", 1)[0]!.trimEnd());
  let content = "";
  let line = text.slice(1);
  let end: number | undefined;
  while ((end = closingQuote(line, quote)) === undefined) {
    content += `${line}\n`;
    line = following.next().value?.[1] ?? field.refuse("the value has no closing quote", `Add ${quote} at its end.`);
  }
  content += line.slice(0, end);
  if (!/^(?:#|$)/.test(line.slice(end + 1).trim())) field.refuse("text follows the closing quote", `Write a quote inside the value as \\${quote}.`);
  if (quote === "'") return content.replaceAll("\\'", "'");
  return expand(content.replaceAll(/\\(.)/g, (escape, character: string) => ESCAPES[character] ?? escape));
}

function closingQuote(line: string, quote: string): number | undefined {
  for (let index = 0; index < line.length; index += line[index] === "\\" ? 2 : 1) if (line[index] === quote) return index;
  return undefined;
}
