/** Finds an issuer's keys through OpenID Connect Discovery. */
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { fetchKeys } from "../key-server.ts";
import { isProtectedUrl } from "./settings.ts";

/** Returns the JWKS as text. Rejects with `unavailable`. */
export async function discoverKeys(issuer: string): Promise<string> {
  const address = `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const failed = (why: string): MesarchError => new MesarchError("unavailable", `${address}: ${why}`);
  const { issuer: named, jwks_uri: keys } = parseObject(await fetchKeys(address, { isPublic: true }));
  if (typeof named !== "string" || typeof keys !== "string") throw failed("this is not a discovery document with an issuer and a jwks_uri");
  if (named !== issuer) throw failed(`it names the issuer ${printable(named.slice(0, 200))}, so write exactly that in the file of --sso`);
  const url = URL.parse(keys);
  // Only an issuer on loopback may serve its keys without TLS.
  if (url === null || !isProtectedUrl(url) || (url.protocol === "http:" && new URL(issuer).protocol !== "http:"))
    throw failed("its jwks_uri is not an https URL");
  return fetchKeys(url.href, { isPublic: true });
}

function parseObject(text: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    return {};
  }
}
