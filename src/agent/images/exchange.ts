/** One HTTP request to an image registry and its response, under an idle timeout. */
import { pipeline, type Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { onAbort } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { certificateError, describeConnectionError } from "../../util/base/connection-errors.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { ContainerRefusal } from "../../util/net/connect.ts";
import { type IncomingResponse, type OutgoingRequest, ProxyError, sendRequest } from "../../util/net/send-request.ts";
import { readBody } from "../../util/net/read-body.ts";
import { isTemporaryStatus, TemporaryError } from "../util/retries.ts";
import { startTimeout } from "../../util/async/timeout.ts";

export interface Timeouts {
  /** A request fails if its server sends nothing for this long. The total time is not limited. */
  readonly stallMs: number;
  readonly clock?: Clock | undefined;
}

/** The server sent nothing for the stall timeout. */
export class StallError extends MesarchError {}

/** The server answered a TLS handshake in another protocol. */
export class NoTlsError extends MesarchError {}

/** Errors that a restart of the server, or a short outage of the network or the name server, can cause. */
const TEMPORARY = /\b(?:ECONN(?:RESET|REFUSED|ABORTED)|EPIPE|ETIMEDOUT|E(?:HOST|NET)(?:UNREACH|DOWN)|EAI_AGAIN|HPE_INVALID_EOF_STATE)\b/;

const CERTIFICATE_REMEDY =
  "Install the registry's CA on the agent's host and restart the agent, or put the CA and any client certificate into --registry-config-dirs.";

const ISOLATION_REMEDY = "If it runs in another project, add the project of this task to its allowFrom.";

/** The body is read as it arrives. Redirects are returned like other responses. */
export class Exchange implements Disposable {
  readonly url: URL;
  readonly status: number;
  /** The IP address of the server, or of the proxy. */
  readonly address: string;
  readonly #response: IncomingResponse;
  readonly #timeout: IdleTimeout;

  private constructor(url: URL, response: IncomingResponse, timeout: IdleTimeout) {
    this.url = url;
    this.status = response.statusCode ?? 0;
    this.address = response.serverAddress;
    this.#response = response;
    this.#timeout = timeout;
  }

  /** Rejects with a `MesarchError`, or the signal's reason. */
  static async begin(request: OutgoingRequest, timeouts: Timeouts, signal: AbortSignal): Promise<Exchange> {
    signal.throwIfAborted();
    const timeout = new IdleTimeout(request.url.host, timeouts, signal);
    try {
      // Layers are already compressed.
      const headers = { "accept-encoding": "identity", ...request.headers };
      return new Exchange(request.url, await timeout.wait(() => sendRequest({ ...request, headers }, timeout.signal)), timeout);
    } catch (error) {
      timeout[Symbol.dispose]();
      throw error;
    }
  }

  /** `name` is in lower case. Repeated headers are joined with commas. */
  header(name: string): string | undefined {
    return this.#response.headers[name]?.toString();
  }

  async *chunks(): AsyncGenerator<Uint8Array, void> {
    // Some object stores and proxies compress regardless of Accept-Encoding.
    const body: Readable = this.header("content-encoding") === "gzip" ? pipeline(this.#response, createGunzip(), () => {}) : this.#response;
    const chunks = body[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, void>;
    for (;;) {
      const { done, value } = await this.#timeout.wait(() => chunks.next());
      if (done === true) return;
      yield value;
    }
  }

  /** Returns the body. A body longer than `maxBytes` is cut off one byte after that size. */
  async readBody(maxBytes: number): Promise<Uint8Array> {
    return (await readBody(this.chunks(), maxBytes + 1)).bytes;
  }

  /** Closes the connection. */
  [Symbol.dispose](): void {
    this.#timeout[Symbol.dispose]();
  }
}

/** Aborts a request when one wait for its server exceeds the stall timeout. */
class IdleTimeout implements Disposable {
  readonly #host: string;
  readonly #timeouts: Timeouts;
  readonly #parent: AbortSignal;
  readonly #end = new AbortController();
  readonly #stopListening: () => void;

  constructor(host: string, timeouts: Timeouts, signal: AbortSignal) {
    this.#host = host;
    this.#timeouts = timeouts;
    this.#parent = signal;
    this.#stopListening = onAbort(signal, () => this.#end.abort(signal.reason));
  }

  get signal(): AbortSignal {
    return this.#end.signal;
  }

  async wait<T>(next: () => Promise<T>): Promise<T> {
    const { stallMs, clock = systemClock } = this.#timeouts;
    const cancel = startTimeout(
      stallMs,
      () => this.#end.abort(new StallError("unavailable", `${this.#host} has sent nothing for ${stallMs / 1000} s`)),
      clock,
    );
    try {
      const result = await next();
      // Closing the connection ends a body without a length as if it were complete.
      this.signal.throwIfAborted();
      return result;
    } catch (error) {
      this.#parent.throwIfAborted();
      throw this.signal.aborted ? this.signal.reason : connectionError(this.#host, error);
    } finally {
      cancel();
    }
  }

  [Symbol.dispose](): void {
    this.#stopListening();
    this.#end.abort(new DOMException("the request is no longer needed", "AbortError"));
  }
}

/** Classifies an error of `sendRequest`, or of reading a response. */
export function connectionError(host: string, cause: unknown): MesarchError {
  if (cause instanceof MesarchError) return cause;
  const details = errorChain(cause).join(": ");
  const isTemporary = cause instanceof ProxyError && cause.status !== undefined ? isTemporaryStatus(cause.status) : TEMPORARY.test(details);
  const Failure = isTemporary ? TemporaryError : MesarchError;
  if (cause instanceof ProxyError) {
    const remedy = "Check https_proxy and no_proxy in the agent's environment.";
    return new Failure("unavailable", `${host} cannot be reached: ${printable(cause.message)}`, { remedy, cause });
  }
  if (/wrong version number|packet length too long/i.test(details))
    return new NoTlsError("unavailable", `${host} does not speak TLS`, { remedy: "To use it without TLS, list it in --plain-registries.", cause });
  const remedy = cause instanceof ContainerRefusal ? ISOLATION_REMEDY : certificateError(details) && CERTIFICATE_REMEDY;
  return new Failure("unavailable", `${host} ${describeConnectionError(details) ?? `cannot be read from: ${printable(details)}`}`, { remedy, cause });
}
