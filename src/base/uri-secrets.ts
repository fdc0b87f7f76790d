/** Up to the last `@` before the path, or before the end if a password has a `/` or `?` in it: then the `:` begins no port. */
const USER_INFO = /^(?:[^/?]*@|[^/?:[]*:(?!\d*(?:[/?]|$)).*@)/s;

/**
 * The URI, or a text that quotes it, without its user, password and query, where signed links carry their key. A plain path
 * has none of these.
 */
export function uriWithoutSecrets(uri: string, text = uri): string {
  const rest = /:\/\/(.*)/s.exec(uri.trim())?.[1] ?? "";
  const [userInfo = ""] = USER_INFO.exec(rest) ?? [];
  const [query = ""] = /\?.+/s.exec(rest.slice(userInfo.length)) ?? [];
  const plain = userInfo === "" ? text : text.replaceAll(`//${userInfo}`, "//");
  return query === "" ? plain : plain.replaceAll(query, "?…");
}

/** The same for the endpoint of a service, which may lack its scheme. The query is dropped without a trace. */
export function endpointWithoutSecrets(endpoint: string): string {
  const scheme = /^[a-z][a-z\d+.-]*:\/\//i.test(endpoint) ? "" : "any://";
  return uriWithoutSecrets(scheme + endpoint)
    .slice(scheme.length)
    .replace(/\?.*/s, "");
}
