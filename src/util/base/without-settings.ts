/** Removes the variables with these prefixes, so that other programs do not inherit our settings, which may be secret. */
export function withoutSettings(env: Readonly<Record<string, string | undefined>>, ...prefixes: readonly string[]): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !prefixes.some((prefix) => name.startsWith(prefix))));
}
