/** What options name as those of Mesos do: a path, file:///path, or the JSON itself. */
import { readFile } from "node:fs/promises";
import { fileTrouble } from "../../base/file-errors.ts";
import { savedText } from "../../base/saved-text.ts";
import { ConfigError } from "../../config/compile.ts";
import { type ParseOptions, parseJson } from "../../config/file.ts";
import type { Checked } from "../../model/checked.ts";

/** Rejects with `ConfigError`, which says where it is wrong. */
export async function givenJson<T>(option: string, given: string, read: (value: unknown) => Checked<T>, options?: ParseOptions): Promise<T> {
  const isJson = given.startsWith("{");
  const value = await (isJson ? parseJson(given, "", options) : parseJson(await givenFile(option, given), given, options));
  const checked = value.ok ? read(value.value) : value;
  if (checked.ok) return checked.value;
  throw new ConfigError([`${option}: ${isJson ? "" : `${pathOf(given)}: `}${checked.error}`]);
}

/** Rejects with `ConfigError`. */
export async function givenFile(option: string, given: string): Promise<string> {
  return readFile(pathOf(given))
    .then(savedText)
    .catch((error: unknown) => {
      throw new ConfigError([`${option}: ${pathOf(given)} cannot be read: ${fileTrouble(error)}`]);
    });
}

export function pathOf(given: string): string {
  return given.replace(/^file:\/\//, "");
}
