/** A JSON or YAML document as a tree whose nodes know their positions. */
import { MesarchError } from "../../../sdk/index.ts";

/** Both numbers start at 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export type Scalar = string | number | boolean | null;

export interface Entry {
  readonly keyPosition: Position | undefined;
  readonly value: DocumentNode;
}

/** A node has no position if it was not read from text. `tag` is one of the YAML tags that the caller of the parser has allowed. */
export type DocumentNode = { readonly position: Position | undefined; readonly tag?: string | undefined } & (
  | { readonly kind: "object"; readonly entries: Map<string, Entry> }
  | { readonly kind: "list"; readonly items: DocumentNode[] }
  /** `source` is how a number or boolean was written: `1.10` must stay "1.10" where a string is expected. */
  | { readonly kind: "scalar"; readonly value: Scalar; readonly source?: string | undefined }
);

/** Bounds the time and memory that one document can take. The YAML parser is about 20 times slower than the JSON parser. */
export const documentLimits = { jsonBytes: 1024 * 1024, yamlBytes: 128 * 1024, depth: 40, nodes: 100_000 } as const;

/** An error or a warning about one place in a document. */
export interface Problem {
  /** For example `container.volumes[0].mode`. Empty for the document as a whole. */
  readonly field: string;
  readonly position: Position | undefined;
  readonly message: string;
  readonly remedy: string;
  /** The warning stays one in `x-mesarch` of a Compose file, where the others are errors. */
  readonly isAdvice?: true;
  /** An unknown field or an invalid value, which the reader has skipped. `apply` refuses it; see mistakes.ts. */
  readonly isMistake?: true;
}

/** Returns "line 3, column 5: cpus: must be a number". */
export function describeProblem({ field, position, message }: Problem): string {
  return [position && `line ${position.line}, column ${position.column}`, field, message].filter(Boolean).join(": ");
}

export class DocumentError extends MesarchError {
  readonly problem: Problem;

  constructor(problem: Problem) {
    super("invalid", describeProblem(problem), { remedy: problem.remedy });
    this.name = "DocumentError";
    this.problem = problem;
  }
}

/** Rejects a document that is too deep or has too many nodes. */
export class NodeBudget {
  #nodes = 0;

  spend(depth: number, position: Position | undefined, count: number = 1): void {
    this.#nodes += count;
    if (depth <= documentLimits.depth && this.#nodes <= documentLimits.nodes) return;
    const message = `the document has more than ${documentLimits.nodes} values or ${documentLimits.depth} levels`;
    throw new DocumentError({ field: "", position, message, remedy: "Split it into smaller documents." });
  }
}

/** Adds an entry to an object. A repeated key is an error, because one of its values would be ignored. */
export function addEntry(entries: Map<string, Entry>, key: string, entry: Entry): void {
  const first = entries.get(key)?.keyPosition;
  if (first !== undefined) {
    const message = `appears twice in one object, first in line ${first.line}`;
    throw new DocumentError({ field: key.slice(0, 100), position: entry.keyPosition, message, remedy: "Remove one of them." });
  }
  entries.set(key, entry);
}

/** Converts plain data, such as a request that a program built, to a tree without positions. */
export function documentOf(value: unknown, budget: NodeBudget = new NodeBudget(), depth: number = 0): DocumentNode {
  budget.spend(depth, undefined);
  const child = (each: unknown): DocumentNode => documentOf(each, budget, depth + 1);
  if (Array.isArray(value)) return { kind: "list", position: undefined, items: value.map(child) };
  if (typeof value !== "object" || value === null) return { kind: "scalar", position: undefined, value: (value ?? null) as Scalar };
  const defined = Object.entries(value).filter(([, each]) => each !== undefined);
  return {
    kind: "object",
    position: undefined,
    entries: new Map(defined.map(([key, each]) => [key, { keyPosition: undefined, value: child(each) }])),
  };
}

/** The inverse of `documentOf`. A decimal such as `1.10` or `007` becomes a string, which readers accept as a number too. */
export function plainValueOf(node: DocumentNode): unknown {
  if (node.kind === "list") return node.items.map(plainValueOf);
  if (node.kind === "object") return Object.fromEntries(Array.from(node.entries, ([key, { value }]) => [key, plainValueOf(value)]));
  const { value, source = String(value) } = node;
  return value === null || typeof value === "string" || source === String(value) ? value : source;
}
