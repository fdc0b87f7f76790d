/** Decides from the verified claims of a JWT what its holder gets (1.14). An issuer names the holder, but never a principal. */
import type { Grant } from "../../core/model/access/caller.ts";
import { holderError } from "../../core/model/access/holder.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import { printable } from "../../util/base/printable.ts";
import { type Claims, claimValues, matchesWildcard, nameInClaim } from "../jwt-claims.ts";
import { type CiIssuer, type LoginIssuer, projectId, type Rule } from "./settings.ts";

export interface Admission {
  readonly grant: Grant;
  /** The other teams or projects that the rules allow. */
  readonly alternatives: readonly string[];
}

const MAX_QUOTED_LENGTH = 500;

/** The first matching rule for `team` applies. Without a team, the first matching rule does. */
export function admitPerson(claims: Claims, { audience, holderClaim, rules }: LoginIssuer, team: string | undefined): Checked<Admission> {
  if ((claims["azp"] ?? audience) !== audience) return refuse("it was issued to another client");
  const holder = holderOf(claims, holderClaim, "");
  if (!holder.ok) return holder;
  const chosen = choose(claims, rules, "team", team, ({ rights }) => rights.principal);
  return chosen.ok ? accept({ grant: { ...chosen.value.rule.rights, holder: holder.value }, alternatives: chosen.value.alternatives }) : chosen;
}

/** The prefix of the holder keeps the accounts of a CI system apart from the cluster's people. */
export function admitJob(claims: Claims, { name, holderClaim, rules }: CiIssuer, project: string | undefined): Checked<Admission> {
  const holder = holderOf(claims, holderClaim, `${name}:`);
  if (!holder.ok) return holder;
  const chosen = choose(claims, rules, "project", project && projectId(project), (rule) => rule.project.id);
  if (!chosen.ok) return chosen;
  const { rule, alternatives } = chosen.value;
  return accept({ grant: { kind: "deployer", principal: name, holder: holder.value, project: rule.project }, alternatives });
}

function holderOf(claims: Claims, claim: string, prefix: string): Checked<string> {
  const name = nameInClaim(claims, claim);
  if (!name.ok) return name;
  const error = holderError(prefix + name.value);
  return error === undefined ? accept(prefix + name.value) : refuse(error);
}

function choose<R extends Rule>(
  claims: Claims,
  rules: readonly R[],
  noun: string,
  wanted: string | undefined,
  nameOf: (rule: R) => string,
): Checked<{ readonly rule: R; readonly alternatives: string[] }> {
  const tested = new Set(rules.flatMap((rule) => rule.claims.map(([name]) => name)));
  const values = new Map(tested.values().map((name) => [name, trustedValues(claims, name)]));
  const sets = new Map(values.entries().map(([name, list]) => [name, new Set(list)]));
  // Hundreds of rules may meet hundreds of groups, so a pattern without a wildcard is looked up.
  const matches = ([name, pattern]: readonly [string, string]): boolean =>
    pattern.includes("*") ? values.get(name)!.some((each) => matchesWildcard(pattern, each)) : sets.get(name)!.has(pattern);
  const matching = rules.filter((rule) => rule.claims.every(matches));
  if (matching.length === 0) return refuse(`its claims match no rule: ${quote(JSON.stringify(Object.fromEntries(values)))}`);
  const names = [...new Set(matching.map(nameOf))];
  const rule = matching.find((each) => !wanted || nameOf(each) === wanted);
  if (rule === undefined) return refuse(`no rule gives it the ${noun} '${quote(wanted!)}', but only ${quote(names.join(", "))}`);
  return accept({ rule, alternatives: names.filter((name) => name !== nameOf(rule)) });
}

/** Many issuers let a user enter any email address. */
function trustedValues(claims: Claims, name: string): string[] {
  return name === "email" && !nameInClaim(claims, name).ok ? [] : claimValues(claims, name);
}

function quote(text: string): string {
  return printable(text.slice(0, MAX_QUOTED_LENGTH).toWellFormed());
}
