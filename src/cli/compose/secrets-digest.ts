/**
 * Makes a changed secret change the definitions that use it, so that `apply` replaces their instances. That also holds if an earlier
 * `apply` stored the secret and then failed. The digest is in `env`, which is hidden from those who may not read the secrets.
 */
import { hash, scryptSync } from "node:crypto";
import type { App } from "../../frameworks/services/definitions/app.ts";
import type { Translation } from "./translate.ts";

export const SECRETS_DIGEST = "COMPOSE_SECRETS_DIGEST";

export function withSecretsDigests({ group, secrets }: Translation): Translation["group"] {
  // A slow hash, because programs log their environment, and secrets are often passwords.
  const digests = new Map(Array.from(secrets, ([name, value]) => [name, scryptSync(hash("sha256", value), name, 16).toString("hex")]));
  const apps = group.apps.map((app) => {
    const { secrets: used = {}, env } = app as Partial<App>;
    const own = Object.values(used).flatMap(({ source }) => digests.get(source) ?? []);
    return own.length === 0 ? app : { ...app, env: { ...env, [SECRETS_DIGEST]: hash("sha256", own.sort().join()).slice(0, 8) } };
  });
  return { ...group, apps };
}
