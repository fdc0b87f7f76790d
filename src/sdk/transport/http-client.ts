/** Requests to HTTP APIs of masters and agents, within bounds. */
import { Agent, type ClientRequest, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { connectionTrouble } from "../../base/connection-trouble.ts";
import { expectServer } from "../../identity/certificate-grants.ts";
import type { Kind } from "../../model/caller.ts";
import { parseHostPort } from "../../model/host-port.ts";
import type { TlsMaterial } from "../../ports/door-security.ts";
import { ATTEMPT_MS } from "../../wire/channel.ts";

export interface Question {
  readonly path: string;
  /** Default: nothing, by GET; else it is posted. */
  readonly body?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** It ends when nothing is said for that long, in milliseconds; 0: never. */
  readonly silenceMs: number;
  readonly signal?: AbortSignal;
}

export interface HttpClientOptions {
  /** HTTPS, to servers of this kind. Default: plain HTTP. */
  readonly server?: Kind | undefined;
  /** What it shows of itself there, if anything, and whom it trusts; default: nothing, and those whom Node trusts. */
  readonly material?: (() => (Pick<TlsMaterial, "ca"> & Partial<TlsMaterial>) | undefined) | undefined;
  /** Header of each request. */
  readonly authorization?: string | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  /** For people: its text, or what the status means. */
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
  /** host:port to which a 307 leads. */
  readonly elsewhere: string | undefined;
}

/** Of a text that is no stream. */
const MAX_TEXT_BYTES = 64 * 1024;
/** A new leader may be followed by another one; more is a circle. */
export const MAX_REDIRECTS = 3;

export class HttpClient implements Disposable {
  readonly options: HttpClientOptions;
  readonly #agent: Agent;

  constructor(options: HttpClientOptions = {}) {
    this.options = options;
    this.#agent = new (options.server === undefined ? Agent : SecureAgent)({ keepAlive: true, keepAliveMsecs: 10_000 });
  }

  /** An answer that goes on; to be read, or ended. The request fails with an `Error` whose message is for people. `address`: also the path of a socket. */
  open(address: string, question: Question): ClientRequest {
    return this.#begin(address, question.body === undefined ? "GET" : "POST", question).end(question.body);
  }

  /** A body that goes on: to be written, and ended. */
  pour(address: string, question: Omit<Question, "body">): ClientRequest {
    const sent = this.#begin(address, "POST", question);
    sent.flushHeaders();
    return sent;
  }

  #begin(address: string, method: string, { path, headers = {}, silenceMs, signal }: Question): ClientRequest {
    // An address that is none leads nowhere, as one at which nobody listens.
    const place = address.startsWith("/") ? { socketPath: address } : (parseHostPort(address) ?? { host: "invalid.invalid", port: 1 });
    const tls = tlsOf(this.options);
    const asked = { agent: this.#agent, ...place, path, method, headers: { ...ownHeaders(this.options), ...headers }, ...(signal && { signal }) };
    const sent = tls === undefined ? request(asked) : secureRequest({ ...asked, ...tls });
    sent.setTimeout(silenceMs, () => sent.destroy(new Error("nothing was said")));
    sent.once("socket", (socket) => {
      if (!socket.connecting) return;
      const timer = setTimeout(() => sent.destroy(new Error("ETIMEDOUT")), ATTEMPT_MS);
      for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
    });
    return sent;
  }

  /** The whole of a short answer. Rejects when there is none. */
  async ask(address: string, question: Question): Promise<HttpAnswer> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    this.open(address, question).on("response", resolve).on("error", reject);
    return readAnswer(await promise);
  }

  /** The same from wherever the answer's 307 leads. */
  async follow(address: string, question: Question): Promise<HttpAnswer> {
    let answer = await this.ask(address, question);
    for (let i = 0; i < MAX_REDIRECTS && answer.elsewhere !== undefined; i += 1) answer = await this.ask(answer.elsewhere, question);
    return answer;
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}

/** How its connections are secured; undefined: they are plain. */
export function tlsOf({ server, material }: HttpClientOptions): ConnectionOptions | undefined {
  if (server === undefined) return undefined;
  const shown = material?.();
  if (shown === undefined) return {};
  const { key, cert, ca } = shown;
  return { key, cert, ca, checkServerIdentity: expectServer(server) };
}

/** Those of each request. */
export function ownHeaders({ authorization }: HttpClientOptions): Readonly<Record<string, string>> {
  return authorization === undefined ? {} : { authorization };
}

export async function readAnswer(answer: IncomingMessage): Promise<HttpAnswer> {
  const { statusCode: status = 0, statusMessage, headers } = answer;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > MAX_TEXT_BYTES) break; // which ends the connection
    chunks.push(chunk);
  }
  return httpAnswer(status, statusMessage ?? "", headers, Buffer.concat(chunks));
}

export function httpAnswer(status: number, message: string, headers: IncomingHttpHeaders, body: Buffer): HttpAnswer {
  const text = body.toString().trim() || `${status} ${message}`.trim();
  return { status, text, headers, elsewhere: status === 307 ? placeOf(headers.location) : undefined };
}

/** Masters send to `//host:port/path`, without a scheme. */
function placeOf(location: string | undefined): string | undefined {
  const [, place = ""] = /^(?:https?:)?\/\/([^/?#]+)/i.exec(location ?? "") ?? [];
  return parseHostPort(place) === undefined ? undefined : place;
}

/** The failure of a request, after the name of the master. */
export function httpTrouble(error: Error & { readonly code?: unknown }): string {
  if (/^HPE_/.test(String(error.code))) return "uses another protocol (is this the port of the HTTP API?)";
  // A response that ends without its last chunk has only "aborted" as its message.
  return (
    connectionTrouble(error.message) ??
    (error.code === "ECONNRESET" ? connectionTrouble(error.code) : undefined) ??
    `cannot be reached (${error.message})`
  );
}
