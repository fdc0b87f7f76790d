/** Obtains certificates from the masters. A token authenticates the first request, and the current certificate each renewal. */
import { X509Certificate } from "node:crypto";
import { connect, type DetailedPeerCertificate } from "node:tls";
import { type Client, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { certificateError, describeMasterError, withoutGrpcText } from "../util/base/connection-errors.ts";
import { MesarchError, toMesarchError } from "../util/base/errors.ts";
import { fromHeaderText } from "../util/base/header-text.ts";
import { REMEDY_KEY } from "../core/model/metadata-keys.ts";
import { parseHostPort } from "../core/model/network/host-port.ts";
import { openClient } from "../wire/channel.ts";
import { type EnrollResponse, type HostProtection, IdentityServiceService, type JoinMasterResponse } from "../wire/gen/mesarch/v1/identity.ts";
import { certificatesOf, claimsOf, fingerprint, tokenInfo } from "./authority.ts";
import { identityCredentials } from "./channel-credentials.ts";
import { type Identity, identityText, readIdentity } from "./own-identity.ts";
import { certificateInfo } from "./credential-info.ts";
import { loadCertificates } from "./lazy-modules.ts";
import { callTimeout } from "../wire/call-timeout.ts";
import { startIdleTimeout } from "../util/async/idle-timeout.ts";

const TIMEOUT_MS = 10_000;
const { enroll, joinMaster, checkHostName, getHostProtection } = IdentityServiceService;

/** The masters answer, but belong to another cluster than the token, so a retry is useless. */
export class OtherClusterError extends MesarchError {}

/** Obtains a first identity. Pass an existing `key` to reuse it, so that an agent keeps its name. Rejects with a `MesarchError`. */
export async function enrolByToken(masters: readonly string[], token: string, key?: string): Promise<Identity> {
  return withToken(masters, token, (client, metadata) => requestCertificate(client, metadata, key));
}

/** Exchanges a master's join token for the keys that a new master needs. Rejects with a `MesarchError`. */
export function fetchMasterKeys(masters: readonly string[], token: string): Promise<JoinMasterResponse> {
  return withToken(masters, token, (client, metadata) => {
    const { promise, resolve, reject } = Promise.withResolvers<JoinMasterResponse>();
    const { path, requestSerialize, responseDeserialize } = joinMaster;
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, metadata, callTimeout(TIMEOUT_MS), (error, response) =>
      error === null ? resolve(response!) : reject(enrolmentError(error)),
    );
    return promise.finally(() => client.close());
  });
}

/** Asks with a join token what the cluster needs of an agent's host. Resolves with undefined if the master does not know the call. */
export function fetchHostProtection(masters: readonly string[], token: string): Promise<HostProtection | undefined> {
  return withToken(masters, token, (client, metadata) => {
    const { promise, resolve, reject } = Promise.withResolvers<HostProtection | undefined>();
    const { path, requestSerialize, responseDeserialize } = getHostProtection;
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, metadata, callTimeout(TIMEOUT_MS), (error, response) =>
      error === null || error.code === status.UNIMPLEMENTED ? resolve(response) : reject(enrolmentError(error)),
    );
    return promise.finally(() => client.close());
  });
}

/** Returns the certificate of the CA that a cluster token names, in PEM. Rejects with a `MesarchError`. */
export function fetchTokenCa(masters: readonly string[], token: string): Promise<string> {
  return tryEachMaster(masters, (address) => fetchPinnedCa(address, claimsOf(token)?.ca ?? []), "accept the token");
}

