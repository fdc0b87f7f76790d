/** The factor by which tests lengthen fixed timeouts. It describes the machine, so child processes inherit it. */
export const TIMEOUT_SCALE_VARIABLE = "MESARCH_TEST_TIMEOUT_SCALE";

/** Removes the variables with these prefixes, so that other programs do not inherit our settings, which may be secret. */
export function withoutSettings(env: Readonly<Record<string, string | undefined>>, ...prefixes: readonly string[]): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(env).filter(([name]) => name === TIMEOUT_SCALE_VARIABLE || !prefixes.some((prefix) => name.startsWith(prefix))),
  );
}
