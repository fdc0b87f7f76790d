/** Creates certificates. Code that only reads certificates does not load this module or its X.509 dependency. */
import "reflect-metadata";
import { createPrivateKey, createPublicKey, KeyObject } from "node:crypto";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  Pkcs10CertificateRequest,
  Pkcs10CertificateRequestGenerator,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  type X509CertificateCreateWithKeyParams,
  X509CertificateGenerator,
} from "@peculiar/x509";
import { memoized } from "../util/base/memoized.ts";
import { MesarchError } from "../util/base/errors.ts";
import { type Grant, grantText } from "../core/model/access/caller.ts";
import { isIp } from "../core/model/network/host-port.ts";
import { BACKDATE_MS } from "./own-identity.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
/** The lifetime of a CA certificate. A CA is replaced only by an operator command, never automatically. */
const AUTHORITY_DAYS = 3_650;

/** The types of the global Web Crypto API. They are Node's, or the DOM's when the web UI's type check reaches this file. */
type Key = Awaited<ReturnType<typeof crypto.subtle.importKey>>;
type KeyPair = { readonly privateKey: Key; readonly publicKey: Key };

/** A CA certificate and its private key, both in DER. */
export interface Issuer {
  readonly certificate: Uint8Array;
  readonly key: Uint8Array;
}

/** Creates a CA. `previous` cross-signs it, for peers that do not trust the new CA yet. */
export async function makeIssuer(
  name: string,
  now: number,
  previous?: Issuer,
  days = AUTHORITY_DAYS,
): Promise<Issuer & { readonly signedByPrevious: Uint8Array | undefined }> {
  const keys = (await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"])) as KeyPair;
  const fields = { subject: `CN=${name}`, ...validity(now, days), publicKey: keys.publicKey, extensions: authorityExtensions() };
  const own = await sign(fields, {
    issuer: fields.subject,
    signingKey: keys.privateKey,
    keyId: await AuthorityKeyIdentifierExtension.create(keys.publicKey),
  });
  const signed = previous && (await sign(fields, await signerOf(previous)));
  const key = new Uint8Array(await crypto.subtle.exportKey("pkcs8", keys.privateKey));
  return { certificate: new Uint8Array(own.rawData), key, signedByPrevious: signed && new Uint8Array(signed.rawData) };
}

/**
 * Signs a CA certificate of an earlier release again, with key identifiers. Name, key and validity stay the same, so either
 * version verifies every certificate of this CA. Returns DER.
 */
export async function withKeyIdentifiers(issuer: Issuer): Promise<Uint8Array> {
  const { subject, notBefore, notAfter, publicKey } = new X509Certificate(new Uint8Array(issuer.certificate));
  const certificate = await sign({ subject, notBefore, notAfter, publicKey, extensions: authorityExtensions() }, await signerOf(issuer));
  return new Uint8Array(certificate.rawData);
}

function authorityExtensions(): Extension[] {
  return [new BasicConstraintsExtension(true, undefined, true), new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true)];
}

export interface CertificateSpec {
  readonly grant: Grant;
  /** The subject's host names and addresses, for clients that verify the host name. */
  readonly hosts: readonly string[];
  readonly days: number;
  /** Further subject alternative names. */
  readonly uris?: readonly string[];
}

/** Issues a certificate in PEM for a signing request. Rejects if the request is not signed with its own key. */
export async function issue(issuer: Issuer, request: Uint8Array, { grant, hosts, days, uris = [] }: CertificateSpec, now: number): Promise<string> {
  const parsed = parseRequest(request);
  if (!(await parsed.verify())) throw new MesarchError("invalid", "the certificate request is not signed with its own key");
  // A DNS name in a certificate must be ASCII, but the kernel accepts any host name.
  const names = hostNames(hosts.filter((host) => /^\p{ASCII}*$/u.test(host)));
  const fields: Fields = {
    ...validity(now, days, grant.endsMs),
    // The subject is only informative. A principal may be any string, so it is truncated to the maximum length of a CN.
    // The library would decode a plain string as an escaped name, and reject `CORP\dave`.
    subject: new Name([{ CN: [{ utf8String: grant.principal.slice(0, 64).toWellFormed() || grant.kind }] }, { OU: [grant.kind] }]),
    publicKey: parsed.publicKey,
    extensions: [
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth, ExtendedKeyUsage.serverAuth]),
      new SubjectAlternativeNameExtension([...[grantText(grant), ...uris].map((value) => ({ type: "url", value }) as const), ...names]),
    ],
  };
  const certificate = await sign(fields, await signerOf(issuer));
  return `${certificate.toString("pem")}\n`;
}

