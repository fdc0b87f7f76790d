/**
 * The lists of the addresses and users that may use a route. They are entries of one map, which HAProxy searches by prefix:
 *
 *     9f3c…:32:0000101001     the list 9f3c… has 10.64.0.0/10: the width of an address, and the bits that it must begin with
 *     41d7…:A17C…             the list 41d7… has the user and password with this digest
 *
 * A list is named by a hash of its content, so it never changes. The worker gets it before a route names it, and one command then changes
 * that route together with its protection.
 */
import { hash } from "node:crypto";
import { parseRange } from "../frameworks/routing/address-ranges.ts";
import { memoized } from "../util/base/memoized.ts";
import type { Control } from "./haproxy/control.ts";
import { ACCESS_MAP } from "./haproxy/names.ts";

export interface AccessList {
  readonly id: string;
  readonly items: readonly string[];
}

/** By id. */
export type AccessLists = ReadonlyMap<string, AccessList>;

const ID_LENGTH = 32;
/** This many fit into the smallest buffer of HAProxy. */
const LINES_PER_COMMAND = 100;
/** A few unused lists are not worth a new version of the map. */
export const MIN_UNUSED_LISTS = 32;
const LISTS_PER_STEP = 64;

const listOf = (items: readonly string[]): AccessList => ({ id: hash("sha256", items.join()).slice(0, ID_LENGTH), items });

export const userList = memoized(listOf);
export const addressList = memoized((ranges: readonly string[]): AccessList =>
  listOf(ranges.map((range) => parseRange(range)!).map(({ family, prefix }) => `${family === 4 ? 32 : 128}:${prefix}`)),
);

export const mapLines = ({ id, items }: AccessList): string[] => items.map((item) => `${id}:${item} 1`);

/**
 * Keeps a worker's map up to date. It deletes no entry, because HAProxy 2.6 would search the whole map for each, and because a request
 * may just have read the previous value of its route. When most lists are unused, it builds a new version of the map instead.
 */
export class AccessMap {
  readonly #control: Pick<Control, "run" | "prepareMap">;
  #ids: Set<string>;
  /** The version that is being built, which requests do not see yet. */
  #next: { readonly version: string; readonly ids: Set<string> } | undefined;

  constructor(control: Pick<Control, "run" | "prepareMap">, lists: AccessLists) {
    this.#control = control;
    this.#ids = new Set(lists.keys());
  }

  /** Call it before the routes change from those with the lists `current` to those with `wanted`. */
  async update(current: AccessLists, wanted: AccessLists): Promise<void> {
    await this.#compact(current);
    for (const list of wanted.values()) {
      await this.#add(list, this.#ids, ACCESS_MAP);
      if (this.#next !== undefined && !current.has(list.id)) await this.#add(list, this.#next.ids, `@${this.#next.version} ${ACCESS_MAP}`);
    }
  }

  /** Each call copies only some lists, so that a large map delays no change for long. */
  async #compact(current: AccessLists): Promise<void> {
    if (this.#next === undefined && this.#ids.size < 2 * current.size + MIN_UNUSED_LISTS) return;
    const { version, ids } = (this.#next ??= { version: await this.#control.prepareMap(ACCESS_MAP), ids: new Set() });
    const missing = [...current.values()].filter(({ id }) => !ids.has(id));
    for (const list of missing.slice(0, LISTS_PER_STEP)) await this.#add(list, ids, `@${version} ${ACCESS_MAP}`);
    if (missing.length > LISTS_PER_STEP) return;
    await this.#control.run({ line: `commit map @${version} ${ACCESS_MAP}` });
    this.#ids = ids;
    this.#next = undefined;
  }

  async #add(list: AccessList, ids: Set<string>, target: string): Promise<void> {
    if (ids.has(list.id)) return;
    const lines = mapLines(list);
    for (let from = 0; from < lines.length; from += LINES_PER_COMMAND) {
      await this.#control.run({ line: `add map ${target}`, payload: lines.slice(from, from + LINES_PER_COMMAND).join("\n") });
    }
    ids.add(list.id);
  }
}
