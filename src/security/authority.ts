/**
 * The cluster's built-in certificate authority (CA), which issues certificates and tokens for masters, agents, operators and
 * frameworks. The registry stores the CA keys, encrypted with a key file that all masters share, so any master can issue.
 */
import { createHash, createPrivateKey, type KeyObject, randomBytes, X509Certificate } from "node:crypto";
import { MesarchError } from "../util/base/errors.ts";
import { certificatesIn } from "../util/base/pem.ts";
import { type Grant, grantText, type Kind, readGrant } from "../core/model/access/caller.ts";
import type { Authorities } from "../wire/gen/mesarch/v1/registry.ts";
import type { Issuer } from "./certificates.ts";
import { hasKeyIdentifiers } from "./key-identifiers.ts";
import { seal, unseal } from "./sealed.ts";
import type { CredentialInfo } from "../core/model/access/access.ts";
import { BUILT_IN_ISSUER, derivedId, type Lineage, lineageUri, readLineage } from "./credential-info.ts";
import { loadCertificates, loadJose } from "./lazy-modules.ts";

/** The lifetime of issued certificates, which are renewed automatically. */
export const CERTIFICATE_DAYS = 30;
const ISSUER = "mesarch";
const ALGORITHM = "ES256";
const WRONG_KEY_FILE = {
  remedy:
    "Give every master the same --authority-key file that the first master was started with. If it is lost, see docs/cluster/security.md to create a new authority.",
};

export class Authority {
  readonly #issuer: Issuer;
  readonly #key: KeyObject;
  readonly #record: Authorities;
  readonly #keyFile: string;
  #strict: Promise<string[]> | undefined;

  private constructor(record: Authorities, issuer: Issuer, keyFile: string) {
    this.#keyFile = keyFile;
    this.#record = record;
    this.#issuer = issuer;
    this.#key = createPrivateKey({ key: Buffer.from(issuer.key), format: "der", type: "pkcs8" });
  }

  /** Rejects with `refused` if the CA key in the registry was encrypted with a different key file. */
  static async open(record: Authorities, keyFile: string): Promise<Authority> {
    const { certificate, sealedKey } = record.issuers.at(-1)!;
    const key = await unseal(sealedKey, keyFile);
    if (key === undefined) throw new MesarchError("refused", "the key file does not unlock the CA of this cluster", WRONG_KEY_FILE);
    return new Authority(record, { certificate, key }, keyFile);
  }

  /** Returns the record with one new CA appended: either the first CA, or a successor that the previous CA cross-signs. */
  static async next(before: Authorities | undefined, keyFile: string, now: number): Promise<Authorities> {
    const { makeIssuer } = await loadCertificates();
    const issuers = before?.issuers ?? [];
    const previous = before && (await Authority.open(before, keyFile)).#issuer;
    // Clients and masters tell CAs apart by their names, and several may be created on one day.
    const name = `${BUILT_IN_ISSUER}${new Date(now).toISOString().slice(0, 10)} ${randomBytes(4).toString("hex")}`;
    const made = await makeIssuer(name, now, previous);
    const { certificate, signedByPrevious } = made;
    const sealedKey = await seal(made.key, keyFile);
    return { ...before, issuers: [...issuers, { certificate, signedByPrevious, sealedKey }], tokenGeneration: before?.tokenGeneration ?? 0 };
  }

