/** Certificates that users store as secrets. */
import { type Checked, refuse } from "../../../../../core/model/checked.ts";
import { MesarchError } from "../../../../../sdk/index.ts";
import { memoized } from "../../../../../util/base/memoized.ts";
import { keys, secretName } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { requireIntermediate, requireIssuer } from "./chains.ts";
import { coversHost, parseCertificate, type ParsedCertificate } from "./pem.ts";

const parseSecret = memoized((value: Uint8Array) => parseCertificate(new TextDecoder().decode(value)));

export function secretKeyOf(principal: string, source: string): string {
  return keys.secret(principal, secretName(source));
}

export function secretCertificate(state: State, principal: string, source: string, host: string): Checked<ParsedCertificate> {
  const value = state.secrets.get(principal)?.get(secretName(source));
  return value === undefined ? refuse("it does not exist") : certificateFor(value, host);
}

export function requireCertificate(source: string, value: Uint8Array, host: string): void {
  const parsed = certificateFor(value, host);
  if (parsed.ok) return;
  throw new MesarchError("invalid", `the secret ${JSON.stringify(source)} cannot be the certificate of ${host}: ${parsed.error}`, {
    remedy: "Store the chain and its key together: cat fullchain.pem privkey.pem | mesarch secret set NAME",
  });
}

/** `value` has passed `requireCertificate`. Without `replaced`, a single certificate is accepted. */
export function requireChain(source: string, value: Uint8Array, replaced?: Uint8Array): void {
  const chainOf = (each: Uint8Array | undefined): ParsedCertificate["chain"] => {
    const parsed = each && parseSecret(each);
    return parsed?.ok === true ? parsed.value.chain : [];
  };
  requireIssuer(source, chainOf(value));
  requireIntermediate(source, chainOf(value), chainOf(replaced));
}

function certificateFor(value: Uint8Array, host: string): Checked<ParsedCertificate> {
  const parsed = parseSecret(value);
  return !parsed.ok || coversHost(parsed.value, host) ? parsed : refuse("it was issued for other names");
}
