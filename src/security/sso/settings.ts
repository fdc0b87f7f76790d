/** Reads the file of the masters' option --sso: the issuers that the cluster trusts, and the rules on their claims (1.14). */
import type { Kind, Project } from "../../core/model/access/caller.ts";
import type { Checked } from "../../core/model/checked.ts";
import { type ConfigNode, readConfigTree } from "../../core/model/config-node.ts";
import { newNameError } from "../../core/model/ids.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { formatDuration, parseDuration } from "../../util/base/units.ts";
import { guest, GUEST_MEMBERS } from "../guests.ts";

export interface Rule {
  /** Each of these claims must match its pattern. */
  readonly claims: readonly (readonly [name: string, pattern: string])[];
}

export interface LoginRule extends Rule {
  readonly rights: { readonly kind: Kind; readonly principal: string; readonly roles?: readonly string[]; readonly users?: readonly string[] };
}

export interface CiRule extends Rule {
  readonly project: Project;
}

export interface TrustedIssuer<R extends Rule = Rule> {
  /** The claim `iss`, and the address of the issuer's discovery document. */
  readonly issuer: string;
  /** The claim `aud`. For logins, it is the client id. */
  readonly audience: string;
  readonly holderClaim: string;
  readonly lifeMs: number;
  readonly rules: readonly R[];
}

export interface LoginIssuer extends TrustedIssuer<LoginRule> {
  readonly scopes: readonly string[];
}

export interface CiIssuer extends TrustedIssuer<CiRule> {
  /** The principal of its deploy tokens, and the prefix of their holders. */
  readonly name: string;
}

export interface SsoSettings {
  readonly login: LoginIssuer | undefined;
  readonly ci: readonly CiIssuer[];
}

const MINUTE_MS = 60_000;
const LOGIN_LIFE_MS = { default: 8 * 60 * MINUTE_MS, max: 24 * 60 * MINUTE_MS };
const DEPLOY_LIFE_MS = { default: 15 * MINUTE_MS, max: 120 * MINUTE_MS };
const DEFAULT_SCOPES: readonly string[] = ["email", "profile"];

/** A hosted CI system has one issuer for all its customers. Only these claims identify the customer. */
const OWNER_CLAIMS: readonly string[] = [
  ...["repository", "repository_id", "repository_owner", "repository_owner_id"],
  ...["project_path", "project_id", "namespace_path", "namespace_id", "sub"],
];
/** A wildcard may only follow the owner's complete name, as in `acme/*` or `organization:acme:*`. */
const NAMES_OWNER = /^[^*]+$|^[^*]+\/|^[^*:]+:[^*:]+:/;

export function readSsoSettings(value: unknown): Checked<SsoSettings> {
  return readConfigTree(value, (whole) => {
    const { login, ci } = whole.members(["login", "ci"]);
    const systems = ci?.items().map(readCiIssuer) ?? [];
    for (const key of ["name", "issuer"] as const) {
      if (new Set(systems.map((each) => each[key])).size < systems.length) ci!.fail(`two entries have the same ${key}`);
    }
    return { login: login && readLoginIssuer(login), ci: systems };
  });
}

/** Keys and tokens may be sent without TLS only within a host. */
export function isProtectedUrl(url: URL): boolean {
  return url.protocol === "https:" || (url.protocol === "http:" && isLoopback(url.hostname));
}

function readLoginIssuer(node: ConfigNode): LoginIssuer {
  const members = node.members(["issuer", "client-id", "scopes", "holder-claim", "lifetime", "rules"]);
  return {
    issuer: readIssuerUrl(node, members.issuer),
    audience: requiredText(node, members, "client-id"),
    scopes: [...new Set(["openid", ...(members.scopes?.items().map((each) => each.text()) ?? DEFAULT_SCOPES)])],
    holderClaim: members["holder-claim"]?.text() ?? "email",
    lifeMs: readLifetime(members.lifetime, LOGIN_LIFE_MS),
    rules: (members.rules ?? node.fail("rules is missing")).items().map(readLoginRule),
  };
}

function readLoginRule(node: ConfigNode): LoginRule {
  const members = node.members(["claims", "team", ...GUEST_MEMBERS]);
  const { kind, principal, roles, users } = guest(readName(node, members, "team"), members);
  return { claims: readClaims(node, members.claims), rights: { kind, principal, ...(roles && { roles }), ...(users && { users }) } };
}

function readCiIssuer(node: ConfigNode): CiIssuer {
  const members = node.members(["name", "issuer", "audience", "holder-claim", "lifetime", "rules"]);
  return {
    name: readName(node, members, "name"),
    issuer: readIssuerUrl(node, members.issuer),
    audience: requiredText(node, members, "audience"),
    holderClaim: members["holder-claim"]?.text() ?? "sub",
    lifeMs: readLifetime(members.lifetime, DEPLOY_LIFE_MS),
    rules: (members.rules ?? node.fail("rules is missing")).items().map(readCiRule),
  };
}

function readCiRule(node: ConfigNode): CiRule {
  const members = node.members(["claims", "team", "project"]);
  const claims = readClaims(node, members.claims);
  if (!claims.some(([name, pattern]) => OWNER_CLAIMS.includes(name) && NAMES_OWNER.test(pattern)))
    node.fail(`it would admit the jobs of strangers: name the repository or its owner in one of the claims ${OWNER_CLAIMS.join(", ")}`);
  const id = projectId(requiredText(node, members, "project"));
  if (!/^(\/[a-z0-9][a-z0-9.-]*)+$/.test(id)) members.project!.fail("must be the name of a project or group, such as shop");
  return { claims, project: { id, owner: readName(node, members, "team") } };
}

export function projectId(name: string): string {
  return name.startsWith("/") ? name : `/${name}`;
}

function readClaims(rule: ConfigNode, node: ConfigNode | undefined): Rule["claims"] {
  const claims = node?.entries().map(([name, pattern]) => [name, pattern.text() || pattern.fail("must not be empty")] as const) ?? [];
  return claims.length > 0 ? claims : rule.fail("claims is missing: a rule must test at least one claim");
}

function readIssuerUrl(parent: ConfigNode, node: ConfigNode | undefined): string {
  const text = (node ?? parent.fail("issuer is missing")).text();
  const url = URL.parse(text);
  if (url === null || !isProtectedUrl(url) || url.username + url.password + url.search + url.hash !== "")
    node!.fail("must be an https URL without a password or a query, exactly as in the claim iss");
  return text;
}

function readLifetime(node: ConfigNode | undefined, limits: { readonly default: number; readonly max: number }): number {
  if (node === undefined) return limits.default;
  const ms = parseDuration(node.text()) ?? 0;
  return ms >= MINUTE_MS && ms <= limits.max ? ms : node.fail(`must be a duration between 1min and ${formatDuration(limits.max)}`);
}

type Members<N extends string> = { readonly [K in N]?: ConfigNode };

function readName<N extends string>(parent: ConfigNode, members: Members<N>, name: NoInfer<N>): string {
  const text = requiredText(parent, members, name);
  const error = newNameError(`the ${name}`, text);
  return error === undefined ? text : parent.fail(error);
}

function requiredText<N extends string>(parent: ConfigNode, members: Members<N>, name: NoInfer<N>): string {
  return members[name]?.text() || parent.fail(`${name} is missing`);
}
