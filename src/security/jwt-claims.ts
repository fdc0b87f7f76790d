/** Decides who the holder of a verified external JWT is, from the token's claims and the --jwt-… options. */
import { printable } from "../util/base/printable.ts";
import type { Grant } from "../core/model/access/caller.ts";
import { accept, type Checked, refuse } from "../core/model/checked.ts";
import { newNameError } from "../core/model/ids.ts";
import { tenantUser } from "../core/model/access/tenant-user.ts";
import { readConfigTree, type ConfigNode } from "../core/model/config-node.ts";
import { guest, GUEST_MEMBERS } from "./guests.ts";

export type Claims = Readonly<Record<string, unknown>>;

/** Grants a kind, roles and users to tokens in which `claim` has a value that matches the pattern `value`. */
export interface ClaimRule extends Pick<Grant, "kind" | "roles" | "users"> {
  readonly claim: string;
  readonly value: string;
}

export interface ClaimMapping {
  /** Patterns for `sub`. Default: every subject is admitted. */
  readonly subjects?: readonly string[] | undefined;
  /** The claim that names the principal. Default: `sub`. */
  readonly principalClaim?: string | undefined;
  /** Keeps the issuer's names apart from the principals of this cluster. */
  readonly principalPrefix?: string | undefined;
  /** Default: the token's own claim `mesarch` lists its kind, roles and users. */
  readonly rules?: readonly ClaimRule[] | undefined;
  /** The option --separate-users. */
  readonly separatesUsers?: boolean | undefined;
}

/** OAuth writes these lists as one string with spaces. */
const SPACE_SEPARATED: ReadonlySet<string> = new Set(["scope", "scp"]);
const UNPRIVILEGED_USERS: readonly string[] = ["nobody"];

/** The error is the reason why the token is rejected. */
export function grantFromClaims(claims: Claims, mapping: ClaimMapping): Checked<Grant> {
  const { subjects, principalClaim = "sub", principalPrefix = "", rules } = mapping;
  const { sub } = claims;
  if (subjects !== undefined && !(typeof sub === "string" && subjects.some((pattern) => matchesWildcard(pattern, sub))))
    return refuse(`its subject '${printable(String(sub).slice(0, 200))}' is not listed in --jwt-subjects`);
  const name = nameInClaim(claims, principalClaim);
  if (!name.ok) return name;
  const principal = principalPrefix + name.value;
  const grant = rules === undefined ? grantFromOwnClaim(principal, claims) : grantFromRules(principal, claims, rules);
  // A principal without listed users may run tasks as the Unix user of its name. The issuer's names, which users can often
  // choose themselves, are not accounts of the hosts, so only a token that is not mapped at all keeps this default.
  const isMapped = rules !== undefined || principalClaim !== "sub" || principalPrefix !== "";
  const users = mapping.separatesUsers === true ? [tenantUser(principal)] : UNPRIVILEGED_USERS;
  return grant.ok && isMapped ? accept({ users, ...grant.value }) : grant;
}

export function nameInClaim(claims: Claims, claim: string): Checked<string> {
  const name = claimAt(claims, claim);
  if (name === undefined) return refuse(`its claim ${claim} is missing`);
  if (typeof name !== "string") return refuse(`its claim ${claim} is not a string`);
  if (name === "") return refuse(`its ${claim} claim is empty`);
  if (claim === "email" && String(claims["email_verified"] ?? true) !== "true") return refuse("its issuer has not verified the email address");
  const error = newNameError(`its ${claim} claim`, name);
  return error === undefined ? accept(name) : refuse(error);
}

function grantFromOwnClaim(principal: string, { mesarch = {} }: Claims): Checked<Grant> {
  const grant = readConfigTree(mesarch, (whole) => guest(principal, whole.members(GUEST_MEMBERS)));
  return grant.ok ? grant : refuse(`its claim mesarch is not valid: ${grant.error}`);
}

/** The first matching rule sets the kind. All matching rules of that kind add their roles and users. */
function grantFromRules(principal: string, claims: Claims, rules: readonly ClaimRule[]): Checked<Grant> {
  const values = new Map([...new Set(rules.map(({ claim }) => claim))].map((claim) => [claim, claimValues(claims, claim)]));
  const matching = rules.filter(({ claim, value }) => values.get(claim)!.some((each) => matchesWildcard(value, each)));
  const kind = matching[0]?.kind;
  if (kind === undefined) return refuse("its claims match no rule of --jwt-claim-rules");
  const [roles, users] = (["roles", "users"] as const).map((list) => {
    const lists = matching.filter((rule) => rule.kind === kind && rule[list] !== undefined).map((rule) => rule[list]!);
    return lists.length === 0 ? undefined : [...new Set(lists.flat())];
  });
  return accept({ principal, kind, isGuest: true, ...(roles && { roles }), ...(users && { users }) });
}

export function claimValues(claims: Claims, claim: string): string[] {
  const value = claimAt(claims, claim);
  if (typeof value === "string" && SPACE_SEPARATED.has(claim)) return value.split(" ");
  return [value].flat().flatMap((each) => (typeof each === "string" || typeof each === "number" || typeof each === "boolean" ? String(each) : []));
}

/** Dots lead into nested objects, as in `realm_access.roles`. Names may contain dots too, as in `kubernetes.io.namespace`. */
function claimAt(value: unknown, path: string): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const members = value as Claims;
  if (Object.hasOwn(members, path)) return members[path];
  for (let dot = path.lastIndexOf("."); dot > 0; dot = path.lastIndexOf(".", dot - 1)) {
    const name = path.slice(0, dot);
    if (Object.hasOwn(members, name)) return claimAt(members[name], path.slice(dot + 1));
  }
  return undefined;
}

/** `*` matches any characters. There is no backtracking, so the cost is linear in the length of the text. */
export function matchesWildcard(pattern: string, text: string): boolean {
  if (!pattern.includes("*")) return pattern === text;
  const [first = "", ...middle] = pattern.split("*");
  const last = middle.pop()!;
  if (!text.startsWith(first) || !text.endsWith(last)) return false;
  let position = first.length;
  for (const part of middle) {
    const found = text.indexOf(part, position);
    if (found === -1) return false;
    position = found + part.length;
  }
  return position <= text.length - last.length;
}

/** Reads `{"rules": [{"claim": "groups", "value": "ads", "kind": "framework", "roles": […], "users": […]}]}`. */
export function readClaimRules(value: unknown): Checked<readonly ClaimRule[]> {
  return readConfigTree(value, (whole) => (whole.members(["rules"]).rules ?? whole.fail("rules is missing")).items().map(readClaimRule));
}

function readClaimRule(rule: ConfigNode): ClaimRule {
  const { claim, value, ...granted } = rule.members(["claim", "value", ...GUEST_MEMBERS]);
  const { kind, roles, users } = guest("", granted);
  return { claim: claim?.text() || rule.fail("claim is missing"), value: value?.text() || rule.fail("value is missing"), kind, roles, users };
}
