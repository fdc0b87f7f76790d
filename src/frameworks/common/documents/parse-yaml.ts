/** Parses YAML, with anchors and merge keys. Several documents in one file become a list. */
import { Composer, type Document, type ErrorCode, isAlias, isMap, isScalar, isSeq, Lexer, LineCounter, type Node, Parser, type YAMLMap } from "yaml";
import type { Steps } from "../steps.ts";
import { addEntry, DocumentError, type DocumentNode, type Entry, NodeBudget, type Position, type Scalar } from "./document.ts";

/** A string that an alias repeats counts by its length. */
const CHARACTERS_PER_VALUE = 32;

/** The library's messages for these errors quote the source, which may be a password without quotes. */
const SYNTAX_ERRORS: Readonly<Partial<Record<ErrorCode, string>>> = {
  BAD_COLLECTION_TYPE: "the tag does not fit the value",
  BAD_DIRECTIVE: "invalid directive",
  BAD_DQ_ESCAPE: "invalid escape; write a backslash as \\\\",
  TAG_RESOLVE_FAILED: "unknown tag; put a value that begins with ! in quotes",
  UNEXPECTED_TOKEN: "unexpected text; put a value with special characters in quotes",
};

/** @param tags the local tags that are allowed, such as `!reset`. */
export function* parseYaml(text: string, tags: readonly string[] = []): Steps<DocumentNode> {
  const lines = new LineCounter();
  const documents = yield* composeDocuments(text, lines);
  const converter = new Converter(lines, tags);
  const items: DocumentNode[] = [];
  for (const { errors, warnings, contents } of documents) {
    const error = errors[0] ?? warnings.find(({ code }) => code === "TAG_RESOLVE_FAILED" && tags.length === 0);
    if (error) converter.refuse(error.pos[0], SYNTAX_ERRORS[error.code] ?? error.message, syntaxRemedy(text, error.pos[0]));
    const node = yield* converter.convert(contents, 0);
    if (node.kind !== "scalar" || node.value !== null) items.push(node);
  }
  if (items.length === 0) throw new DocumentError({ field: "", position: undefined, message: "the document is empty", remedy: "Check the file." });
  return items.length === 1 ? items[0]! : { kind: "list", position: items[0]!.position, items };
}

/** Like the library's `parseAllDocuments`, but it can pause after each token. */
function* composeDocuments(text: string, lines: LineCounter): Steps<Document.Parsed[]> {
  const parser = new Parser(lines.addNewLine);
  const composer = newComposer();
  const documents: Document.Parsed[] = [];
  const nesting = new NodeBudget();
  let errorTokens = 0;
  lines.addNewLine(0);
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      if (token.type !== "error" || ++errorTokens === 1) documents.push(...composer.next(token));
    }
    // The library recurses into nested values. Its stack also has the document and the current value.
    nesting.spend(parser.stack.length - 2, positionAt(lines, parser.offset), 0);
    yield;
  }
  for (const token of parser.end()) documents.push(...composer.next(token));
  return [...documents, ...composer.end()];
}

/** Records only the first problem of each kind. The library has no option for that, and would take a second to create 100,000 errors. */
function newComposer(): Composer {
  // The library's own check for repeated keys takes quadratic time; `addEntry` does it instead.
  const composer = new Composer({ schema: "core", merge: false, uniqueKeys: false });
  const record = composer["onError"] as (...problem: unknown[]) => void;
  const seen = { errors: new Set<string>(), warnings: new Set<string>() };
  composer["onError"] = (source: unknown, code: string, message: string, isWarning?: boolean): void => {
    const codes = isWarning === true ? seen.warnings : seen.errors;
    if (!codes.has(code)) record(source, code, message, isWarning);
    codes.add(code);
  };
  return composer;
}

function syntaxRemedy(text: string, offset: number): string {
  const line = text.slice(text.lastIndexOf("\n", offset) + 1).split("\n", 1)[0]!;
  if (line.includes("\u00a0")) return "This line has a non-breaking space: replace it with a plain space.";
  return "Correct the syntax or the indentation at this position or just before it.";
}

