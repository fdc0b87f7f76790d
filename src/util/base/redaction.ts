/** Removes secrets from strings. `core/model/redaction` says which fields of definitions and tasks get these functions. */

/** The placeholder for a value. */
export const HIDDEN = "(hidden)";
/** The placeholder for the query of a URL or a path. */
export const HIDDEN_QUERY = "?…";

/** Matches up to the last `@` before the path. If the `:` starts no port, the password contains `/` or `?`, and the very last `@` ends it. */
const USER_INFO = /^(?:[^/?]*@|[^/?:[]*:(?!\d*(?:[/?]|$)).*@)/s;
/** Our own messages describe the form of a URL with these words. */
const EXAMPLE_USER_INFO = /^:\/\/USER(?::PASSWORD)?@/;
const PRIVATE_KEY = /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----(?:[\w\s+/=:,]|\\[nr])*/g;
const JWT = /(?<![\w-])eyJ[\w-]+\.[\w-]+\.[\w-]*/g;
/** A word in lower case is prose, as in "Basic authentication". */
const AUTHORIZATION = /\b(Bearer|Basic) (?![a-z]+\.?(?![\w.~+/=-]))[\w.~+/-]{8,}=*/g;
/** The login in a quoted address without a scheme, such as "ann:secret@host:80". The `@` of an image's digest ends none. */
const LOGIN = /"[^\s"\\:/@]+:[^\s"\\/@]+@(?!sha\d)(?=[\w.-]+:\d)/g;
/** A URL after its scheme, or a request as the result of a check names it. It ends where a string of JSON ends. */
const LOCATION = /(?::\/\/|\bGET \/)[^\s"\\]+/g;

/**
 * Removes the user, password and query from the URI, or from a string that quotes it. Signed URLs carry their key in the query.
 * A plain path is returned unchanged.
 */
export function uriWithoutSecrets(uri: string, text = uri): string {
  const rest = /:\/\/(.*)/s.exec(uri.trim())?.[1] ?? "";
  const [userInfo = ""] = USER_INFO.exec(rest) ?? [];
  const [query = ""] = /\?.+/s.exec(rest.slice(userInfo.length)) ?? [];
  const plain = userInfo === "" ? text : text.replaceAll(`//${userInfo}`, "//");
  return query === "" ? plain : plain.replaceAll(query, HIDDEN_QUERY);
}

/** Like `uriWithoutSecrets`, but the user and password leave a placeholder, so that the result cannot be mistaken for the URI. */
export function uriWithPlaceholders(uri: string): string {
  const plain = uriWithoutSecrets(uri);
  return USER_INFO.test(/:\/\/(.*)/s.exec(uri)?.[1] ?? "") ? plain.replace("://", `://${HIDDEN}@`) : plain;
}

/** Like `uriWithoutSecrets`, for a service endpoint whose scheme is optional. The query is removed without a placeholder. */
export function endpointWithoutSecrets(endpoint: string): string {
  const scheme = /^[a-z][a-z\d+.-]*:\/\//i.test(endpoint) ? "" : "any://";
  return uriWithoutSecrets(scheme + endpoint)
    .slice(scheme.length)
    .replace(/\?.*/s, "");
}

/** Hides the query in the path of an HTTP request. */
export function pathWithoutSecrets(path: string): string {
  return path.replace(/\?.+/s, HIDDEN_QUERY);
}

/** Keeps only the program of a command line. No rule can tell which argument is a password, as in `redis-cli -a PASSWORD`. */
export function commandWithoutSecrets(command: string): string {
  const [, program, rest] = /^([\w./][\w./+-]*)(\s|$)/.exec(command.trim()) ?? [];
  if (program === undefined) return command === "" ? "" : HIDDEN;
  return rest === "" ? command : `${program} ${HIDDEN}`;
}

/** Whether the string has a placeholder that one of these functions writes. */
export function hasPlaceholder(text: string): boolean {
  return /^(?:\S+ )?\(hidden\)$/.test(text) || text.endsWith(HIDDEN_QUERY) || text.includes(`://${HIDDEN}@`);
}

/** Removes known secrets from the output of another program. Servers often repeat the login or the header that they reject. */
export function withoutValues(text: string, secrets: readonly string[]): string {
  return secrets.toSorted((a, b) => b.length - a.length).reduce((rest, secret) => rest.replaceAll(secret, "…"), text);
}

/**
 * Removes what has the form of a credential from any text: private keys, tokens, and the logins and queries of URLs. JSON stays valid.
 * It is the last safeguard of logs, messages and debug bundles, and cannot recognize a bare password.
 */
export function redactText(text: string): string {
  return text
    .replace(PRIVATE_KEY, HIDDEN)
    .replace(JWT, HIDDEN)
    .replace(AUTHORIZATION, `$1 ${HIDDEN}`)
    .replace(LOGIN, `"${HIDDEN}@`)
    .replace(LOCATION, redactLocation);
}

function redactLocation(found: string): string {
  if (EXAMPLE_USER_INFO.test(found)) return found;
  const [, location = "", punctuation = ""] = /^(.*?)([:,;)']?)$/s.exec(found) ?? [];
  return (location.startsWith("GET") ? pathWithoutSecrets(location) : uriWithoutSecrets(location)) + punctuation;
}
