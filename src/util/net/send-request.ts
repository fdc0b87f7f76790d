/** Sends one HTTP request to a server outside the cluster, with the host's CAs and proxy settings. Redirects are not followed. */
import { once } from "node:events";
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { Connect } from "./connect.ts";
import { trustHostAuthorities } from "./host-trust.ts";
import { portOf, proxyFor } from "./proxy.ts";

/** Certificates and keys are in PEM. */
export interface TlsSettings {
  /** Trusted in addition to the host's CAs. */
  readonly authorities?: readonly string[];
  readonly client?: { readonly cert: string; readonly key: string } | undefined;
  readonly skipsVerification?: boolean;
}

export interface OutgoingRequest {
  readonly url: URL;
  /** Connects directly to this address or host, in place of the URL's. The certificate must still be valid for the URL. */
  readonly address?: string | undefined;
  readonly method?: "GET" | "HEAD" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly tls?: TlsSettings;
  /** Required if a tenant chose the URL (25.7). The operator chose the proxy, so the daemon connects to that as itself. */
  readonly connect?: Connect | undefined;
  /** Called when a connection that this function has opened is ready for the request, which includes its TLS handshake. */
  readonly onConnected?: () => void;
}

/** `serverAddress` is the IP address of the server or the proxy. A socket that has closed no longer knows it. */
export type IncomingResponse = IncomingMessage & { readonly serverAddress: string };

/** The proxy could not be reached, or refused to open a tunnel. */
export class ProxyError extends Error {
  /** The status of the proxy's response, if it sent one. */
  readonly status: number | undefined;

  constructor(proxy: URL, reason: number | Error) {
    const isStatus = typeof reason === "number";
    super(`the proxy ${proxy.host} ${isStatus ? `responded with status ${reason}` : `failed: ${reason.message}`}`, isStatus ? {} : { cause: reason });
    this.status = isStatus ? reason : undefined;
  }
}

/**
 * Resolves when the response headers have arrived. Each request has its own connection, which closes at the end of the response or when
 * the signal fires. Rejects with a system error or a `ProxyError`.
 */
export async function sendRequest(outgoing: OutgoingRequest, signal: AbortSignal): Promise<IncomingResponse> {
  const { url, address, method = "GET", body, tls = {} } = outgoing;
  const proxy = address === undefined ? proxyFor(url, process.env) : undefined;
  const isForwarded = proxy !== undefined && url.protocol === "http:";
  const context = url.protocol === "https:" ? secureContext(tls) : undefined;
  const tenantSocket = proxy === undefined ? await outgoing.connect?.(hostOf(url.hostname), portOf(url), signal) : undefined;
  const transport =
    proxy === undefined ? (tenantSocket ?? dial(url, address)) : isForwarded ? dialProxy(proxy) : await openTunnel(proxy, url, signal);
  const socket = context === undefined ? transport : secure(transport, url, context, tls.skipsVerification);
  const path = `${isForwarded ? url.origin : ""}${url.pathname}${url.search}`;
  const headers = { "user-agent": "mesarch", ...outgoing.headers, host: url.host, ...(isForwarded && proxyHeaders(proxy)) };
  let serverAddress = transport.remoteAddress ?? "";
  transport.once("connect", () => (serverAddress = transport.remoteAddress ?? ""));
  socket.once(context === undefined ? "connect" : "secureConnect", () => outgoing.onConnected?.());
  const [response] = await once(start(socket, { method, path, headers, signal }).end(body), "response");
  return Object.assign(response as IncomingMessage, { serverAddress });
}

function start(socket: Socket, options: { method: string; path: string; headers: Record<string, string>; signal: AbortSignal }): ClientRequest {
  // Errors reach the caller through the request or, once the headers have arrived, through the response.
  socket.on("error", () => {});
  try {
    return request({ ...options, createConnection: () => socket }).on("error", () => {});
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

export function dial(url: URL, host: string = hostOf(url.hostname)): Socket {
  return connect({ host, port: portOf(url), noDelay: true });
}

function dialProxy(proxy: URL): Socket {
  return proxy.protocol === "https:" ? secure(dial(proxy), proxy, secureContext({})) : dial(proxy);
}

function secure(socket: Socket, url: URL, context: SecureContext, skipsVerification = false): Socket {
  const host = hostOf(url.hostname);
  // SNI does not allow IP addresses.
  return connectTls({ socket, host, ...(isIP(host) === 0 && { servername: host }), secureContext: context, rejectUnauthorized: !skipsVerification });
}

export function secureContext({ authorities = [], client }: TlsSettings): SecureContext {
  trustHostAuthorities();
  const created = createSecureContext({ ...client });
  // The option `ca` would replace the defaults, and listing them again takes 60 ms for each connection.
  for (const pem of authorities) (created.context as { addCACert(pem: string): void }).addCACert(pem);
  return created;
}

async function openTunnel(proxy: URL, url: URL, signal: AbortSignal): Promise<Socket> {
  const target = `${url.hostname}:${portOf(url)}`;
  const tunnel = start(dialProxy(proxy), { method: "CONNECT", path: target, headers: { host: target, ...proxyHeaders(proxy) }, signal }).end();
  const [{ statusCode = 0 }, socket] = (await once(tunnel, "connect").catch((error: Error) => {
    throw signal.aborted ? error : new ProxyError(proxy, error);
  })) as [IncomingMessage, Socket];
  if (statusCode >= 200 && statusCode < 300) return socket;
  socket.destroy();
  throw new ProxyError(proxy, statusCode);
}

function proxyHeaders({ username, password }: URL): Record<string, string> {
  if (username === "" && password === "") return {};
  return { "proxy-authorization": `Basic ${Buffer.from(`${unescape(username)}:${unescape(password)}`).toString("base64")}` };
}
