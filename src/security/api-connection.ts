/** Sends an HTTP request to the API of a framework, after verifying that the server is that framework. */
import { type IncomingMessage, type OutgoingHttpHeaders, request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";
import { createSecureContext, type PeerCertificate, type SecureContext } from "node:tls";
import { type ErrorCode, errorTable, MesarchError } from "../util/base/errors.ts";
import { RecentResults } from "../util/base/recent-results.ts";
import { readBody } from "../util/net/read-body.ts";
import type { TlsMaterial } from "../core/interfaces/server-security.ts";
import { grantOf } from "./certificate-grants.ts";
import { awaitAcknowledgement, closeIdle, KEEPALIVE_MS, keptConnections, withAcknowledgement } from "./kept-connections.ts";
import { limitConnect, limitTlsHandshake } from "../wire/connect-timeouts.ts";

export interface OutgoingRequest {
  /** The framework's `webui_url`. */
  readonly base: string;
  readonly method: string;
  /** The path and the query. */
  readonly target: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Uint8Array | string | undefined;
  /** The client's own identity. It is needed for an https URL. */
  readonly material: TlsMaterial | undefined;
  /** The principal that the server's certificate must have. */
  readonly principal: string;
  readonly signal: AbortSignal | undefined;
  /** Polled until the connection is established, so that a long attempt to reach a frozen instance ends at its takeover. */
  readonly isReplaced?: () => boolean;
  /** Set it only for a request that may arrive twice; see kept-connections.ts. */
  readonly reusesConnection?: boolean | undefined;
}

/** The names of what the responding framework supports, separated by commas. */
export const FEATURES_HEADER = "mesarch-features";

export interface ApiReply {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  /** Undefined if the body is empty, and a string if it is not JSON. */
  readonly body: unknown;
}

const TAKEOVER_POLL_MS = 250;

/** Most requests have their own connection. Creating a context for it would cost more than the handshake. */
const secureContexts = new RecentResults<SecureContext>(4);

/** The request was not sent, or may arrive twice, so it is safe to repeat. */
export class NotConnected extends MesarchError {}

/** Resolves when the head of the response has arrived. Rejects with `NotConnected`, with "unavailable", or with the signal's reason. */
export async function sendRequest(outgoing: OutgoingRequest): Promise<IncomingMessage> {
  const { base, method, target, headers, body, material, principal, signal, isReplaced } = outgoing;
  const url = URL.parse(base);
  if (url === null || !["http:", "https:"].includes(url.protocol))
    throw new MesarchError("invalid", `the framework's address is not an HTTP URL: ${base}`);
  const isSecure = url.protocol === "https:";
  if (isSecure && material === undefined) {
    throw new MesarchError("unauthenticated", `the API at ${base} requires an identity`, { remedy: "Log in with mesarch login." });
  }
  const checkServerIdentity = (_host: string, certificate: PeerCertificate): Error | undefined =>
    isFramework(certificate, principal) ? undefined : new Error(`it does not have a certificate of framework '${principal}'`);
  const tls = isSecure ? { secureContext: secureContextOf(material!), checkServerIdentity } : undefined;
  const pool = outgoing.reusesConnection === true ? keptConnections(principal, tls) : undefined;
  const connection = pool === undefined ? { headers, agent: false, ...tls } : { headers: withAcknowledgement(headers, body), agent: pool };
  const request = (isSecure ? secureRequest : plainRequest)(url, { method, path: target, signal, ...connection });
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  let isConnected = false;
  let hasTimedOut = false;
  const onConnected = (): void => {
    isConnected = true;
    clearInterval(poll);
  };
  const onTimeout = (): void => {
    hasTimedOut = true;
    request.destroy(new Error("it does not accept a connection"));
  };
  request.once("socket", (socket) => {
    if (request.reusedSocket) return awaitAcknowledgement(request, onConnected, onTimeout);
    limitConnect(socket, base, onTimeout);
    if (isSecure) limitTlsHandshake(socket, base, onTimeout);
    socket.once("connect", () => socket.setKeepAlive(true, KEEPALIVE_MS));
    socket.once(isSecure ? "secureConnect" : "connect", onConnected);
  });
  request.once("response", resolve).on("error", (cause) => {
    if (!isConnected && isReplaced?.()) return reject(new NotConnected("unavailable", `the API at ${base} was replaced`, { cause }));
    if (signal?.aborted) return reject(signal.reason);
    if (pool !== undefined) closeIdle(pool);
    if (request.reusedSocket && !isConnected && !hasTimedOut) return resolve(sendRequest({ ...outgoing, reusesConnection: false }));
    reject(new (isConnected ? MesarchError : NotConnected)("unavailable", `the API at ${base}: ${cause.message}`, { cause }));
  });
  request.end(body);
  const poll = setInterval(() => {
    if (isReplaced?.()) request.destroy(new Error("the connection attempt was cancelled"));
  }, TAKEOVER_POLL_MS);
  return promise.finally(() => clearInterval(poll));
}

function secureContextOf({ key, cert, ca }: TlsMaterial): SecureContext {
  return secureContexts.get([key, cert, ca].join("\0"), () => createSecureContext({ key, cert, ca }));
}

export function isFramework(certificate: PeerCertificate, principal: string): boolean {
  const grant = grantOf(certificate);
  return grant?.kind === "framework" && grant.principal === principal;
}

/** Rejects with "exhausted" as soon as the message is longer than `maxBytes`. */
export async function readMessage(message: IncomingMessage, maxBytes: number): Promise<Buffer> {
  const { bytes, isTruncated } = await readBody(message.iterator({ destroyOnReturn: false }), maxBytes);
  if (isTruncated) throw new MesarchError("exhausted", `the body is larger than ${maxBytes} bytes`);
  return bytes;
}

/** Rejects with "unavailable" if the body is incomplete or too large. */
export async function readReply(response: IncomingMessage, base: string, maxBytes: number): Promise<ApiReply> {
  const bytes = await readMessage(response, maxBytes).catch((cause: unknown) => {
    throw new MesarchError("unavailable", `the API at ${base} did not complete its reply`, { cause });
  });
  return { status: response.statusCode!, headers: response.headers, body: parsed(bytes.toString()) };
}

function parsed(text: string): unknown {
  try {
    return text === "" ? undefined : JSON.parse(text);
  } catch {
    return text;
  }
}

const codesByStatus: Readonly<Record<number, ErrorCode>> = {
  401: "unauthenticated",
  403: "refused",
  404: "not_found",
  409: "conflict",
  429: "exhausted",
  503: "unavailable",
};

export function replyError(reply: ApiReply): MesarchError {
  const { status, body } = reply;
  const { message, code, remedy } = (typeof body === "object" && body !== null ? body : { message: body }) as Record<string, unknown>;
  const known = typeof code === "string" && Object.hasOwn(errorTable, code) ? (code as ErrorCode) : undefined;
  return new MesarchError(
    known ?? codesByStatus[status] ?? (status < 500 ? "invalid" : "internal"),
    typeof message === "string" ? message : `HTTP status ${status}`,
    {
      remedy: typeof remedy === "string" ? remedy : undefined,
      // Causes are printed below the message.
      cause: Object.defineProperty({ ...reply }, "toString", { value: () => `the API responded with status ${status}` }),
    },
  );
}
