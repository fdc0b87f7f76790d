/**
 * Validates a parsed configuration file member by member, and reports each error with its path. Scalars may arrive as
 * strings, so "true" counts as true.
 *
 *     readConfigTree({ limits: [{ principal: "ads", qps: -1 }] }, (root) => …)    // "limits[0].qps: must be a number greater than 0"
 */
import { printable } from "../../util/base/printable.ts";
import { suggestion } from "../../util/base/suggest.ts";
import { accept, type Checked, refuse } from "./checked.ts";

class InvalidValueError extends Error {}

export class ConfigNode {
  readonly #value: unknown;
  readonly #path: string;

  constructor(value: unknown, path: string) {
    this.#value = value;
    this.#path = path;
  }

  /** Rejects members that are not in `known`. A null member counts as absent. */
  members<const N extends string>(known: readonly N[]): { readonly [K in N]?: ConfigNode } {
    const value = this.#value;
    if (typeof value !== "object" || value === null || Array.isArray(value)) return this.fail("must be an object, as {…}");
    const unknown = Object.keys(value).find((name) => !known.includes(name as N));
    if (unknown !== undefined) this.fail(`there is no member "${printable(unknown).slice(0, 100)}"${suggestion(unknown.slice(0, 100), known)}`);
    const given = Object.entries(value).filter(([, each]) => each !== null);
    return Object.fromEntries(given.map(([name, each]) => [name, new ConfigNode(each, this.#path === "" ? name : `${this.#path}.${name}`)])) as {
      readonly [K in N]?: ConfigNode;
    };
  }

  /** The members of an object whose names are free. */
  entries(): [name: string, node: ConfigNode][] {
    const names = Object.keys(this.#value ?? {});
    const members = this.members(names);
    return names.map((name) => [name, members[name] ?? this.fail(`${printable(name)} has no value`)]);
  }

  items(): ConfigNode[] {
    if (!Array.isArray(this.#value)) return this.fail("must be a list, as […]");
    return this.#value.map((each, i) => new ConfigNode(each, `${this.#path}[${i}]`));
  }

  text(): string {
    const value = this.#value;
    return typeof value === "string" || typeof value === "number" || typeof value === "boolean" ? String(value) : this.fail("must be a string");
  }

  isTrue(): boolean {
    const text = this.text();
    return text === "true" || (text === "false" ? false : this.fail("must be true or false"));
  }

  /** Returns a finite number greater than 0. */
  amount(): number {
    const value = Number(this.text() || NaN);
    return value > 0 && value < Infinity ? value : this.fail("must be a number greater than 0");
  }

  /** Throws an error that names the path of this node. */
  fail(message: string): never {
    throw new InvalidValueError(this.#path === "" ? message : `${this.#path}: ${message}`);
  }
}

export function readConfigTree<T>(value: unknown, read: (root: ConfigNode) => T): Checked<T> {
  try {
    return accept(read(new ConfigNode(value, "")));
  } catch (error) {
    if (error instanceof InvalidValueError) return refuse(error.message);
    throw error;
  }
}