export interface HostCertificateSpec {
  readonly name: string;
  readonly hosts: readonly string[];
  /** The subject's private key, in PEM. */
  readonly key: string;
  readonly days: number;
}

/** Issues a client and server certificate in PEM that carries no grant. */
export async function issueForHost(issuer: Issuer, { name, hosts, key, days }: HostCertificateSpec, now: number): Promise<string> {
  const extensions = [
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth, ExtendedKeyUsage.serverAuth]),
    ...(hosts.length === 0 ? [] : [new SubjectAlternativeNameExtension(hostNames(hosts))]),
  ];
  const publicKey = new Uint8Array(createPublicKey(key).export({ type: "spki", format: "der" }));
  const certificate = await sign({ ...validity(now, days), subject: [{ CN: [name] }], publicKey, extensions }, await signerOf(issuer));
  return `${certificate.toString("pem")}\n`;
}

function hostNames(hosts: readonly string[]): { readonly type: "ip" | "dns"; readonly value: string }[] {
  return hosts.map((value) => ({ type: isIp(value) ? "ip" : "dns", value }));
}

/** Parsing is synchronous and takes up to 3 ms for each KiB. A request for an RSA key of 8,192 bits has about half of this. */
export const MAX_REQUEST_BYTES = 4_096;

function parseRequest(request: Uint8Array): Pkcs10CertificateRequest {
  if (request.length > MAX_REQUEST_BYTES) throw new MesarchError("invalid", `the certificate request is larger than ${MAX_REQUEST_BYTES} bytes`);
  try {
    return new Pkcs10CertificateRequest(new Uint8Array(request));
  } catch (cause) {
    throw new MesarchError("invalid", "the certificate request is not PKCS #10 in DER", { cause });
  }
}

/** Returns the public key of a signing request, in SPKI format. */
export function publicKeyIn(request: Uint8Array): Uint8Array {
  return new Uint8Array(parseRequest(request).publicKey.rawData);
}

/** Creates a signing request in DER, for the given PEM private key or else for a new key. */
export async function makeRequest(key?: string): Promise<{ readonly key: string; readonly request: Uint8Array }> {
  const keys = key === undefined ? ((await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"])) as KeyPair) : await pairOf(key);
  const request = await Pkcs10CertificateRequestGenerator.create({ name: "CN=mesarch", keys, signingAlgorithm: ALGORITHM });
  const text = key ?? (KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }) as string);
  return { key: text, request: new Uint8Array(request.rawData) };
}

async function pairOf(pem: string): Promise<KeyPair> {
  const secret = createPrivateKey(pem);
  const [pkcs8, spki] = [secret.export({ type: "pkcs8", format: "der" }), createPublicKey(secret).export({ type: "spki", format: "der" })];
  return {
    privateKey: await crypto.subtle.importKey("pkcs8", new Uint8Array(pkcs8), ALGORITHM, true, ["sign"]),
    publicKey: await crypto.subtle.importKey("spki", new Uint8Array(spki), ALGORITHM, true, ["verify"]),
  };
}

interface Signer {
  readonly issuer: string;
  readonly signingKey: Key;
  readonly keyId: AuthorityKeyIdentifierExtension;
}

/** Imports a CA's key once, for all certificates that the CA issues. */
const signerOf = memoized(async ({ certificate, key }: Issuer): Promise<Signer> => {
  const signingKey = await crypto.subtle.importKey("pkcs8", new Uint8Array(key), ALGORITHM, false, ["sign"]);
  const { subject, publicKey } = new X509Certificate(new Uint8Array(certificate));
  return { issuer: subject, signingKey, keyId: await AuthorityKeyIdentifierExtension.create(publicKey) };
});

type Fields = Required<Pick<X509CertificateCreateWithKeyParams, "subject" | "notBefore" | "notAfter" | "publicKey" | "extensions">>;

/** Adds the key identifiers of subject and issuer, which strict verification requires, as in Python 3.13. */
async function sign(fields: Fields, { keyId, ...signer }: Signer): Promise<X509Certificate> {
  const extensions = [...fields.extensions, await SubjectKeyIdentifierExtension.create(fields.publicKey), keyId];
  return X509CertificateGenerator.create({ ...fields, ...signer, extensions, signingAlgorithm: ALGORITHM });
}

function validity(now: number, days: number, latestMs = Infinity): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(now - BACKDATE_MS), notAfter: new Date(Math.min(now + days * DAY_MS, latestMs)) };
}
