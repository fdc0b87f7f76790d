/** Where commands keep who their user is. */
import { existsSync, mkdirSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { MesarchError } from "../../base/errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Undefined where there is no home. */
function identityPath({ XDG_CONFIG_HOME: given = "", HOME: home = "" }: Environment): string | undefined {
  const folder = isAbsolute(given) ? given : join(home, ".config");
  return isAbsolute(folder) ? join(folder, "mesarch", "identity.pem") : undefined;
}

/** That of the last login, if there was one. */
export function userIdentity(given: string | undefined, env: Environment): string | undefined {
  if (given !== undefined) return given;
  const path = identityPath(env);
  return path !== undefined && existsSync(path) ? path : undefined;
}

/** Where a login writes it. */
export function newUserIdentity(given: string | undefined, env: Environment): string {
  const path = given ?? identityPath(env);
  if (path === undefined)
    throw new MesarchError("invalid", "there is no home directory to store the identity in", { remedy: "Specify a file with --identity." });
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  return path;
}
