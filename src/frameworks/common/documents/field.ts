/** Typed access to the fields of a document. Every method throws `DocumentError` with the field's path and position. */
import { nearest } from "../../../util/base/suggest.ts";
import { DocumentError, type DocumentNode, type Entry, type Position, type Problem } from "./document.ts";
import { synonymOf } from "./synonyms.ts";

const MAX_WARNINGS = 50;
const DEFAULT_STRING_LENGTH = 4_096;

const openObjects = new WeakMap<DocumentError, Fields[]>();

/** Returns the objects that were being read when the error was thrown, from the innermost. */
export function objectsAround(error: DocumentError): readonly Fields[] {
  return openObjects.get(error) ?? [];
}

export interface NumberRange {
  /** Default 0. */
  readonly min?: number;
  readonly max: number;
}

export class Field {
  readonly node: DocumentNode;
  readonly path: string;
  /** Shared by all fields of a document. */
  readonly warnings: Problem[];

  constructor(node: DocumentNode, path: string = "", warnings: Problem[] = []) {
    this.node = node;
    this.path = path;
    this.warnings = warnings;
  }

  refuse(message: string, remedy: string): never {
    throw new DocumentError({ field: this.path, position: this.node.position, message, remedy });
  }

  warn(message: string, remedy: string, position: Position | undefined = this.node.position): void {
    this.addWarning({ field: this.path, position, message, remedy });
  }

  /** For a value that an earlier release has accepted in silence, and that therefore must not be refused anywhere. */
  advise(message: string, remedy: string): void {
    this.addWarning({ field: this.path, position: this.node.position, message, remedy, isAdvice: true });
  }

  /** For a field that the reader skips. `apply` refuses it, and the APIs of Marathon and Chronos warn. */
  reportMistake(message: string, remedy: string): void {
    this.addWarning({ field: this.path, position: this.node.position, message, remedy, isMistake: true });
  }

  addWarning(problem: Problem): void {
    if (this.warnings.length < MAX_WARNINGS || (problem.isMistake === true && this.hasRoomForMistake)) this.warnings.push(problem);
  }

  /** The first mistake is always recorded, so that harmless warnings cannot hide it. */
  get hasRoomForMistake(): boolean {
    return this.warnings.length < MAX_WARNINGS || !this.warnings.some(({ isMistake }) => isMistake === true);
  }

  /** Whether the value is null, "", [], or an object whose fields are all null. `{ a:b }` is a mistake, and not empty. */
  get isEmpty(): boolean {
    const { node } = this;
    if (node.kind === "scalar") return node.value === null || node.value === "";
    return node.kind === "list" ? node.items.length === 0 : node.entries.entries().every(([key, { value }]) => isNull(value) && !key.includes(":"));
  }

  /** Also accepts a number or a boolean, as it was written. */
  string(maxLength: number = DEFAULT_STRING_LENGTH): string {
    const { node } = this;
    if (node.kind !== "scalar" || node.value === null) return this.#wrongType("a string", "Write the value in quotes.");
    const text = typeof node.value === "string" ? node.value : (node.source ?? String(node.value));
    if (text.length > maxLength) this.refuse(`is longer than ${maxLength} characters`, "Shorten it.");
    if (text.includes("\0") || !text.isWellFormed()) this.refuse("contains a NUL character or invalid Unicode", "Remove that character.");
    return text;
  }

  /** Also accepts a decimal number in quotes. */
  number({ min = 0, max }: NumberRange): number {
    const given = this.node.kind === "scalar" ? this.node.value : null;
    const isNumeric = typeof given === "string" && given.length < 40 && /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)$/.test(given.trim());
    const value = isNumeric ? Number(given) : given;
    if (typeof value !== "number") return this.#wrongType("a number", "Write a plain number such as 2 or 0.5, without a unit or placeholder.");
    if (!(value >= min && value <= max)) this.refuse(`must be between ${min} and ${max}, but is ${value}`, "Choose a value in that range.");
    // Adding zero turns -0 into 0.
    return value + 0;
  }

  integer(range: NumberRange): number {
    const value = this.number(range);
    return Number.isInteger(value) ? value : this.refuse(`must be a whole number, but is ${value}`, "Remove the fraction.");
  }

  /** Also accepts "true" and "false" in quotes, and YAML 1.1's yes, no, on and off. */
  boolean(): boolean {
    const text = this.node.kind === "scalar" ? String(this.node.value).toLowerCase() : "";
    if (["true", "yes", "on"].includes(text)) return true;
    return ["false", "no", "off"].includes(text) ? false : this.#wrongType("true or false", "Write true or false.");
  }

  /** Ignores case. */
  oneOf<const T extends string>(choices: readonly T[]): T {
    const text = this.string(100);
    const found = choices.find((choice) => choice.toLowerCase() === text.trim().toLowerCase());
    return found ?? this.refuse(`${JSON.stringify(text)} is not supported`, `Use one of ${choices.join(", ")}.`);
  }

  list(maxItems: number): Field[] {
    if (this.node.kind !== "list") return this.#wrongType("a list", "Put the value in square brackets.");
    if (this.node.items.length > maxItems) this.refuse(`has more than ${maxItems} entries`, "Remove some entries.");
    return this.node.items.map((item, index) => new Field(item, `${this.path}[${index}]`, this.warnings));
  }

  /** The entries of an object whose keys the user chooses. Entries that are null are left out. */
  entries(maxEntries: number): [key: string, value: Field][] {
    const entries = this.#entries();
    if (entries.size > maxEntries) this.refuse(`has more than ${maxEntries} entries`, "Remove some entries.");
    for (const [key, entry] of entries) if (isNull(entry.value) && key.includes(":")) reportJoinedEntry(this, key, entry);
    return [...entries].filter(([, { value }]) => !isNull(value)).map(([key, { value }]) => [key, childOf(this, key, value)]);
  }

  /** Reads an object with fixed field names, and then reports each field that `read` did not ask for. */
  object<T>(read: (fields: Fields) => T): T {
    const fields = new Fields(this, this.#entries());
    try {
      const result = read(fields);
      fields.reportUnknown();
      return result;
    } catch (error) {
      if (error instanceof DocumentError) openObjects.set(error, [...objectsAround(error), fields]);
      throw error;
    }
  }

  /** Whether this is an object with a field of this name that is not null. */
  has(name: string): boolean {
    const entry = this.node.kind === "object" ? this.node.entries.get(name) : undefined;
    return entry !== undefined && !isNull(entry.value);
  }

  #entries(): Map<string, Entry> {
    return this.node.kind === "object" ? this.node.entries : this.#wrongType("an object", "Write it as { name: value, … }.");
  }

  /** The message never quotes the value, which may be a password. */
  #wrongType(expected: string, remedy: string): never {
    const { node } = this;
    const found = node.kind === "scalar" ? (node.value === null ? "null" : `a ${typeof node.value}`) : node.kind === "list" ? "a list" : "an object";
    return this.refuse(`must be ${expected}, but is ${found}`, remedy);
  }
}

