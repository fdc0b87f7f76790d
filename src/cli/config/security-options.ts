/** The TLS, authentication and authorization options of masters and agents. */
import { uriWithoutSecrets } from "../../util/base/redaction.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { newNameError } from "../../core/model/ids.ts";
import { fromHome, kebab, list, onOff, path, text, type Values } from "./declare.ts";

const group = "Security";

const PASSWORDS = "File of principals and passwords for HTTP Basic authentication, in the JSON or plain text format of Apache Mesos";

export const requireSecurityOption = onOff({
  doc: "Reject connections without TLS and unauthenticated calls; default: on with a certificate, and without one the daemon serves only its own host. --no-require-security serves anyone who can reach it",
  group,
});

/** These have an effect only together with jwt-keys. */
const jwtOptions = {
  jwtKeysTokenFile: path({ doc: "File with a bearer token for the URL of jwt-keys, read again for each request", group }),
  jwtIssuer: list({ doc: "Accepted values of a JWT's iss claim; required with jwt-keys", placeholder: "issuers", group }),
  jwtAudience: list({ doc: "A JWT's aud claim must contain one of these; default: mesarch", placeholder: "audiences", group }),
  jwtSubjects: list({
    doc: "Accepted values of a JWT's sub claim, where * matches any characters; default: any subject",
    placeholder: "patterns",
    group,
  }),
  jwtPrincipalClaim: text({ doc: "Claim of a JWT that names the principal; default: sub", placeholder: "claim", group }),
  jwtPrincipalPrefix: text({
    doc: "Prefix for the principals of JWTs, which keeps them apart from the cluster's own principals, or none; default: jwt:, but none in a cluster that is older than this default",
    check: (prefix) => newNameError("the prefix", prefix),
    placeholder: "prefix",
    group,
  }),
  jwtClaimRules: text({
    doc: "Rules that map the claims of a JWT to a kind, roles and users, and reject a JWT that matches none: inline JSON or the path of a file",
    rewrite: fromHome,
    compose: JSON.stringify,
    placeholder: "json",
    group,
  }),
};

const serverOptions = {
  acls: text({
    doc: "Authorization rules in the ACL format of Apache Mesos: inline JSON, the path of a file, or none for permissions by kind of caller (see docs/reference/permissions.md); default: none, but a master keeps those of the last leader",
    rewrite: fromHome,
    compose: JSON.stringify,
    placeholder: "json",
    group,
  }),
  jwtKeys: text({
    doc: "JWKS for authenticating callers by JWTs from an external issuer: a path or an https URL",
    rewrite: fromHome,
    check: checkKeys,
    show: (value) => uriWithoutSecrets(value),
    placeholder: "path or url",
    group,
  }),
  ...jwtOptions,
  tlsCert: path({
    doc: "PEM file with this process's certificate and any intermediate certificates; default: a certificate issued by the cluster's built-in CA",
    group,
  }),
  tlsKey: path({ doc: "PEM file with the private key of that certificate", group }),
  tlsCa: path({ doc: "PEM file with the CA certificates used to verify the certificates of peers and clients", group }),
  requireSecurity: requireSecurityOption,
};

export const masterSecurityOptions = {
  authorityKey: path({
    doc: "Key file that unlocks the cluster's built-in certificate authority (CA), the same on all masters (create it with mesarch authority key); masters then accept TLS, issue certificates and tokens, and encrypt task secrets in etcd",
    group,
  }),
  previousAuthorityKey: path({
    doc: "The key file that authority-key replaced; the masters use it only to decrypt the secret values in the stores of frameworks and the tasks of those frameworks, and encrypt them again with the new key",
    group,
  }),
  credentials: path({ doc: PASSWORDS, group }),
  httpCredentials: path({ doc: "Alias of credentials, matching the name of the agent's option", group }),
  resetAuthority: onOff({
    doc: "Create a new CA if authority-key does not unlock the current one; all existing certificates and tokens become invalid, and every agent and client must join again",
    default: false,
    group,
  }),
  ...serverOptions,
  sso: path({
    doc: "YAML file with the issuers and rules for mesarch login --sso and mesarch token exchange (see docs/cluster/teams.md); requires authority-key",
    group,
  }),
  publicLeader: onOff({ doc: "Let unauthenticated callers ask for the leader's name and address", default: false, group }),
};

export const agentSecurityOptions = {
  joinToken: text({
    doc: "Token that this agent exchanges for its first certificate (create one with mesarch token create agent), or the path of a file that contains it",
    rewrite: fromHome,
    show: (value) => (value.startsWith("/") ? value : "…"),
    group,
  }),
  httpCredentials: path({ doc: PASSWORDS, group }),
  ...serverOptions,
};

/** Requires HTTPS except on loopback, because a man in the middle could otherwise substitute its own keys. */
function checkKeys(given: string): string | undefined {
  const url = /^https?:/.test(given) && URL.canParse(given) ? new URL(given) : undefined;
  if (!/^[a-z]+:\/\//.test(given) || given.startsWith("file:///")) return undefined;
  if (url?.protocol === "https:" || (url !== undefined && isLoopback(url.hostname))) return undefined;
  return `"${uriWithoutSecrets(given)}" must be a path or an https URL`;
}

/** Returns an error for each inconsistent combination of options. */
export function checkSecurity(config: Values<typeof serverOptions>): string[] {
  const given = [config.tlsCert, config.tlsKey, config.tlsCa].filter((each) => each !== undefined).length;
  return [...(given === 0 || given === 3 ? [] : ["tls-cert, tls-key and tls-ca must be set together"]), ...checkJwt(config)];
}

function checkJwt(config: Values<typeof serverOptions>): string[] {
  if (config.jwtKeys === undefined) {
    const given = (Object.keys(jwtOptions) as (keyof typeof jwtOptions)[]).filter((option) => config[option] !== undefined);
    return given.map((option) => `${kebab(option)} requires jwt-keys`);
  }
  const problems: string[] = [];
  if (!config.jwtIssuer?.length) problems.push("jwt-keys requires jwt-issuer: set it to the iss claim of your tokens");
  if (config.jwtKeysTokenFile !== undefined && !/^https?:/.test(config.jwtKeys)) problems.push("jwt-keys-token-file requires a URL in jwt-keys");
  return problems;
}
