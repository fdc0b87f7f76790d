/** Matches up to the last `@` before the path. If the `:` starts no port, the password contains `/` or `?`, and the very last `@` ends it. */
const USER_INFO = /^(?:[^/?]*@|[^/?:[]*:(?!\d*(?:[/?]|$)).*@)/s;

/**
 * Removes the user, password and query from the URI, or from a string that quotes it. Signed URLs carry their key in the query.
 * A plain path is returned unchanged.
 */
export function uriWithoutSecrets(uri: string, text = uri): string {
  const rest = /:\/\/(.*)/s.exec(uri.trim())?.[1] ?? "";
  const [userInfo = ""] = USER_INFO.exec(rest) ?? [];
  const [query = ""] = /\?.+/s.exec(rest.slice(userInfo.length)) ?? [];
  const plain = userInfo === "" ? text : text.replaceAll(`//${userInfo}`, "//");
  return query === "" ? plain : plain.replaceAll(query, "?…");
}

/** Like `uriWithoutSecrets`, for a service endpoint whose scheme is optional. The query is removed without a placeholder. */
export function endpointWithoutSecrets(endpoint: string): string {
  const scheme = /^[a-z][a-z\d+.-]*:\/\//i.test(endpoint) ? "" : "any://";
  return uriWithoutSecrets(scheme + endpoint)
    .slice(scheme.length)
    .replace(/\?.*/s, "");
}
