/** Callers that authenticate with a certificate, directly or through a standby, and how they are checked again later (1.7). */
import { MesarchError } from "../util/base/errors.ts";
import { memoized } from "../util/base/memoized.ts";
import type { AccessCheck, AccessError, CredentialInfo } from "../core/model/access/access.ts";
import { type EdgeCaller, type Grant, grantText, readGrant } from "../core/model/access/caller.ts";
import type { Handshake, PeerCertificate, TlsMaterial } from "../core/interfaces/server-security.ts";
import { grantOf } from "./certificate-grants.ts";
import { certificateInfo, lineageUri, readLineage } from "./credential-info.ts";
import { isStillTrusted, trustAnchor, trustStore } from "./trust-anchor.ts";

export interface CertificateChecks {
  /** The TLS material of this process, as it is now. Absent: its CA certificates never change. */
  readonly material?: (() => TlsMaterial | undefined) | undefined;
  readonly revoked: (grant: Grant, credential: CredentialInfo) => AccessError | undefined;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

/** The client may have renewed its certificate since it connected, so these two errors ask it to connect again. */
const EXPIRED_SINCE: AccessError = { code: "unavailable", message: "the client certificate of this connection has expired; connect again" };
const UNTRUSTED_SINCE: AccessError = {
  code: "unavailable",
  message: "the CA of this connection's client certificate is no longer trusted; connect again",
};
const EXPIRED: AccessError = { code: "unauthenticated", message: "the client certificate is not trusted: it has expired" };

export class CertificateCallers {
  readonly #checks: CertificateChecks;
  /** One caller for all requests of a connection. */
  readonly #byConnection = new WeakMap<Handshake, Grant & EdgeCaller>();

  constructor(checks: CertificateChecks) {
    this.#checks = checks;
  }

  /** Throws `unauthenticated` if the certificate names no caller. */
  direct(certificate: PeerCertificate, handshake: Handshake | undefined): Grant & EdgeCaller {
    const known = handshake && this.#byConnection.get(handshake);
    if (known !== undefined) return known;
    const grant = grantOf(certificate) ?? refuseNameless();
    const credential = certificateInfo(certificate);
    const { revoked, now } = this.#checks;
    // A resumed TLS session is accepted without a look at the dates.
    const expired = (handshake?.atMs ?? now()) > credential.expiresMs ? EXPIRED : EXPIRED_SINCE;
    const isTrusted = memoized(({ ca }: TlsMaterial) => handshake === undefined || isStillTrusted(handshake.chain, handshake.ca, ca));
    const recheck: AccessCheck = () => {
      const material = this.#checks.material?.();
      const error = revoked(grant, credential) ?? (now() > credential.expiresMs ? expired : undefined);
      return error ?? (material === undefined || isTrusted(material) ? undefined : UNTRUSTED_SINCE);
    };
    let text: string | undefined;
    const relayText = (): string => (text ??= this.#relayText(grant, credential, handshake));
    const caller = { ...grant, credential, recheck, relayText };
    if (handshake !== undefined) this.#byConnection.set(handshake, caller);
    return caller;
  }

  /** The client that a standby relays a request for. The leader checks it like a client of its own, and checks the standby too. */
  relayed(text: string, standby: EdgeCaller): EdgeCaller {
    const grant = readGrant(text) ?? refuseNameless();
    const fields = new URLSearchParams(text.split("?")[1]);
    const lineage = readLineage(fields.get("credential") ?? "");
    // An older standby sends only the grant.
    if (lineage === undefined) return { ...grant, recheck: standby.recheck };
    const credential: CredentialInfo = {
      type: "certificate",
      ...lineage,
      expiresMs: Number(fields.get("expires")),
      issuer: fields.get("issuer") ?? undefined,
    };
    const anchor = fields.get("anchor");
    const { revoked, now, material } = this.#checks;
    const recheck: AccessCheck = () => {
      const ca = material?.()?.ca;
      const isTrusted = anchor === null || ca === undefined || trustStore(ca).has(anchor);
      const error = revoked(grant, credential) ?? (now() > credential.expiresMs ? EXPIRED_SINCE : undefined);
      return error ?? (isTrusted ? standby.recheck?.() : UNTRUSTED_SINCE);
    };
    return { ...grant, credential, recheck };
  }

  /** The grant with more query parameters, which an older leader ignores. */
  #relayText(grant: Grant, credential: CredentialInfo, handshake: Handshake | undefined): string {
    const ca = this.#checks.material?.()?.ca;
    const anchor = handshake === undefined || ca === undefined ? undefined : trustAnchor(handshake.chain(), ca);
    const fields = new URLSearchParams({ credential: lineageUri(credential), expires: String(credential.expiresMs), ...(anchor && { anchor }) });
    if (credential.issuer !== undefined) fields.set("issuer", credential.issuer);
    const text = grantText(grant);
    return `${text}${text.includes("?") ? "&" : "?"}${fields}`;
  }
}

function refuseNameless(): never {
  throw new MesarchError(
    "unauthenticated",
    "authentication failed: the client certificate does not identify the caller: OU must be framework, viewer, operator, admin or agent, and CN the caller's name",
  );
}