async function withToken<T>(masters: readonly string[], token: string, call: (client: Client, metadata: Metadata) => Promise<T>): Promise<T> {
  const claims = claimsOf(token.trim());
  if (claims === undefined)
    throw new MesarchError("invalid", "this is not a mesarch cluster token", { remedy: "Create one with mesarch token create." });
  return tryEachMaster(masters, async (address) => {
    // The token pins the CA, so the token is sent only to a master of the cluster that issued it.
    const ca = await fetchPinnedCa(address, claims.ca);
    const material = { key: "", cert: "", ca };
    const channel = identityCredentials({ material: () => material, server: "master" });
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${token.trim()}`);
    return call(openClient(address, { kind: "client", credentials: channel }), metadata);
  });
}

/** Obtains a new certificate for the same key. */
export async function renew(masters: readonly string[], { key, chain: cert, authorities: ca }: Identity): Promise<Identity> {
  const material = { key, cert, ca };
  return tryEachMaster(masters, (address) =>
    requestCertificate(
      openClient(address, { kind: "client", credentials: identityCredentials({ material: () => material, server: "master" }) }),
      new Metadata(),
      key,
    ),
  );
}

/** Returns the addresses of the machines with this agent's host name, if there are several. */
export function fetchNamesakes(masters: readonly string[], { key, chain: cert, authorities: ca }: Identity): Promise<string[]> {
  const material = { key, cert, ca };
  return tryEachMaster(masters, (address) => {
    const client = openClient(address, { kind: "client", credentials: identityCredentials({ material: () => material, server: "master" }) });
    const { promise, resolve, reject } = Promise.withResolvers<string[]>();
    const { path, requestSerialize, responseDeserialize } = checkHostName;
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, callTimeout(TIMEOUT_MS), (error, response) =>
      error === null ? resolve(response!.addresses) : reject(enrolmentError(error)),
    );
    return promise.finally(() => client.close());
  });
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

/** Tries each master in turn, even after a rejection: a master may be lagging, or configured differently from the others. */
export async function tryEachMaster<T>(masters: readonly string[], act: (address: string) => Promise<T>, what = "issue a certificate"): Promise<T> {
  const errors: MesarchError[] = [];
  for (const address of masters) {
    try {
      return await act(address);
    } catch (error) {
      errors.push(toMesarchError(error));
    }
  }
  const refusal = errors.find(({ code }) => code === "unauthenticated" || code === "refused");
  if (refusal !== undefined) throw refusal;
  const Failure = errors.every((error) => error instanceof OtherClusterError) ? OtherClusterError : MesarchError;
  throw new Failure("unavailable", `no master can ${what} right now: ${errors.map(({ message }, i) => `${masters[i]}: ${message}`).join("; ")}`);
}

async function requestCertificate(client: Client, metadata: Metadata, existingKey: string | undefined): Promise<Identity> {
  const { makeRequest } = await loadCertificates();
  const { key, request } = await makeRequest(existingKey);
  const { promise, resolve, reject } = Promise.withResolvers<EnrollResponse>();
  client.makeUnaryRequest(
    enroll.path,
    enroll.requestSerialize,
    enroll.responseDeserialize,
    { request },
    metadata,
    callTimeout(TIMEOUT_MS),
    (error, response) => (error === null ? resolve(response!) : reject(enrolmentError(error))),
  );
  try {
    return identityFrom(key, await promise);
  } finally {
    client.close();
  }
}

export function identityFrom(key: string, { certificates: chain, authorities }: EnrollResponse): Identity {
  const identity = readIdentity(identityText({ key, chain, authorities }));
  if (!identity.ok) throw new MesarchError("internal", `the certificate cannot be used: ${identity.error}`);
  return identity.value;
}

export function enrolmentError({ code, details, metadata }: ServiceError): MesarchError {
  const cause = code === 14 ? certificateError(details) : undefined;
  if (cause !== undefined) return new MesarchError("unavailable", `it ${cause}`);
  const [remedy] = metadata.get(REMEDY_KEY);
  return new MesarchError(code === 16 ? "unauthenticated" : code === 7 ? "refused" : "unavailable", withoutGrpcText(details), {
    remedy: remedy === undefined ? undefined : fromHeaderText(String(remedy)),
  });
}

function handshakeFailure(message: string): string {
  if (message.includes("wrong version number")) return "it does not use TLS: was it started with --authority-key?";
  return `it ${describeMasterError(message) ?? `cannot be reached over TLS (${message})`}`;
}

/** Searches a master's certificate chain for a CA with one of the given fingerprints, and returns that certificate in PEM. */
function fetchPinnedCa(address: string, wanted: readonly string[]): Promise<string> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.reject(new MesarchError("invalid", `${address} is not a valid address`));
  return new Promise((resolve, reject) => {
    // Verification can be off: nothing is sent on this connection, and the certificate must match a fingerprint in the token.
    const socket = connect({ ...target, ALPNProtocols: ["h2"], rejectUnauthorized: false });
    const fail = (why: string): void => {
      socket.destroy();
      reject(new MesarchError("unavailable", why));
    };
    startIdleTimeout(socket, TIMEOUT_MS, () => fail("it does not answer"));
    socket.once("error", ({ message }) => fail(handshakeFailure(message)));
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
      socket.destroy();
      reject(new OtherClusterError("unavailable", "it does not belong to the cluster that issued the token, or the CA was replaced since then"));
    });
  });
}

/** Whether the token is unexpired and names only CAs that the identity does not trust. */
export function isForOtherCa(token: string, { authorities }: Identity, now: number): boolean {
  const claims = claimsOf(token.trim());
  return claims !== undefined && claims.until > now && !certificatesOf(authorities).some(({ raw }) => claims.ca.includes(fingerprint(raw)));
}
