/**
 * HTTP/1.1 pipelining: requests share one connection, and are sent without waiting for earlier responses. A master processes
 * and answers them in order. Node's own client does not support pipelining.
 */
import { validateHeaderValue } from "node:http";
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { isIp, parseHostPort } from "../../core/model/network/host-port.ts";
import { type HttpResponse, buildHttpResponse, type HttpClientOptions, defaultHeaders, type HttpRequestOptions, tlsOf } from "./http-client.ts";
import { startIdleTimeout } from "../../util/async/idle-timeout.ts";
import { limitConnect, limitTlsHandshake } from "../../wire/connect-timeouts.ts";

/** Masters close a connection that has more than 100 pending requests. */
const MAX_IN_FLIGHT = 64;
/** The response to a call is short. */
const MAX_RESPONSE_BYTES = 256 * 1024;

interface Request {
  readonly bytes: Buffer;
  readonly answered: (answer: HttpResponse) => void;
  readonly failed: (error: Error) => void;
}

export class HttpPipeline implements Disposable {
  readonly #address: string;
  readonly #idleTimeoutMs: number;
  readonly #options: HttpClientOptions;
  /** Requests that have no response yet, oldest first. The first `#sent` of them have been sent. */
  readonly #requests: Request[] = [];
  #sent = 0;
  #maxInFlight = MAX_IN_FLIGHT;
  #socket: Socket | undefined;
  #received: Buffer = Buffer.alloc(0);
  #isSendScheduled = false;
  #isDisposed = false;

  /** The connection fails if it is idle for `idleTimeoutMs` while a response is pending. `options` are as for `HttpClient`. */
  constructor(address: string, idleTimeoutMs: number, options: HttpClientOptions = {}) {
    this.#address = address;
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#options = options;
  }

  /** Rejects when the connection is lost, with an error whose `syscall` is "connect" if the request was not sent. */
  request({ path, body = new Uint8Array(), headers = {} }: Pick<HttpRequestOptions, "path" | "body" | "headers">): Promise<HttpResponse> {
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
    const all = { ...defaultHeaders(this.#options), ...headers, Host: this.#address, "Content-Length": String(body.length) };
    const lines = Object.entries(all).map(([name, value]) => {
      validateHeaderValue(name, value);
      return `${name}: ${value}\r\n`;
    });
    const head = Buffer.from(`POST ${path} HTTP/1.1\r\n${lines.join("")}\r\n`, "latin1");
    this.#requests.push({ bytes: Buffer.concat([head, body]), answered: resolve, failed: reject });
    this.#sendSoon();
    return promise;
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#socket?.destroy();
  }

  /** Batches the requests of one event loop turn into a single write. */
  #sendSoon(): void {
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    queueMicrotask(() => {
      this.#isSendScheduled = false;
      const next = this.#requests.slice(this.#sent, this.#maxInFlight);
      if (next.length === 0 || this.#isDisposed) return;
      this.#sent += next.length;
      (this.#socket ??= this.#connect()).write(Buffer.concat(next.map(({ bytes }) => bytes)));
    });
  }

  #connect(): Socket {
    const { host, port } = parseHostPort(this.#address) ?? { host: "invalid.invalid", port: 1 };
    const to = { host, port, keepAlive: true, keepAliveInitialDelay: 10_000, noDelay: true };
    const tls = tlsOf(this.#options);
    // TLS does not allow an IP address as the server name (SNI).
    const socket = tls === undefined ? connect(to) : connectSecurely({ ...to, ...(isIp(host) ? {} : { servername: host }), ...tls });
    const onTimeout = (): void => void socket.destroy(new Error("ETIMEDOUT"));
    limitConnect(socket, this.#address, onTimeout);
    if (tls !== undefined) limitTlsHandshake(socket, this.#address, onTimeout);
    let isReady = false;
    let problem: Error | undefined;
    socket.once(tls === undefined ? "connect" : "secureConnect", () => (isReady = true));
    startIdleTimeout(socket, this.#idleTimeoutMs, () => this.#sent > 0 && socket.destroy(new Error("nothing was said")));
    socket.on("data", (part: Buffer) => this.#onData(socket, part));
    socket.on("error", (error) => (problem = isReady ? error : Object.assign(error, { syscall: "connect" })));
    socket.once("close", () => {
      if (this.#socket !== socket) return;
      this.#resetConnection();
      for (const { failed } of this.#requests.splice(0)) failed(problem ?? new Error("the connection was closed"));
    });
    return socket;
  }

  #resetConnection(): void {
    this.#socket = undefined;
    this.#sent = 0;
    this.#received = Buffer.alloc(0);
  }

  #onData(socket: Socket, part: Buffer): void {
    this.#received = Buffer.concat([this.#received, part]);
    while (this.#socket === socket && this.#sent > 0) {
      const read = parseResponse(this.#received);
      if (read === undefined) break;
      this.#received = this.#received.subarray(read.length);
      const { answered } = this.#requests.shift()!;
      this.#sent -= 1;
      if (/\bclose\b/i.test(String(read.answer.headers.connection))) {
        // The server has not processed the later requests. Resend them, one at a time.
        this.#maxInFlight = 1;
        this.#resetConnection();
        socket.destroy();
      }
      answered(read.answer);
      this.#sendSoon();
    }
    if (this.#received.length > MAX_RESPONSE_BYTES) socket.destroy(new Error("a response is too long"));
  }
}

/** Parses the first response in the buffer and returns it with its length. Returns undefined if it is still incomplete. */
function parseResponse(bytes: Buffer): { readonly answer: HttpResponse; readonly length: number } | undefined {
  const end = bytes.indexOf("\r\n\r\n");
  if (end === -1) return undefined;
  const [first = "", ...lines] = bytes.toString("latin1", 0, end).split("\r\n");
  const [, status = "0", message = ""] = /^HTTP\/1\.\d (\d{3}) ?(.*)$/.exec(first) ?? [];
  const headers = Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf(":")).toLowerCase(), line.slice(line.indexOf(":") + 1).trim()]));
  const start = end + 4;
  const whole = /\bchunked\b/i.test(headers["transfer-encoding"] ?? "")
    ? readChunks(bytes, start)
    : { body: bytes.subarray(start, start + Number(headers["content-length"] ?? 0)), end: start + Number(headers["content-length"] ?? 0) };
  if (whole === undefined || whole.end > bytes.length) return undefined;
  return { answer: buildHttpResponse(Number(status), message, headers, whole.body), length: whole.end };
}

function readChunks(bytes: Buffer, start: number): { readonly body: Buffer; readonly end: number } | undefined {
  const parts: Buffer[] = [];
  for (let at = start; ;) {
    const line = bytes.indexOf("\r\n", at);
    if (line === -1) return undefined;
    const size = Number.parseInt(bytes.toString("latin1", at, line), 16);
    const next = line + 2 + size + 2;
    if (!(size >= 0) || next > bytes.length) return undefined;
    if (size === 0) return { body: Buffer.concat(parts), end: next };
    parts.push(bytes.subarray(line + 2, line + 2 + size));
    at = next;
  }
}