  /** The fingerprint of the CA that issues. */
  get fingerprint(): string {
    return fingerprint(this.#record.issuers.at(-1)!.certificate);
  }

  /** The certificates of all trusted CAs, in PEM. */
  get trusted(): string {
    return this.#record.issuers.map(({ certificate }) => pem(certificate)).join("");
  }

  /**
   * The CA certificates for an identity file, in PEM. Those of earlier releases are replaced by versions with key identifiers.
   * The registry keeps the originals, because tokens name their CA by its fingerprint. Agents verify tokens, so they get both.
   */
  async trustedBy(kind: Kind): Promise<string> {
    const strict = await (this.#strict ??= Promise.all(this.#record.issuers.map((issuer) => strictCertificate(issuer, this.#keyFile))));
    const originals = kind === "agent" ? this.#record.issuers.map(({ certificate }) => pem(certificate)) : [];
    return [...new Set([...strict, ...originals])].join("");
  }

  /** Issues a certificate for a signing request in DER. Appends the cross-signed CA certificates, for peers that trust only an earlier CA. */
  async issue(request: Uint8Array, grant: Grant, hosts: readonly string[], now: number, lineage?: Lineage): Promise<string> {
    const { issue } = await loadCertificates();
    const own = await issue(this.#issuer, request, { grant, hosts, days: CERTIFICATE_DAYS, uris: lineage ? [lineageUri(lineage)] : [] }, now);
    const before = this.#record.issuers.flatMap(({ signedByPrevious }) => signedByPrevious ?? []).toReversed();
    return own + before.map(pem).join("");
  }

  /** Creates a JWT that contains the bearer's grant and the fingerprints of the cluster's CAs. */
  async token(grant: Grant, lifeMs: number, now: number, lineage?: Lineage, clusterId?: string): Promise<string> {
    const { SignJWT } = await loadJose();
    const claims = {
      grant: grantText(grant),
      ca: this.#record.issuers.map(({ certificate }) => fingerprint(certificate)).toReversed(),
      gen: this.#record.tokenGeneration,
      ...(grant.kind === "framework" && this.#record.separatesUsers === true && { ownUser: true }),
      ...((grant.kind === "agent" || grant.kind === "master") && { cluster: clusterId }),
      ...(lineage && { jti: lineageUri(lineage) }),
    };
    return new SignJWT(claims)
      .setProtectedHeader({ alg: ALGORITHM })
      .setIssuer(ISSUER)
      .setSubject(grant.principal)
      .setIssuedAt(new Date(now))
      .setExpirationTime(new Date(Math.min(now + lifeMs, grant.endsMs ?? Infinity)))
      .sign(this.#key);
  }
}

async function strictCertificate({ certificate, sealedKey }: Authorities["issuers"][number], keyFile: string): Promise<string> {
  const key = hasKeyIdentifiers(certificate) ? undefined : await unseal(sealedKey, keyFile);
  if (key === undefined) return pem(certificate);
  const { withKeyIdentifiers } = await loadCertificates();
  return pem(await withKeyIdentifiers({ certificate, key }));
}

/** Verifies tokens issued by the cluster's CAs. It needs only public keys, so agents can use it too. */
export class TokenReader {
  readonly #keys: ReadonlyMap<string, KeyObject>;
  readonly #generation: number;

  /** Tokens of a generation earlier than `generation` count as revoked. */
  constructor(authorities: readonly X509Certificate[], generation = 0) {
    this.#keys = new Map(authorities.map((each) => [fingerprint(each.raw), each.publicKey]));
    this.#generation = generation;
  }

  /** Returns undefined if this cluster did not issue the token. Rejects with `unauthenticated` if it is expired, revoked or invalid. */
  async read(token: string, now: number): Promise<Grant | undefined> {
    const claims = claimsOf(token);
    const key = claims && this.#keys.get(claims.ca[0] ?? "");
    if (key === undefined) return undefined;
    const { errors, jwtVerify } = await loadJose();
    try {
      await jwtVerify(token, key, { issuer: ISSUER, algorithms: [ALGORITHM], currentDate: new Date(now), clockTolerance: 60 });
    } catch (error) {
      const why = error instanceof errors.JWTExpired ? "has expired" : "is not valid";
      const remedy = "Ask an admin to create a new one with mesarch token create. If the token is new, compare the clocks of the cluster's hosts.";
      throw new MesarchError("unauthenticated", `the token ${why}`, { remedy });
    }
    if (claims!.gen < this.#generation) throw new MesarchError("unauthenticated", "the token was revoked by mesarch token revoke");
    const grant = readGrant(claims!.grant);
    // The tolerance for clocks must not let a token outlast its login.
    if (now >= (grant?.endsMs ?? Infinity))
      throw new MesarchError("unauthenticated", "the token has expired", { remedy: "Log in again, or exchange a new JWT of the CI job." });
    return grant;
  }
}

export interface TokenClaims {
  readonly grant: string;
  readonly ca: readonly string[];
  readonly gen: number;
  readonly until: number;
  readonly jti: string;
  /** The cluster ran with --separate-users when it issued the token. This claim grants nothing. */
  readonly ownUser?: true;
  /** Join tokens only: the cluster id, by which a host recognizes its cluster after the CA was replaced. It grants nothing either. */
  readonly clusterId?: string;
}

/** Parses a token without verifying it, or returns undefined if it is not a cluster token. `ca` has the CA fingerprints, the signer's first. */
export function claimsOf(token: string): TokenClaims | undefined {
  const [, body = ""] = token.split(".");
  try {
    const { iss, grant, ca, gen, exp, jti, ownUser, cluster } = JSON.parse(Buffer.from(body, "base64url").toString()) as Record<string, unknown>;
    if (iss !== ISSUER || typeof grant !== "string" || !Array.isArray(ca)) return undefined;
    return {
      grant,
      ca: ca.map(String),
      gen: Number(gen ?? 0),
      until: Number(exp ?? 0) * 1_000,
      jti: String(jti ?? ""),
      ...(ownUser === true && { ownUser }),
      ...(typeof cluster === "string" && cluster !== "" && { clusterId: cluster }),
    };
  } catch {
    return undefined;
  }
}

/** Returns undefined if it is not a cluster token. A token of an older master is identified by its signed part. */
export function tokenInfo(token: string): CredentialInfo | undefined {
  const claims = claimsOf(token);
  if (claims === undefined) return undefined;
  const lineage = readLineage(claims.jti) ?? { id: derivedId(token.slice(0, token.lastIndexOf("."))), parents: [], stamp: 0 };
  return { type: "token", ...lineage, expiresMs: claims.until, generation: claims.gen, issuer: claims.ca[0] };
}

/** Returns the SHA-256 digest in hexadecimal. */
export function fingerprint(certificate: Uint8Array): string {
  return createHash("sha256").update(certificate).digest("hex");
}

/** Derives an agent's name from its public key, so that only the holder of that key can get a certificate for the name. */
export function keyName(publicKey: Uint8Array): string {
  return fingerprint(publicKey).slice(0, 20);
}

export function certificatesOf(pemText: string): X509Certificate[] {
  return certificatesIn(Buffer.from(pemText)).map((each) => new X509Certificate(each));
}

function pem(certificate: Uint8Array): string {
  return new X509Certificate(certificate).toString();
}
