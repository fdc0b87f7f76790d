/** The search paths and environments of the programs that mesarch starts. */
import { withoutSettings } from "../base/without-settings.ts";

/** The host's standard directories. This is also the default PATH of tasks. */
export const SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Returns this process's PATH followed by the system's, for programs that may be installed elsewhere. */
export function searchPath(): string {
  const inherited = process.env["PATH"];
  // An empty entry would stand for the working directory.
  return inherited ? `${inherited}:${SYSTEM_PATH}` : SYSTEM_PATH;
}

/** Returns this process's environment without mesarch's own settings, for programs that the user configures through variables. */
export function userEnvironment(): NodeJS.ProcessEnv {
  return withoutSettings(process.env, "MESARCH_", "OTEL_");
}
