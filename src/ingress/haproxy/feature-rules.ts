/** The rules that apply the features of a route. They are the same for all routes, whose values come from maps; see route-maps.ts. */
import { DIGEST_BYTES } from "../../frameworks/routing/table.ts";
import { CLOSED, ROUTE_FIELDS } from "../route-maps.ts";
import { GRPC_ERROR_RULE } from "./grpc-errors.ts";
import { ACCESS_MAP, mapFile, SECOND_STEP } from "./names.ts";
import { CHALLENGE, FITS_CHECK, IS_VERIFIED, PASSWORD_BACKEND } from "./password-rules.ts";
import { PREFIX_RESPONSE_RULES } from "./prefix-responses.ts";
import { refuse } from "./responses.ts";

/** It bounds the work of finding a path's usual spelling. */
const MAX_CHECKED_PATH = 4_096;
/** The start of an IPv4 address in IPv6 notation, in hexadecimal digits. */
const MAPPED_IPV4 = `${"0".repeat(20)}FFFF`;
/**
 * Replaces each hexadecimal digit with its four bits, for which HAProxy 2.6 has no converter. Example: `0A4` becomes `000010100100`.
 * 0 and 1 come first, so that no replacement is replaced again.
 */
const TO_BITS = Array.from("0123456789ABCDEF", (digit, value) => `regsub(${digit},${value.toString(2).padStart(4, "0")},g)`).join(",");

/** The keys are described in access-lists.ts. `parts` are the variables that follow the id of the list. */
function isListed(list: string, ...parts: readonly string[]): string {
  return `{ var(txn.${list}),${parts.map((part) => `concat(:,txn.${part})`).join(",")},map_beg(${ACCESS_MAP}) -m found }`;
}

const has = (name: string): string => `{ var(txn.${name}) -m found }`;

const indented = (rules: readonly string[]): string => rules.map((rule) => `  ${rule}`).join("\n");

/** The rules that may refuse or redirect a request. `txn.backend` has the route's value before them, and its backend after them. */
export function featureChecks(responseTimeoutMs: number): string {
  const fields = ROUTE_FIELDS.map((name, index) => `http-request set-var(txn.${name},ifnotempty) var(txn.route),field(${index + 2},|)`);
  return indented([
    "http-request set-var(txn.route) var(txn.backend)",
    ...fields,
    `${refuse(404, "no service has a route for this host and path")} if ${has("except")} { str(.),concat(,txn.host),map_end(${mapFile("reserved")}) -m found }`,
    // A gRPC client may be silent for as long as its server. HAProxy 2.6 lacks this action, and does not end such a stream.
    ".if version_atleast(2.9)",
    `http-request set-timeout client ${Math.ceil(responseTimeoutMs)} if ${has("h2c")}`,
    ".endif",
    ...spellingRules(),
    `${refuse(503, "this route is closed")} if { var(txn.allow) -m str ${CLOSED} }`,
    // The ingress has set this header. `txn.client` may be a string, and `ipmask` would turn some IPv6 addresses into IPv4.
    ...addressRules("http-request", "req.hdr_ip(x-real-ip)", refuse(403, "your address may not use this route")),
    ...passwordRules(),
    ...redirectRules(),
    `${refuse(503, "this route is closed")} if { var(txn.backend) -m str ${CLOSED} }`,
  ]);
}

/** The rules that change a request and its response. If the request takes a second step, only that applies them. */
export function featureChanges(): string {
  return indented([
    `http-response allow if ! ${has("route")} || { be_name ${SECOND_STEP} ${PASSWORD_BACKEND} }`,
    GRPC_ERROR_RULE,
    ...prefixRules(),
    ...stickyRules(),
    ...PREFIX_RESPONSE_RULES,
  ]);
}

/** A service may read //admin, /%61dmin or /admin;x as /admin. If that path has a protected route, no shorter route may pass it on. */
function spellingRules(): string[] {
  const ambiguous = `${refuse(400, "the path is ambiguous; write it without empty segments, parameters or needless escapes")} if ${has("length")}`;
  // Example: /%41dmin;x//./users is decoded to /admin;x//./users/. The first expression removes ;x and the second joins //./ into one slash.
  const normalize = String.raw`url_dec,lower,concat(/),regsub("[;#[:cntrl:]][^/\x5c]*","",g),regsub("[/\x5c][/\x5c.]*[/\x5c]|\x5c","/",g)`;
  return [
    `${refuse(414, "the path is too long")} if ${has("length")} { path_len gt ${MAX_CHECKED_PATH} }`,
    // URL parsers take the segment after two slashes for a host name. So /a and http://shop/a pass, but //a and http://shop//a do not.
    String.raw`${ambiguous} !{ url_reg -i '^(https?://[^/?#]*)?/([^/]|$)' }`,
    // Some services take a backslash for a slash, and end a path at NUL.
    String.raw`${ambiguous} { path_sub '\' %00 }`,
    // Services differ in whether an escaped slash ends a parameter.
    `${ambiguous} { path_sub -i ; %3b } { path_sub -i %2f %5c }`,
    `http-request set-var(txn.usual) 'path,${normalize}' if ${has("length")}`,
    `${ambiguous} ! ${has("usual")}`,
    `${ambiguous} { var(txn.site),concat(,txn.usual),map_beg(${mapFile("protected")}),sub(txn.length) gt 0 }`,
  ];
}