/** The fields of one object. A field that is null counts as absent. */
export class Fields {
  readonly self: Field;
  readonly #entries: ReadonlyMap<string, Entry>;
  readonly #known = new Set<string>();

  constructor(self: Field, entries: ReadonlyMap<string, Entry>) {
    this.self = self;
    this.#entries = entries;
  }

  get(name: string): Field | undefined {
    this.#known.add(name);
    const node = this.#entries.get(name)?.value;
    return node === undefined || isNull(node) ? undefined : childOf(this.self, name, node);
  }

  /** Like `get`, but "", [] and {} count as absent, too. */
  nonEmpty(name: string): Field | undefined {
    const field = this.get(name);
    return field?.isEmpty ? undefined : field;
  }

  require(name: string): Field {
    const field = this.nonEmpty(name);
    if (field !== undefined) return field;
    return childOf(this.self, name, this.#entries.get(name)?.value ?? this.self.node).refuse("is missing or empty", "Add it.");
  }

  /** Accepts fields that have no effect, such as those that a server adds to its responses. */
  ignore(...names: readonly string[]): void {
    for (const name of names) this.#known.add(name);
  }

  /** Refuses a field that would change what runs, unless it is empty. */
  unsupported(name: string, remedy: string): void {
    this.nonEmpty(name)?.refuse("is not supported", remedy);
  }

  /** Reports fields that belong to another object. */
  misplaced(names: readonly string[], home: string): void {
    for (const name of names) this.nonEmpty(name)?.reportMistake("has no effect here", `Move it to ${home}.`);
  }

  /** The fields that have not been asked for so far. Names that begin with `x-` are left to the user. */
  unknownNames(): string[] {
    return [...this.#entries.keys()].filter((name) => !this.#known.has(name) && (!name.startsWith("x-") || name === "x-mesarch"));
  }

  reportUnknown(): void {
    for (const name of this.unknownNames()) {
      if (!this.self.hasRoomForMistake) return;
      if (this.self.has(name)) this.self.addWarning(this.unknownField(name));
    }
    for (const [name, entry] of this.#entries) if (isNull(entry.value) && /^\d|:/.test(name)) reportJoinedEntry(this.self, name, entry);
  }

  /** @param otherNames are suggested if no field that was asked for is similar. */
  unknownField(name: string, otherNames: Iterable<string> = []): Problem {
    const { keyPosition, value } = this.#entries.get(name)!;
    const meant = name.length > 64 ? undefined : (synonymOf(name, this.#known) ?? nearest(name, this.#known) ?? nearest(name, otherNames));
    const removal =
      name === "x-mesarch" ? "Move its fields up one level: only Compose files have this key." : "Remove it, or begin its name with x-.";
    return {
      field: childOf(this.self, name, value).path,
      position: keyPosition ?? value.position,
      message: "is unknown and has no effect",
      remedy: meant === undefined ? removal : `Did you mean ${meant}?`,
      isMistake: true,
    };
  }
}

/** Between braces, YAML reads `seconds:300` as a name without a value, and likewise the `05` of `0,05`. The value may be a password. */
function reportJoinedEntry(parent: Field, key: string, { keyPosition, value }: Entry): void {
  const remedy = key.includes(":") ? "Put a space after the colon." : "Write numbers without a comma, as in 0.05 or 1000.";
  childOf(parent, key.split(":", 1)[0]!, { ...value, position: keyPosition }).reportMistake("has no value, and so no effect", remedy);
}

function isNull(node: DocumentNode): boolean {
  return node.kind === "scalar" && node.value === null;
}

function childOf(parent: Field, key: string, node: DocumentNode): Field {
  const name = key.slice(0, 100);
  return new Field(node, parent.path === "" ? name : `${parent.path}.${name}`, parent.warnings);
}
