/** Configuration files: YAML, JSON or TOML, by extension, as editors of any system save them. */
import { extname } from "node:path";
import { visibleText } from "../../util/base/clean-text.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { RecentResults } from "../../util/base/recent-results.ts";
import { valueLines } from "../../util/base/value-lines.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import type { ConfigFile } from "./compile.ts";
import { UsageError } from "./usage-error.ts";

/** Larger than this it is not a configuration. */
const MAX_BYTES = 1024 * 1024;

export const NO_VALUE = "the file has no value";

/** Reads `.yaml`, `.yml`, `.json` or `.toml`. A file of comments only sets no options. Throws `UsageError` with the place of a syntax error. */
export async function readConfigFile(path: string): Promise<ConfigFile> {
  const unreadable = (error: unknown): never => {
    throw new UsageError(`the configuration file ${path} cannot be read: ${fileTrouble(error)}`);
  };
  const bytes = await readBounded(path, MAX_BYTES).catch(unreadable);
  const parse = parsers[extname(path).toLowerCase()];
  if (parse === undefined) throw new UsageError(`${path}: the extension must be .yaml, .yml, .json or .toml`);
  const text = await decodeText(bytes).catch(unreadable);
  const source = text.replace(/\r\n?/g, "\n");
  const values = await parse(visibleText(source), (line, what) => {
    const hint = /[\u00a0\u202f]/.test(source) ? "; the file contains no-break spaces, perhaps copied from a web page" : "";
    return new UsageError(`${path} cannot be parsed: line ${line}: ${what}${hint}`);
  });
  if (values === null) return { path, values: {} };
  if (typeof values !== "object" || Array.isArray(values)) {
    throw new UsageError(`${path} must contain options in the form "name: value"`);
  }
  return { path, values: values as Record<string, unknown> };
}

/** Loads the decoder on demand, because every command imports this module, and many read no file. */
export async function decodeText(bytes: Uint8Array): Promise<string> {
  const { decodeTextFile } = await import("../../util/text/decode-text-file.ts");
  return decodeTextFile(bytes);
}

export interface ParseOptions {
  /** Errors name the line without quoting from it. */
  readonly isSecret?: boolean;
}

/** A daemon reads a few files again every 10 s, and parsing 100 KiB blocks its event loop for about 100 ms. */
const parsedTexts = new RecentResults<Promise<Checked<unknown>>>(8);

/**
 * Parses the value of an option, with every scalar as it is written. The format is YAML or TOML if `path` has that extension,
 * and otherwise JSON with comments. A text without a value is an error: a file is empty while it is being rewritten.
 * The result is cached, so callers must not change it.
 */
export function parseJson(text: string, path = "", { isSecret = false }: ParseOptions = {}): Promise<Checked<unknown>> {
  return parsedTexts.get([isSecret, extname(path), text].join("\0"), () => parseText(text, path, isSecret));
}

async function parseText(text: string, path: string, isSecret: boolean): Promise<Checked<unknown>> {
  const source = text.replace(/\r\n?/g, "\n");
  const parse = (looksLikeJson(source) ? undefined : parsers[extname(path).toLowerCase()]) ?? parsers[".json"]!;
  try {
    const value = await parse(source, (line, what) => new UsageError(`line ${line}: ${isSecret ? "the syntax is not valid" : what}`));
    return hasValue(value) ? accept(value) : refuse(NO_VALUE);
  } catch (error) {
    if (error instanceof UsageError) return refuse(error.message);
    throw error;
  }
}

/** For files that also have a plain text format: whether this one is for `parseJson`. */
export function isStructured(text: string, path: string): boolean {
  return looksLikeJson(text) || /\.(?:ya?ml|toml)$/i.test(path);
}

