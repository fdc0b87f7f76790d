/** Reads the file of `--credentials` or `--http-credentials`. Errors never quote its content. */
import { ConfigError } from "../config/compile.ts";
import { isStructured, parseJson } from "../config/file.ts";
import type { Credential } from "../../security/authentication.ts";
import { readCredentialLines, readCredentials } from "../../security/guests.ts";
import type { Checked } from "../../core/model/checked.ts";
import { loadFileOption } from "../daemons/json-option.ts";

type Passwords = ReadonlyMap<string, Credential>;

/** Rejects with `ConfigError`. */
export async function readPasswords(option: string, given: string): Promise<Passwords> {
  const read = await parsePasswords(await loadFileOption(option, given), given);
  if (!read.ok) throw new ConfigError([`${option}: ${given}: ${read.error}`]);
  return read.value;
}

async function parsePasswords(text: string, path: string): Promise<Checked<Passwords>> {
  if (isStructured(text, path)) {
    const parsed = await parseJson(text, path, { isSecret: true });
    if (!parsed.ok) return parsed;
    // A file named .yaml may hold the plain format, which YAML reads as one string.
    if (typeof parsed.value !== "string") return readCredentials(parsed.value);
  }
  return readCredentialLines(text);
}
