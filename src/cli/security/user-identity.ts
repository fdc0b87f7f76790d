/** Locates the identity file of the CLI's user. */
import { existsSync, mkdirSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns undefined if there is no home directory. */
function identityPath({ XDG_CONFIG_HOME: configured = "", HOME: home = "" }: Environment): string | undefined {
  const folder = isAbsolute(configured) ? configured : join(home, ".config");
  return isAbsolute(folder) ? join(folder, "mesarch", "identity.pem") : undefined;
}

/** Returns the configured path, or else the identity file of the last login if it exists. */
export function userIdentity(configured: string | undefined, env: Environment): string | undefined {
  if (configured !== undefined) return configured;
  const path = identityPath(env);
  return path !== undefined && existsSync(path) ? path : undefined;
}

/** Returns the path to which a login writes the identity, and creates its directory. */
export function newUserIdentity(configured: string | undefined, env: Environment): string {
  const path = configured ?? identityPath(env);
  if (path === undefined)
    throw new MesarchError("invalid", "there is no home directory to store the identity in", { remedy: "Specify a file with --identity." });
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  return path;
}
