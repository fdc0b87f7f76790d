/** A client for the HTTP APIs of masters and agents, with timeouts and size limits. */
import { Agent, type ClientRequest, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { describeConnectionError } from "../../util/base/connection-errors.ts";
import { readBody } from "../../util/net/read-body.ts";
import { expectServer } from "../../security/certificate-grants.ts";
import type { Kind } from "../../core/model/access/caller.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import { startIdleTimeout } from "../../util/async/idle-timeout.ts";
import { limitConnect } from "../../wire/connect-timeouts.ts";

export interface HttpRequestOptions {
  readonly path: string;
  /** A request with a body is a POST; one without is a GET. */
  readonly body?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** The request fails after this many milliseconds without traffic. 0 disables the timeout. */
  readonly silenceMs: number;
  readonly signal?: AbortSignal;
}

export interface HttpClientOptions {
  /** Enables HTTPS, and gives the kind of server to expect. Default: plain HTTP. */
  readonly server?: Kind | undefined;
  /** Returns the trusted CAs and, optionally, a client certificate. Default: Node's CAs, and no client certificate. */
  readonly material?: (() => (Pick<TlsMaterial, "ca"> & Partial<TlsMaterial>) | undefined) | undefined;
  /** The `Authorization` header of every request. */
  readonly authorization?: string | undefined;
}

export interface HttpResponse {
  readonly status: number;
  /** A human-readable message: the body, or the status line if the body is empty. */
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
  /** The host:port to which a 307 response redirects. */
  readonly redirectAddress: string | undefined;
}

/** The size limit of a non-streaming response body. */
const MAX_TEXT_BYTES = 64 * 1024;
/** The leader may change again during a redirect. More redirects than this indicate a loop. */
export const MAX_REDIRECTS = 3;

export class HttpClient implements Disposable {
  readonly options: HttpClientOptions;
  readonly #agent: Agent;

  constructor(options: HttpClientOptions = {}) {
    this.options = options;
    this.#agent = new (options.server === undefined ? Agent : SecureAgent)({ keepAlive: true, keepAliveMsecs: 10_000 });
  }

  /** Sends a request whose streaming response the caller must read or destroy. Errors are human-readable. `address` may be a socket path. */
  open(address: string, options: HttpRequestOptions): ClientRequest {
    return this.#begin(address, options.body === undefined ? "GET" : "POST", options).end(options.body);
  }

  /** Starts a POST with a streaming body, which the caller must write and end. */
  openUpload(address: string, options: Omit<HttpRequestOptions, "body">): ClientRequest {
    const sent = this.#begin(address, "POST", options);
    sent.flushHeaders();
    return sent;
  }

  #begin(address: string, method: string, { path, headers = {}, silenceMs, signal }: HttpRequestOptions): ClientRequest {
    // An invalid address fails like an unreachable one.
    const target = address.startsWith("/") ? { socketPath: address } : (parseHostPort(address) ?? { host: "invalid.invalid", port: 1 });
    const tls = tlsOf(this.options);
    const requestOptions = {
      agent: this.#agent,
      ...target,
      path,
      method,
      headers: { ...defaultHeaders(this.options), ...headers },
      ...(signal && { signal }),
    };
    const sent = tls === undefined ? request(requestOptions) : secureRequest({ ...requestOptions, ...tls });
    if (silenceMs > 0) limitSilence(sent, silenceMs);
    sent.once("socket", (socket) => {
      if (socket.connecting) limitConnect(socket, address, () => sent.destroy(new Error("ETIMEDOUT")));
    });
    return sent;
  }

  /** Sends a request and reads its short response in full. Rejects if no response arrives. */
  async request(address: string, options: HttpRequestOptions): Promise<HttpResponse> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    this.open(address, options).on("response", resolve).on("error", reject);
    return readResponse(await promise);
  }

  /** Like `request`, but follows 307 redirects. */
  async follow(address: string, options: HttpRequestOptions): Promise<HttpResponse> {
    let response = await this.request(address, options);
    for (let i = 0; i < MAX_REDIRECTS && response.redirectAddress !== undefined; i += 1)
      response = await this.request(response.redirectAddress, options);
    return response;
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}

export class SilenceError extends Error {
  constructor() {
    super("nothing was said");
  }
}

/** Fails the request with a `SilenceError` after `ms` without traffic. Call the returned function before setting another limit. */
export function limitSilence(sent: ClientRequest, ms: number): () => void {
  let stopTimeout: (() => void) | undefined;
  const start = (socket: Socket): void => {
    stopTimeout = startIdleTimeout(socket, ms, () => sent.destroy(new SilenceError()));
  };
  const cancel = (): void => {
    sent.off("socket", start).off("close", cancel);
    stopTimeout?.();
    stopTimeout = undefined;
  };
  if (sent.socket === null) sent.once("socket", start);
  else start(sent.socket);
  // The socket may serve another request afterwards.
  sent.once("close", cancel);
  return cancel;
}

/** Returns the TLS options of a client's connections, or undefined for plain HTTP. */
export function tlsOf({ server, material }: HttpClientOptions): ConnectionOptions | undefined {
  if (server === undefined) return undefined;
  const current = material?.();
  if (current === undefined) return {};
  const { key, cert, ca } = current;
  return { key, cert, ca, checkServerIdentity: expectServer(server) };
}

/** Returns the headers that a client adds to every request. */
export function defaultHeaders({ authorization }: HttpClientOptions): Readonly<Record<string, string>> {
  return authorization === undefined ? {} : { authorization };
}

export async function readResponse(response: IncomingMessage): Promise<HttpResponse> {
  const { statusCode: status = 0, statusMessage, headers } = response;
  const { bytes } = await readBody(response, MAX_TEXT_BYTES);
  return buildHttpResponse(status, statusMessage ?? "", headers, bytes);
}

export function buildHttpResponse(status: number, message: string, headers: IncomingHttpHeaders, body: Buffer): HttpResponse {
  const text = body.toString().trim() || `${status} ${message}`.trim();
  return { status, text, headers, redirectAddress: status === 307 ? redirectTarget(headers.location) : undefined };
}

/** Masters redirect to `//host:port/path`, without a scheme. */
function redirectTarget(location: string | undefined): string | undefined {
  const [, target = ""] = /^(?:https?:)?\/\/([^/?#]+)/i.exec(location ?? "") ?? [];
  return parseHostPort(target) === undefined ? undefined : target;
}

/** Describes a failed request, as a phrase that follows the server's name in a message. */
export function describeHttpError(error: Error & { readonly code?: unknown }): string {
  if (/^HPE_/.test(String(error.code))) return "uses another protocol (is this the port of the HTTP API?)";
  // A response that ends without its last chunk has only "aborted" as its message.
  return (
    describeConnectionError(error.message) ??
    (error.code === "ECONNRESET" ? describeConnectionError(error.code) : undefined) ??
    `cannot be reached (${error.message})`
  );
}
