/** Identifies a caller from the credentials that it presents: a certificate, a password or a token. */
import { type Clock, systemClock } from "../util/async/clock.ts";
import { MesarchError } from "../util/base/errors.ts";
import { ANONYMOUS, type EdgeCaller, STRANGER } from "../core/model/access/caller.ts";
import { type Revocations, revokedReason } from "../core/model/access/revocations.ts";
import type { ServerSecurity, PresentedCredentials } from "../core/interfaces/server-security.ts";
import { CertificateCallers, type CertificateChecks } from "./certificate-callers.ts";
import { type Credential, passwordCaller } from "./password-callers.ts";
import { type ReadToken, TokenCallers } from "./token-callers.ts";

export type { Credential, ReadToken };

export interface AuthenticationOptions {
  /** If true, a caller without credentials may do nothing. If false, it may do everything. */
  readonly isRequired: boolean;
  /** Returns the password credentials, keyed by principal. */
  readonly credentials?: () => ReadonlyMap<string, Credential>;
  readonly tokens?: readonly ReadToken[];
  readonly material?: CertificateChecks["material"];
  /** Returns the revocations that this process currently knows. Default: nothing is revoked. */
  readonly revocations?: () => Revocations | undefined;
  readonly clock?: Clock;
}

export function authentication(options: AuthenticationOptions): ServerSecurity["callerOf"] {
  const { isRequired, credentials = () => new Map(), tokens = [], material, revocations, clock = systemClock } = options;
  const revoked: CertificateChecks["revoked"] = (grant, credential) => {
    const known = revocations?.();
    const message = known && revokedReason(known.version?.tokenGeneration ?? 0, known.entries, grant, credential);
    return message === undefined ? undefined : { code: "unauthenticated", message };
  };
  const byToken = new TokenCallers(tokens, revoked, clock);
  const byCertificate = new CertificateCallers({ material, revoked, now: () => clock.wall() });
  return ({ certificate, handshake, distrust, authorization, onBehalfOf, peer }: PresentedCredentials) => {
    const [, scheme = "", rest = ""] = /^(\w+) +(.*)$/s.exec(authorization?.trim() ?? "") ?? [];
    if (/^basic$/i.test(scheme)) return passwordCaller(credentials, rest);
    if (/^bearer$/i.test(scheme)) return byToken.callerOf(rest.trim(), peer).then(checked);
    if (authorization !== undefined) throw authenticationError("the Authorization header is neither Basic nor Bearer");
    if (distrust !== undefined) throw authenticationError(`the client certificate is not trusted: ${distrust}`);
    if (certificate !== undefined) {
      const caller = byCertificate.direct(certificate, handshake);
      return checked(onBehalfOf === undefined || caller.kind !== "master" ? caller : byCertificate.relayed(onBehalfOf, caller));
    }
    return isRequired ? STRANGER : ANONYMOUS;
  };
}

/** Callers are cached for a connection or a token, so each request checks them again. */
function checked(caller: EdgeCaller): EdgeCaller {
  const error = caller.recheck?.();
  if (error === undefined) return caller;
  const remedy = caller.session === undefined ? "Ask an admin to create a new token with mesarch token create." : "Log in again.";
  throw new MesarchError(error.code, error.message, { remedy: error.code === "unauthenticated" ? remedy : undefined });
}

function authenticationError(why: string): MesarchError {
  return new MesarchError("unauthenticated", `authentication failed: ${why}`);
}