/** The rules of the kind `prefix` that end with `refusal` if `txn.allow` is set, and lacks the address that `client` yields. */
function addressRules(prefix: string, client: string, refusal: string): string[] {
  return [
    `${prefix} set-var(txn.address) ${client},hex if ${has("allow")}`,
    `${prefix} set-var(txn.address) var(txn.address),bytes(${MAPPED_IPV4.length}) if { var(txn.address) -m beg ${MAPPED_IPV4} }`,
    `${prefix} set-var(txn.width) var(txn.address),${TO_BITS},set-var(txn.bits),length`,
    `${refusal} if ${has("allow")} ! ${isListed("allow", "width", "bits")}`,
  ];
}

/** The client cannot compute the digest, so it learns nothing from the time of the comparison. */
function passwordRules(): string[] {
  const digest = `http_auth_user,concat(:,txn.password),hmac(sha256,txn.key),bytes(0,${DIGEST_BYTES}),hex`;
  // All digests have the same length, so none is the start of another.
  const isUnknown = `${has("key")} ! ${isListed("users", "digest")} ! ${IS_VERIFIED}`;
  return [
    `http-request set-var(txn.password) http_auth_pass,sha1,hex if ${has("key")}`,
    `http-request set-var(txn.digest) ${digest} if ${has("key")}`,
    `http-request set-var(txn.backend) str(${PASSWORD_BACKEND}) if ${isUnknown}`,
    `http-request set-var(txn.slot) var(txn.route),field(2,|),concat(/) if { var(txn.backend) -m str ${PASSWORD_BACKEND} }`,
    `http-request allow if ${has("hashes")} ${FITS_CHECK} { var(txn.backend) -m str ${PASSWORD_BACKEND} }`,
    `${CHALLENGE} if { var(txn.backend) -m str ${PASSWORD_BACKEND} }`,
  ];
}

/** Without a scheme, the client keeps its scheme and port. */
function redirectRules(): string[] {
  // Example: shop.example:8080 becomes :8080, and shop.example becomes empty.
  const port = String.raw`req.fhdr(host),regsub("^.*?(:[0-9]{1,5})?$","\1")`;
  return [
    "http-request redirect code 308 location %[var(txn.redirect)]%[pathq] if { var(txn.redirect) -m sub :// }",
    `http-request set-var(txn.port) '${port}' if ${has("redirect")}`,
    "http-request redirect code 308 location https://%[var(txn.redirect)]%[var(txn.port)]%[pathq] " +
      `if ${has("redirect")} { req.hdr(x-forwarded-proto,-1) -m str https }`,
    `http-request redirect code 308 location http://%[var(txn.redirect)]%[var(txn.port)]%[pathq] if ${has("redirect")}`,
  ];
}

function prefixRules(): string[] {
  return [
    `http-request set-header x-forwarded-prefix %[var(txn.prefix)] if ${has("prefix")}`,
    // Before version 2.9, `bytes` takes no variable, so only a back reference can cut off a prefix whose length differs between routes.
    // Example: in `/app|/app/cart`, the group takes the prefix. It is removed on both sides of the bar, which leaves /cart.
    String.raw`http-request set-path '%[var(txn.prefix),concat(|,txn.path),regsub("^([^|]+)[|]\1/*","/")]' if ${has("prefix")}`,
    `http-request set-var(txn.stripped) path if ${has("rewrites")}`,
    `http-request set-var(txn.page) pathq if ${has("rewrites")} METH_GET { var(txn.path),strcmp(txn.prefix) eq 0 } { var(txn.prefix) -m len gt 1 }`,
    `http-request set-var(txn.authority) req.fhdr(host),lower if ${has("rewrites")}`,
  ];
}

/** The cookie has the id of an instance. */
function stickyRules(): string[] {
  // `req.cook` needs a constant name, and no ACL or map sees the name of a cookie. The value alone would not do, because two pools of one
  // service have the same instances. So the name is put before the header, and a back reference finds it again.
  // Example: in `mesarch-1a=theme=dark; mesarch-1a=ID`, the first group takes `mesarch-1a=`, and the third the ID after its next occurrence.
  // Without that cookie, the result is empty.
  const value = String.raw`regsub("^([^=]+=)(.*?\1([0-9a-f]{32}))?.*$","\3")`;
  const served = "srv_name,field(1,_)";
  const changed = `if ${has("cookie")} !{ ${served},strcmp(txn.instance) eq 0 }`;
  return [
    `http-request set-var(txn.cookies) req.fhdr(cookie) if ${has("cookie")}`,
    `http-request set-var(txn.instance) 'var(txn.cookie),concat(=,txn.cookies),${value}' if ${has("cookie")}`,
    `http-request set-var(txn.sticky) var(txn.backend),concat(/,txn.instance),map_str(${mapFile("instances")}) if ${has("cookie")}`,
    `http-request set-var(txn.secure) 'str("; Secure")' if ${has("cookie")} { req.hdr(x-forwarded-proto,-1) -m str https }`,
    `http-response add-header set-cookie '%[var(txn.cookie)]=%[${served}]; Path=/; HttpOnly%[var(txn.secure)]' ${changed}`,
    // A shared cache would give the cookie to all clients.
    `http-response add-header cache-control private ${changed}`,
  ];
}

/** For the backend of a slot. If the instance is gone or does not respond, HAProxy chooses another. */
export const STICKY_RULE = `  use-server %[var(txn.sticky)] if ${has("sticky")}`;

/** For the frontend of a public port. */
export function portRules(port: number): string[] {
  return [`  tcp-request content set-var(txn.allow) str(${port}),map_str(${mapFile("ports")})`, TCP_ADDRESS_RULES];
}

/** They close the connection if `txn.allow` is set, and lacks the client's address. */
export const TCP_ADDRESS_RULES = indented(addressRules("tcp-request content", "src", "tcp-request content reject"));
