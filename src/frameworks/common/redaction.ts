/** Hides secrets in a definition from callers that may view it, but not read its secrets. */

export const HIDDEN = "(hidden)";
/** What `uriWithoutSecrets` leaves of a query. */
export const HIDDEN_QUERY = "?…";

/** Docker's `env` and `env-file` parameters can hold what an environment holds. */
export function parametersWithoutSecrets(parameters: readonly { readonly key: string; readonly value: string }[]): { key: string; value: string }[] {
  return parameters.map(({ key, value }) => ({ key, value: /^-*(?:e|env)\b/i.test(key.trim()) ? HIDDEN : value }));
}
