/** Collects the problems of a Compose project, so that the user sees all of them in one run. */
import { DocumentError, type Problem } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { nearest } from "../../util/base/suggest.ts";
import { abridge, MAX_LISTED_PROBLEMS } from "../../util/text/abridge.ts";
import type { SourcePosition } from "./sources.ts";

/** Variables, anchors, `extends`, `include` and env files can each multiply the size of a small file. */
const MAX_EXPANDED_MIB = 32;
/** The translation ends at this many errors, because a wrong file can have one in each line. */
const MAX_ERRORS = 1_000;
/** Twice what a definition can have, because an entry may replace one from an earlier file. */
const MAX_LIST_ENTRIES = 2 * limits.entries;
const FILE_ORDER = new Intl.Collator("en", { numeric: true });

export class Report {
  readonly #errors: Problem[] = [];
  readonly #maxErrors: number;
  readonly warnings: Problem[] = [];
  /** The first error of each value whose variables could not be replaced, by its location. */
  readonly #unresolved = new Map<string, Problem>();
  /** The first variable of each value that is not set, by the value's location. */
  readonly #unset = new Map<string, string>();
  #expanded = 0;

  /** Pass `Infinity` if the errors will not refuse the project. */
  constructor(maxErrors: number = MAX_ERRORS) {
    this.#maxErrors = maxErrors;
  }

  get errors(): readonly Problem[] {
    return this.#errors;
  }

  /** Too many errors end the translation immediately. */
  addError(problem: Problem): void {
    if (this.#errors.push(problem) >= this.#maxErrors) this.check();
  }

  /** Counts text that the translation produces or reads again. Too much of it ends the translation immediately. */
  spend({ path, node }: Field, length: number): void {
    this.#expanded += length;
    if (this.#expanded <= MAX_EXPANDED_MIB * 2 ** 20) return;
    const message = `the files expand to more than ${MAX_EXPANDED_MIB} MiB`;
    const remedy = "Use shorter values, or repeat them less often.";
    throw new MesarchError("invalid", describeProblems([{ field: path, position: node.position, message, remedy }])[0]!);
  }

  /** Records the `DocumentError` that `read` throws, and then returns undefined. */
  attempt<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      this.addError(error.problem);
      return undefined;
    }
  }

