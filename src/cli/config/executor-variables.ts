/** The value of `--executor-environment-variables`: a JSON object of strings, as in Mesos. */

/** Returns the problem, if any. It never contains a value, which may be a secret. */
export function checkVariables(json: string): string | undefined {
  const parsed = parse(json);
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) return 'it must be a JSON object, such as {"TZ": "UTC"}';
  for (const [name, value] of Object.entries(parsed)) {
    if (!/^[^=\0]+$/.test(name)) return `${JSON.stringify(name)} is not a name for a variable`;
    if (typeof value !== "string" || value.includes("\0")) return `the value of ${name} must be a string without NUL characters`;
  }
  return undefined;
}

/** Takes a value that `checkVariables` has accepted. */
export function variablesOf(json: string = "{}"): Record<string, string> {
  return JSON.parse(json) as Record<string, string>;
}

/** For `--show-config` and `/flags`. */
export function withoutValues(json: string): string {
  return JSON.stringify(Object.fromEntries(Object.keys(variablesOf(json)).map((name) => [name, "…"])));
}

function parse(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}