function looksLikeJson(text: string): boolean {
  const start = valueLines(withoutComments(text))[0]?.text ?? "";
  // A TOML file may begin with [section] or [[section]].
  return /^(?:\{|\[(?!\[?[\w.-]+\]))/.test(start);
}

/** YAML that was cut off after its first key is a map of nulls. */
function hasValue(value: unknown): boolean {
  if (typeof value !== "object") return true;
  if (value === null) return false;
  const members = Object.values(value);
  return members.length === 0 || members.some((member) => member !== null);
}

type Refuse = (line: number, what: string) => UsageError;

const parsers: Readonly<Record<string, (source: string, refuse: Refuse) => Promise<unknown>>> = {
  ".yaml": parseYaml,
  ".yml": parseYaml,
  ".json": (source, refuse) => parseYaml(withoutComments(source), refuse),
  ".toml": parseToml,
};

/** In words of ours, by the parser's code. */
const YAML_TROUBLE: Readonly<Record<string, string>> = {
  BAD_INDENT: "its indentation does not match the lines around it",
  BAD_SCALAR_START: "a value that begins with this character needs quotes",
  BLOCK_AS_IMPLICIT_KEY: 'a value that contains ": " needs quotes',
  MISSING_CHAR: "a quotation mark, a bracket or a colon is missing",
  MULTIPLE_DOCS: 'a second document begins here ("---")',
  TAB_AS_INDENT: "it is indented with a tab: YAML requires spaces",
};

/** Numbers, dates and switches stay as they are written: 007 is no 7, and the option knows what it wants. */
async function parseYaml(source: string, refuse: Refuse): Promise<unknown> {
  const { isScalar, LineCounter, parseDocument, visit } = await import("yaml");
  const lines = new LineCounter();
  // The parser's own search for repeated keys takes quadratic time.
  const document = parseDocument(source, { lineCounter: lines, prettyErrors: false, logLevel: "error", uniqueKeys: false });
  const [error] = document.errors;
  if (error !== undefined) throw refuse(lines.linePos(error.pos[0]).line, YAML_TROUBLE[error.code] ?? "it does not fit the lines before it");
  visit(document, {
    Map: (_, { items }) => {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) throw refuse(lines.linePos(key.range?.[0] ?? 0).line, "the option is set twice");
        seen.add(key.value);
      }
    },
    Scalar: (_, scalar) => {
      if (typeof scalar.value !== "string" && scalar.value !== null && scalar.source !== undefined) scalar.value = scalar.source;
    },
    Pair: (_, { key }) => {
      if (isScalar(key)) return;
      const [from = 0, to] = (key as { range?: [number, number] }).range ?? [];
      throw refuse(lines.linePos(from).line, `${source.slice(from, to)} is not the name of an option (was a template not filled in?)`);
    },
  });
  try {
    return document.toJS();
  } catch {
    throw refuse(1, "an alias (*name) has no anchor (&name), or is used too often");
  }
}

/** A line with a token, registry credentials or a URL. Errors quote only its key. */
const MAY_BE_SECRET = /token|auth|password|secret|variables|docker-config|:\/\//i;

/** Whole numbers keep their digits. */
async function parseToml(source: string, refuse: Refuse): Promise<unknown> {
  const { parse, TomlError } = await import("smol-toml");
  try {
    return valueLines(source).length === 0 ? null : parse(source, { integersAsBigInt: true });
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const [line = ""] = source.split("\n").slice(error.line - 1);
    const shown = MAY_BE_SECRET.test(line) ? `${/^[\w -]*=/.exec(line.trim())?.[0] ?? ""} …` : line.trim();
    throw refuse(error.line, `"${shown}" is not valid TOML from character ${error.column} on (text values need quotes)`);
  }
}

/** As editors allow them in JSON; texts are left alone. */
function withoutComments(source: string): string {
  return source.replace(/"(?:\\.|[^"\\])*"|\/\/.*|\/\*[^]*?\*\//g, (found) => (found.startsWith("/") ? found.replace(/[^\n]/g, " ") : found));
}
