/** Reads options whose value is, as in Mesos, a path, a file:///path URL or inline JSON. */
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { ConfigError } from "../config/compile.ts";
import { type ParseOptions, parseJson } from "../config/file.ts";
import type { Checked } from "../../core/model/checked.ts";

/** Parses the option's JSON and validates it with `read`. Rejects with a `ConfigError` that locates the mistake. */
export async function loadJsonOption<T>(option: string, source: string, read: (value: unknown) => Checked<T>, options?: ParseOptions): Promise<T> {
  const isJson = source.startsWith("{");
  const value = await (isJson ? parseJson(source, "", options) : parseJson(await loadFileOption(option, source), source, options));
  const checked = value.ok ? read(value.value) : value;
  if (checked.ok) return checked.value;
  throw new ConfigError([`${option}: ${isJson ? "" : `${optionPath(source)}: `}${checked.error}`]);
}

/** Returns the text of the file that an option names. Rejects with `ConfigError` if it cannot be read. */
export async function loadFileOption(option: string, source: string): Promise<string> {
  return readBounded(optionPath(source))
    .then(decodeTextFile)
    .catch((error: unknown) => {
      throw new ConfigError([`${option}: ${optionPath(source)} cannot be read: ${fileTrouble(error)}`]);
    });
}

export function optionPath(source: string): string {
  return source.replace(/^file:\/\//, "");
}
