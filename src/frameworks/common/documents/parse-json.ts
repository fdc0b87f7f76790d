/**
 * Parses JSON, with the comments and trailing commas that people leave in it. The library's own parser cannot be paused, so this one
 * reads the tokens of its scanner.
 */
import { createScanner, type JSONScanner } from "jsonc-parser";
import type { Steps } from "../steps.ts";
import { addEntry, DocumentError, type DocumentNode, NodeBudget, type Position } from "./document.ts";

/** The values of the library's `SyntaxKind`, which is a const enum and cannot be imported. */
const TOKEN = { "{": 1, "}": 2, "[": 3, "]": 4, ",": 5, ":": 6, null: 7, true: 8, false: 9, string: 10, number: 11, unknown: 16, end: 17 } as const;
const KEYWORDS = new Map<number, boolean | null>([
  [TOKEN.null, null],
  [TOKEN.true, true],
  [TOKEN.false, false],
]);

/** By the library's `ScanError`. */
const SCAN_ERRORS: readonly (string | undefined)[] = [
  undefined,
  "unterminated comment",
  "unterminated string",
  "incomplete number",
  "invalid \\u escape",
  "invalid escape; write a backslash as \\\\",
  "control character in a string; write a tab as \\t",
];

export function* parseJson(text: string): Steps<DocumentNode> {
  const parser = new Parser(text);
  const root = yield* parser.value(0);
  parser.expect("end", "unexpected text after the end of the document");
  return root;
}

class Parser {
  readonly #text: string;
  readonly #scanner: JSONScanner;
  readonly #budget: NodeBudget = new NodeBudget();
  #token: number = 0;

  constructor(text: string) {
    this.#text = text;
    this.#scanner = createScanner(text);
    this.#advance();
  }

  *value(depth: number): Steps<DocumentNode> {
    const node = this.#begin();
    this.#budget.spend(depth, node.position);
    this.#advance();
    if (node.kind === "scalar") return node;
    const close = node.kind === "object" ? "}" : "]";
    for (let isFirst = true; !this.#isAt(close) && !this.#isAt("end"); isFirst = false) {
      if (!isFirst) this.expect(",", "expected a comma");
      if (this.#isAt(close)) break;
      if (isFirst && this.#isAt(",")) throw this.#error("expected a value");
      if (node.kind === "list") node.items.push(yield* this.value(depth + 1));
      else {
        const [key, keyPosition] = [this.#scanner.getTokenValue(), this.#position()];
        this.expect("string", "expected a field name in double quotes");
        this.expect(":", "expected a colon");
        addEntry(node.entries, key, { keyPosition, value: yield* this.value(depth + 1) });
      }
      yield;
    }
    this.expect(close, `expected ${close}`);
    return node;
  }

  expect(token: keyof typeof TOKEN, problem: string): void {
    if (!this.#isAt(token)) throw this.#error(problem);
    this.#advance();
  }

  /** Returns the node that the current token begins. An object or a list is still empty. */
  #begin(): DocumentNode {
    const [position, text] = [this.#position(), this.#scanner.getTokenValue()];
    if (this.#isAt("{")) return { kind: "object", position, entries: new Map() };
    if (this.#isAt("[")) return { kind: "list", position, items: [] };
    if (this.#isAt("number")) return { kind: "scalar", position, value: Number(text), source: text };
    const value = this.#isAt("string") ? text : KEYWORDS.get(this.#token);
    if (value === undefined) throw this.#error("expected a value");
    return { kind: "scalar", position, value, source: undefined };
  }

  /** Skips comments and white space, whose kinds lie between `number` and `unknown`. */
  #advance(): void {
    do {
      this.#token = this.#scanner.scan();
      const problem = SCAN_ERRORS[this.#scanner.getTokenError()] ?? (this.#isAt("unknown") ? "unexpected characters" : undefined);
      if (problem !== undefined) throw this.#error(problem);
    } while (this.#token > TOKEN.number && this.#token < TOKEN.unknown);
  }

  #isAt(token: keyof typeof TOKEN): boolean {
    return this.#token === TOKEN[token];
  }

  #position(): Position {
    return { line: this.#scanner.getTokenStartLine() + 1, column: this.#scanner.getTokenStartCharacter() + 1 };
  }

  #error(problem: string): DocumentError {
    const remedy = syntaxRemedy(this.#text, this.#scanner.getTokenOffset());
    return new DocumentError({ field: "", position: this.#position(), message: `invalid JSON: ${problem}`, remedy });
  }
}

function syntaxRemedy(text: string, offset: number): string {
  const found = text.slice(offset, offset + 2);
  if (/^(?:[$%]|\{[{%#])/.test(found)) return "This looks like a placeholder: fill in the template first.";
  if (/^['\u2018\u201c\u201d\u201e]/.test(found)) return 'Put strings in plain double quotes (").';
  return "Correct the syntax at this position or just before it.";
}