class Converter {
  readonly #lines: LineCounter;
  readonly #tags: readonly string[];
  readonly #budget = new NodeBudget();
  readonly #anchors = new Map<string, DocumentNode>();

  constructor(lines: LineCounter, tags: readonly string[]) {
    this.#tags = tags;
    this.#lines = lines;
  }

  refuse(offset: number | undefined, reason: string, remedy: string): never {
    throw new DocumentError({ field: "", position: this.#position(offset), message: `invalid YAML: ${reason.slice(0, 200)}`, remedy });
  }

  *convert(source: unknown, depth: number): Steps<DocumentNode> {
    yield;
    const offset = (source as Node | null)?.range?.[0];
    const position = this.#position(offset);
    this.#budget.spend(depth, position);
    if (isAlias(source)) {
      const target = this.#anchors.get(source.source) ?? this.refuse(offset, "unknown alias", "Put a value that begins with * in quotes.");
      this.#charge(target, depth, position);
      return target;
    }
    let node: DocumentNode = { kind: "scalar", position, value: null };
    if (isMap(source)) node = { kind: "object", position, entries: yield* this.#entries(source, depth) };
    else if (isSeq(source)) node = { kind: "list", position, items: yield* this.#items(source.items, depth) };
    else if (isScalar(source)) {
      if (typeof source.value === "object" && source.value !== null) this.refuse(offset, "unsupported tag", "Write the value as a string.");
      node = { kind: "scalar", position, value: source.value as Scalar, source: source.source };
    }
    const { anchor, tag = "" } = (source as Node | null) ?? {};
    if (this.#tags.includes(tag)) node = { ...node, tag };
    else if (/^!./.test(tag)) this.refuse(offset, "unknown tag", "Put a value that begins with ! in quotes.");
    if (anchor !== undefined) this.#anchors.set(anchor, node);
    return node;
  }

  *#items(sources: readonly unknown[], depth: number): Steps<DocumentNode[]> {
    const items: DocumentNode[] = [];
    for (const source of sources) items.push(yield* this.convert(source, depth + 1));
    return items;
  }

  *#entries(map: YAMLMap, depth: number): Steps<Map<string, Entry>> {
    const entries = new Map<string, Entry>();
    const merged: DocumentNode[] = [];
    for (const { key, value } of map.items) {
      if (!isScalar(key)) return this.refuse(map.range?.[0], "a key must be a string", "If this is a placeholder, fill it in or put it in quotes.");
      const node = yield* this.convert(value, depth + 1);
      if (key.source === "<<" && key.type === "PLAIN") merged.push(...(node.kind === "list" ? node.items : [node]));
      else addEntry(entries, key.source ?? String(key.value), { keyPosition: this.#position(key.range?.[0]), value: node });
    }
    for (const base of merged) {
      if (base.kind !== "object") return this.refuse(map.range?.[0], "<< must name a mapping", "Give it the alias of a mapping.");
      for (const [key, entry] of base.entries) if (!entries.has(key)) entries.set(key, entry);
    }
    return entries;
  }

  /** An alias counts with all of its content, so that nested aliases cannot expand exponentially. */
  #charge(node: DocumentNode, depth: number, position: Position | undefined): void {
    const length = node.kind === "scalar" ? String(node.value).length : 0;
    this.#budget.spend(depth, position, 1 + Math.floor(length / CHARACTERS_PER_VALUE));
    if (node.kind === "list") for (const item of node.items) this.#charge(item, depth + 1, position);
    if (node.kind === "object") for (const { value } of node.entries.values()) this.#charge(value, depth + 1, position);
  }

  #position(offset: number | undefined): Position | undefined {
    return offset === undefined ? undefined : positionAt(this.#lines, offset);
  }
}

function positionAt(lines: LineCounter, offset: number): Position {
  const { line, col } = lines.linePos(offset);
  return { line, column: col };
}
