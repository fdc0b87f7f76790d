/** Checks the daemons that accept the JWTs of an external issuer. */
import { type Finding, ok, orElse, someOf, warning } from "./finding.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

const SET_ISSUER =
  "Before you upgrade, set jwt-issuer to the iss claim of your tokens on each master and agent that has jwt-keys. They do not start without it.";
const SET_PREFIX =
  'Set jwt-principal-prefix: "jwt:" on all masters and agents. The holders of JWTs then no longer own what they have created, so first see docs/cluster/external-tokens.md. If you control the names that the issuer gives out, set it to none, but not for a daemon of release 0.9.0, which takes that word for a prefix.';

/** `leaderWarning` also covers the agents whose options are not read. */
export function checkJwts(daemons: readonly DaemonFlags[], leaderWarning: string | undefined): readonly Finding[] {
  const prefixesJwts = daemons.some(({ flags }) => flags["jwt_default_prefix"] !== undefined);
  const accepting = daemons.filter(({ flags }) => flags["jwt_keys"] !== undefined);
  const lacking = (flag: string): DaemonFlags[] => accepting.filter(({ flags }) => flags[flag] === undefined);
  const anyIssuer = namesOf(lacking("jwt_issuer"));
  const unprefixed = prefixesJwts ? "" : namesOf(lacking("jwt_principal_prefix"));

  const findings: Finding[] = [];
  const issuerMessage = anyIssuer === "" ? leaderWarning : `JWTs of any issuer are accepted by ${anyIssuer}`;
  if (issuerMessage !== undefined) findings.push(warning("jwt-issuer", issuerMessage, SET_ISSUER));
  if (unprefixed !== "") {
    findings.push(
      warning("jwt-names", `a JWT with the name of one of the cluster's own principals acts as that principal on ${unprefixed}`, SET_PREFIX),
    );
  }
  return accepting.length === 0 ? findings : orElse(findings, ok("jwt-names", "JWTs need a listed issuer, and their names have the chosen prefix"));
}

function namesOf(daemons: readonly DaemonFlags[]): string {
  return someOf(daemons.map(({ kind, name }) => `${kind} ${name}`));
}