  /** Like `attempt`, but `check` omits later errors about the same value: they concern its YAML aliases or its raw `${…}` text. */
  attemptInterpolation(expand: () => string): string | undefined {
    const text = this.attempt(expand);
    if (text !== undefined) return text;
    const problem = this.errors.at(-1)!;
    if (!this.#unresolved.has(locationOf(problem))) this.#unresolved.set(locationOf(problem), problem);
    return undefined;
  }

  recordUnset({ node }: Field, variable: string): void {
    if (!this.#unset.has(locationOf(node))) this.#unset.set(locationOf(node), variable);
  }

  /** Returns a variable in this value that is not set, and has no default. */
  unsetIn({ node }: Field): string | undefined {
    return this.#unset.get(locationOf(node));
  }

  refuse(field: Field, message: string, remedy: string): void {
    this.attempt(() => field.refuse(message, remedy));
  }

  /** Between braces, YAML reads `replicas:3` as a key without a value, which would count as absent. */
  refuseJoinedKeys({ node, path }: Field): void {
    for (const [key, { keyPosition, value }] of node.kind === "object" ? node.entries : []) {
      if (!isNull({ node: value }) || !key.includes(":")) continue;
      const field = new Field({ ...value, position: keyPosition }, [path, key.slice(0, 100).split(":", 1)[0]].filter(Boolean).join("."));
      this.refuse(field, "has no value, and so no effect", "Put a space after the colon.");
    }
  }

  /** Unlike `Field.warn`, this keeps any number of warnings. */
  warn({ path, node }: Field, message: string, remedy: string): void {
    this.warnings.push({ field: path, position: node.position, message, remedy });
  }

  /** Reads the entries of a list, and leaves out those that are refused. */
  list<T>(field: Field, read: (entry: Field) => T): NonNullable<T>[] {
    return field
      .list(MAX_LIST_ENTRIES)
      .map((entry) => this.attempt(() => read(entry)))
      .filter((each) => each !== undefined && each !== null);
  }

  /** Reads an object, and then refuses each key that `read` did not ask for, except those that begin with `x-`. */
  object<T>(field: Field, read: (keys: Keys) => T): T {
    const keys = new Keys(field, this);
    const result = read(keys);
    keys.refuseUnknown();
    return result;
  }

  /** Throws "invalid" with the errors, if there are any. */
  check(): void {
    const lines = describeProblems(this.errors.map((problem) => this.#unresolved.get(locationOf(problem)) ?? problem));
    if (lines.length === 0) return;
    const heading = `there are ${this.#errors.length >= this.#maxErrors ? "at least " : ""}${lines.length} problems:`;
    throw new MesarchError("invalid", lines.length === 1 ? lines[0]! : [heading, ...abridge(lines)].join("\n  "));
  }

  /** Returns a line for each warning. Each kind is abridged separately, so that a frequent one hides no other. */
  describeWarnings(): string[] {
    const kinds = Array.from(Map.groupBy(this.warnings, ({ remedy }) => remedy).values(), describeProblems);
    const listed = kinds.flatMap((lines) => lines.slice(0, MAX_LISTED_PROBLEMS)).sort(FILE_ORDER.compare);
    const omitted = kinds.map((lines) => lines.slice(MAX_LISTED_PROBLEMS)).filter((lines) => lines.length > 0);
    return [...listed, ...omitted.map(([first, ...others]) => (others.length === 0 ? first! : `${first} (and ${others.length} more of this kind)`))];
  }
}

/** The keys of one object. A key whose value is null counts as absent. */
export class Keys {
  readonly self: Field;
  readonly #report: Report;
  readonly #fields: ReadonlyMap<string, Field>;
  readonly #known = new Set<string>();

  constructor(self: Field, report: Report) {
    this.self = self;
    this.#report = report;
    this.#fields = new Map(isNull(self) ? [] : self.entries(Infinity));
  }

  get(name: string): Field | undefined {
    this.#known.add(name);
    return this.#fields.get(name);
  }

  require(name: string): Field {
    return this.get(name) ?? this.self.refuse(`needs ${name}`, "Add it.");
  }

  /** Returns undefined if the key is absent or its value is refused. */
  read<T>(name: string, read: (field: Field) => T): T | undefined {
    const field = this.get(name);
    return field && this.#report.attempt(() => read(field));
  }

  list<T>(name: string, read: (entry: Field) => T): NonNullable<T>[] {
    return this.read(name, (field) => this.#report.list(field, read)) ?? [];
  }

  /** Reads a mapping of one service, whose keys the user chooses. */
  entries(name: string): [name: string, value: Field][] {
    return this.read(name, (field) => entriesOf(field, MAX_LIST_ENTRIES)) ?? [];
  }

  object<T>(name: string, read: (keys: Keys) => T): T | undefined {
    return this.read(name, (field) => this.#report.object(field, read));
  }

  flag(name: string): boolean | undefined {
    return this.read(name, (field) => field.boolean());
  }

  /** Only for keys that change neither what runs nor what is exposed. */
  ignore(...names: readonly string[]): void {
    for (const name of names) this.#known.add(name);
  }

  unsupported(name: string, remedy: string): void {
    this.read(name, (field) => field.isEmpty || field.refuse("is not supported", remedy));
  }

  withoutEffect(name: string, explanation: string): void {
    this.read(name, (field) => this.#report.warn(field, "has no effect", explanation));
  }

  refuseUnknown(): void {
    this.#report.refuseJoinedKeys(this.self);
    for (const [name, field] of this.#fields) {
      if (this.#known.has(name)) continue;
      const meant = nearest(name.slice(0, 64), this.#known);
      if (name === "x-mesarch") this.#report.refuse(field, "has no meaning here", "Move it to a service, a volume or the top level.");
      else if (!name.startsWith("x-") || meant === "x-mesarch") {
        this.#report.refuse(field, "is not a known key", meant ? `Did you mean ${meant}?` : "Check its indentation, or remove it.");
      }
    }
  }
}

export function isNull({ node }: Pick<Field, "node">): boolean {
  return node.kind === "scalar" && node.value === null;
}

/** Unlike `Field.entries`, this includes the entries without a value, as in `volumes: { data: }`. */
export function entriesOf(field: Field, maxEntries: number = Infinity): [name: string, value: Field][] {
  if (field.node.kind !== "object" || field.node.entries.size > maxEntries) return field.entries(maxEntries);
  return Array.from(field.node.entries, ([name, { value }]) => [name, new Field(value, `${field.path}.${name}`)]);
}

/** Returns one of `entriesOf`, in constant time. */
export function entryOf(field: Field, name: string): Field | undefined {
  if (field.node.kind !== "object") return new Map(entriesOf(field)).get(name);
  const value = field.node.entries.get(name)?.value;
  return value && new Field(value, `${field.path}.${name}`);
}

/** Returns one line for each problem, in the order of the files: `compose.yaml:4:5: services.web.build: …`. */
export function describeProblems(problems: readonly Problem[]): string[] {
  const lines = problems.map(({ field, position, message, remedy }) => {
    const location = locationOf({ position });
    return printable(`${[location, field, message].filter(Boolean).join(": ")}. ${remedy}`);
  });
  return [...new Set(lines)].sort(FILE_ORDER.compare);
}

function locationOf({ position }: Pick<Problem, "position">): string {
  const { file, line, column } = (position ?? {}) as Partial<SourcePosition>;
  return [file, line, column].filter(Boolean).join(":");
}
