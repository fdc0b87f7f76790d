/** Warns about options that a function does not have. JavaScript accepts them silently, and so does TypeScript when Node runs it unchecked. */
import { nearest } from "../util/base/suggest.ts";

type KeysOf<T> = T extends readonly (infer Element)[] ? KeysOf<Element> : T extends object ? keyof T : never;
type ValueOf<T, Key> = T extends readonly (infer Element)[] ? ValueOf<Element, Key> : T extends unknown ? T[Key & keyof T] : never;

/** Every key of `T`, or of its elements. The value is `true`, or the table of the options that are nested there. */
export type KeyTable<T> = { readonly [Key in KeysOf<T>]: true | KeyTable<ValueOf<T, Key>> };

interface AnyTable {
  readonly [key: string]: true | AnyTable;
}

/** A program may compute its keys, so only this many warnings are given and remembered. */
const MAX_WARNINGS = 200;
const MAX_KEY_LENGTH = 64;
/** A shorter common beginning is no evidence that two names are related. */
const MIN_PREFIX_LENGTH = 3;

const warned = new Set<string>();

/**
 * Emits a process warning for each unknown key, once for each function and key. It never throws. The call compiles only if `table` has
 * exactly the keys of the type of `given`.
 */
export function checkOptions<T, Table extends KeyTable<T>>(
  functionName: string,
  given: T,
  table: Table & Record<Exclude<keyof Table, KeysOf<T>>, never>,
): void {
  check(functionName, "", given, table as AnyTable);
}

/** Returns only the options in `table`, for a function that passes some of its options on to another one. */
export function pickOptions<T extends object, Key extends keyof T>(given: T, table: Readonly<Record<Key, unknown>>): Pick<T, Key> {
  const keys = (Object.keys(table) as Key[]).filter((key) => key in given);
  return Object.fromEntries(keys.map((key) => [key, given[key]])) as Pick<T, Key>;
}

function check(functionName: string, path: string, given: unknown, table: AnyTable): void {
  if (typeof given !== "object" || given === null) return;
  const objects: readonly unknown[] = Array.isArray(given) ? given : [given];
  for (const each of objects) {
    if (typeof each !== "object" || each === null) continue;
    for (const key of Object.keys(each)) {
      const known = Object.hasOwn(table, key) ? table[key]! : undefined;
      if (known === undefined) warn(functionName, path, key.slice(0, MAX_KEY_LENGTH), table);
      else if (known !== true) check(functionName, `${path}${key}.`, (each as Record<string, unknown>)[key], known);
    }
  }
}

function warn(functionName: string, path: string, key: string, table: AnyTable): void {
  // Settings that were read from a newer master and are passed back have this key.
  if (key === "_unknownFields") return;
  const message = `${functionName} has no option ${JSON.stringify(path + key)}`;
  if (warned.size >= MAX_WARNINGS || warned.has(message)) return;
  warned.add(message);
  const meant = suggest(key, table);
  const advice =
    meant === undefined
      ? `Its options are ${Object.keys(table)
          .map((each) => path + each)
          .join(", ")}.`
      : `Did you mean "${path}${meant}"?`;
  process.emitWarning(`${message}. ${advice}`, { type: "MesarchWarning", code: "MESARCH_UNKNOWN_OPTION" });
}

/** Prefers the same name among nested options, then a similar name here, then a similar one among nested options. */
function suggest(key: string, table: AnyTable): string | undefined {
  const nested = Object.entries(table).flatMap(([parent, inner]) => (inner === true ? [] : [{ parent, keys: Object.keys(inner) }]));
  const among = (find: (keys: string[]) => string | undefined): string | undefined =>
    nested.flatMap(({ parent, keys }) => [find(keys)].filter(Boolean).map((found) => `${parent}.${found}`))[0];
  return among((keys) => keys.find((each) => each === key)) ?? similar(key, Object.keys(table)) ?? among((keys) => similar(key, keys));
}

/** Finds a typing error, a missing or different unit as in `timeoutSeconds`, or an abbreviation as in `mem`. */
function similar(key: string, known: readonly string[]): string | undefined {
  const given = stem(key);
  const sharesPrefix = (other: string): boolean =>
    Math.min(given.length, other.length) >= MIN_PREFIX_LENGTH && (other.startsWith(given) || given.startsWith(other));
  return known.find((each) => stem(each) === given) ?? nearest(key, known) ?? known.find((each) => sharesPrefix(stem(each)));
}

function stem(key: string): string {
  return key
    .toLowerCase()
    .replace(/[_-]/g, "")
    .replace(/(?<=.)(?:ms|seconds)$/, "");
}
