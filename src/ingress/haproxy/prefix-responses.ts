/**
 * The rules that put a stripped prefix back into a response's redirect and cookies. A path that has the prefix already stays unchanged,
 * because the service may have read X-Forwarded-Prefix. They need `txn.stripped`, the path that the service got, and `txn.authority`.
 * If a GET or HEAD names only the prefix, `txn.page` has its stripped path with the query.
 */
import { mapFile } from "./names.ts";

/** Matches `https://shop.example:8443` or `//shop.example` at the start of a URL. */
const ORIGIN = "(https?:)?//[^/?#]*";
const AUTHORITY = "var(txn.origin),field(3,/),lower";

/** Example: for the prefix /app, `https://shop.example/login?x` has the origin `https://shop.example` and the target `/login?x`. /app goes between them. */
const REDIRECT_RULES = [
  `http-response set-var(txn.origin) 'res.fhdr(location),regsub("^(${ORIGIN})?.*$","\\1",i)'`,
  `http-response set-var(txn.target) 'res.fhdr(location),regsub("^${ORIGIN}/?","/",i)'`,
  "acl is_own_origin var(txn.origin) -m len 0",
  `acl is_own_origin ${AUTHORITY},strcmp(txn.authority) eq 0`,
  `acl is_own_origin '${AUTHORITY},regsub(":(80|443)$",""),strcmp(txn.host)' eq 0`,
  `http-response set-var(txn.leads) 'var(txn.target),field(1,?#)'`,
  `acl lacks_prefix var(txn.prefix),concat(|,txn.leads,/),map_beg(${mapFile("prefixes")},0) -m str 0`,
  // A file server adds a slash to the path of a directory, which may have the name of the prefix.
  "acl lacks_prefix var(txn.stripped),concat(/),strcmp(txn.leads) eq 0",
  "http-response set-header location %[var(txn.origin)]%[var(txn.prefix)]%[var(txn.target)] if is_own_origin { var(txn.target) -m beg / } lacks_prefix",
  // The service got /app as /, but the client would resolve `login` against /app, to /login. A colon would end a scheme.
  "http-response set-header location %[var(txn.prefix)]/%[var(txn.target)] if { var(txn.path),strcmp(txn.prefix) eq 0 } " +
    "{ var(txn.leads) -m len gt 0 } !{ var(txn.leads) -m beg / } !{ var(txn.leads),field(1,/) -m sub : }",
];

/**
 * Only `replace-header` reaches each of several cookies, and its pattern cannot have a variable. So the first rule turns `Path=/a` into
 * `Path=/app|/a`, and the second one removes the bar, with the prefix if that follows again. `Path=/` covers the prefix already.
 * Example: `Path=/app|/app/a` becomes `Path=/app/a`, where the back reference finds the prefix again, and `Path=/app|/apple` becomes `Path=/app/apple`.
 */
const COOKIE_RULES = [
  String.raw`http-response replace-header set-cookie '(?i)^(.*?;\s*path=)(/[^;\s].*)$' '\1%[var(txn.prefix)]|\2'`,
  String.raw`http-response replace-header set-cookie '^(.*?;\s*(?i:path)=)(?:([^|;]+)[|](?=\2(?:[/;\s]|$))|([^|;]+)[|])(.*)$' '\1\3\4'`,
];

/** A browser would resolve the links of a page at /app against /. Other responses at /app, such as those of an API, stay unchanged. */
const PAGE_RULE =
  "http-response redirect code 307 location %[var(txn.prefix)]%[var(txn.page)] " +
  "if { var(txn.page) -m found } { status 200 } { res.fhdr(content-type) -i -m beg text/html }";

/** No rule for responses may follow them. */
export const PREFIX_RESPONSE_RULES: readonly string[] = [
  "http-response allow unless { var(txn.stripped) -m found }",
  PAGE_RULE,
  ...COOKIE_RULES,
  "http-response allow unless { res.fhdr(location) -m found }",
  ...REDIRECT_RULES,
];
