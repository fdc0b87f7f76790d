/** Getting a certificate from the masters: the first by a token, each later one by the one before. */
import { X509Certificate } from "node:crypto";
import { connect, type DetailedPeerCertificate } from "node:tls";
import { type Client, Metadata, type ServiceError } from "@grpc/grpc-js";
import { certificateError } from "../base/connection-trouble.ts";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import { parseHostPort } from "../model/host-port.ts";
import { openClient } from "../wire/channel.ts";
import { type EnrollResponse, IdentityServiceService } from "../wire/gen/mesarch/v1/identity.ts";
import { certificatesOf, claimsOf, fingerprint, tokenInfo } from "./authority.ts";
import { identityCredentials } from "./channel-credentials.ts";
import { type Identity, identityText, readIdentity } from "./own-identity.ts";
import { certificateInfo } from "./credential-info.ts";
import { loadCertificates } from "./lazy-modules.ts";

const PATIENCE_MS = 10_000;
const { enroll } = IdentityServiceService;

/** A first identity. `key`: kept where there is one already, so that an agent stays who it is. Rejects with a `MesarchError`. */
export async function enrolByToken(masters: readonly string[], token: string, key?: string): Promise<Identity> {
  const claims = claimsOf(token.trim());
  if (claims === undefined)
    throw new MesarchError("invalid", "this is not a mesarch cluster token", { remedy: "Create one with mesarch token create." });
  return byFirst(masters, async (address) => {
    // The token names the authority, so that it is shown to nobody else.
    const ca = await authorityAt(address, claims.ca);
    const material = { key: "", cert: "", ca };
    const channel = identityCredentials({ material: () => material, server: "master" });
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${token.trim()}`);
    return ask(openClient(address, { kind: "client", credentials: channel }), metadata, key);
  });
}

/** The next identity, for the same key. */
export async function renew(masters: readonly string[], { key, chain: cert, authorities: ca }: Identity): Promise<Identity> {
  const material = { key, cert, ca };
  return byFirst(masters, (address) =>
    ask(
      openClient(address, { kind: "client", credentials: identityCredentials({ material: () => material, server: "master" }) }),
      new Metadata(),
      key,
    ),
  );
}

/**
 * For an agent that has a certificate and is started with a token. If something was revoked between the two, the masters are
 * asked to renew the certificate, and the token is used if they refuse. Resolves with undefined if there is no need to ask.
 */
export async function replaceIfRevoked(masters: readonly string[], present: Identity, token: string, now: number): Promise<Identity | undefined> {
  const given = tokenInfo(token.trim());
  const own = certificateInfo(certificatesOf(present.chain)[0]!.toLegacyObject());
  if (given === undefined || given.expiresMs <= now || given.stamp <= own.stamp) return undefined;
  return renew(masters, present).catch((error: unknown) => {
    if (toMesarchError(error).code !== "unauthenticated") throw error;
    return enrolByToken(masters, token, present.key);
  });
}

/** One that refuses may only be behind, or have other options than the rest. */
async function byFirst<T>(masters: readonly string[], act: (address: string) => Promise<T>): Promise<T> {
  const said: MesarchError[] = [];
  for (const address of masters) {
    try {
      return await act(address);
    } catch (error) {
      said.push(toMesarchError(error));
    }
  }
  const refusal = said.find(({ code }) => code === "unauthenticated" || code === "refused");
  if (refusal !== undefined) throw refusal;
  throw new MesarchError(
    "unavailable",
    `no master can issue a certificate right now: ${said.map(({ message }, i) => `${masters[i]}: ${message}`).join("; ")}`,
  );
}

async function ask(client: Client, metadata: Metadata, known: string | undefined): Promise<Identity> {
  const { makeRequest } = await loadCertificates();
  const { key, request } = await makeRequest(known);
  const { promise, resolve, reject } = Promise.withResolvers<EnrollResponse>();
  const deadline = Date.now() + PATIENCE_MS;
  client.makeUnaryRequest(enroll.path, enroll.requestSerialize, enroll.responseDeserialize, { request }, metadata, { deadline }, (error, answer) =>
    error === null ? resolve(answer!) : reject(troubleOf(error)),
  );
  try {
    const { certificates: chain, authorities } = await promise;
    const identity = readIdentity(identityText({ key, chain, authorities }));
    if (!identity.ok) throw new MesarchError("internal", `the certificate cannot be used: ${identity.error}`);
    return identity.value;
  } finally {
    client.close();
  }
}

function troubleOf({ code, details }: ServiceError): MesarchError {
  const cause = code === 14 ? certificateError(details) : undefined;
  if (cause !== undefined) return new MesarchError("unavailable", `it ${cause}`);
  return new MesarchError(code === 16 ? "unauthenticated" : code === 7 ? "refused" : "unavailable", details);
}

/** Of the certificates that a master shows, that of an authority with one of these fingerprints, in PEM. */
function authorityAt(address: string, wanted: readonly string[]): Promise<string> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.reject(new MesarchError("invalid", `${address} is not a valid address`));
  return new Promise((resolve, reject) => {
    // Nothing is said or believed here: the certificate has to be the one that the token names.
    const socket = connect({ ...target, ALPNProtocols: ["h2"], rejectUnauthorized: false });
    const fail = (why: string): void => {
      socket.destroy();
      reject(new MesarchError("unavailable", why));
    };
    socket.setTimeout(PATIENCE_MS, () => fail("it does not answer"));
    socket.once("error", ({ message }) => fail(`TLS is not available (${message}): was it started with --authority-key?`));
    socket.once("secureConnect", () => {
      const seen = new Set<string>();
      let each: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
      while (each?.raw !== undefined && !seen.has(each.fingerprint256)) {
        if (wanted.includes(fingerprint(each.raw))) {
          socket.destroy();
          return resolve(new X509Certificate(each.raw).toString());
        }
        seen.add(each.fingerprint256);
        each = each.issuerCertificate;
      }
      fail("it does not belong to the cluster that issued the token");
    });
  });
}

/** A token of an authority that the identity does not know. */
export function isOfOther(token: string, { authorities }: Identity, now: number): boolean {
  const claims = claimsOf(token.trim());
  return claims !== undefined && claims.until > now && !certificatesOf(authorities).some(({ raw }) => claims.ca.includes(fingerprint(raw)));
}
