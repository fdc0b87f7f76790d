import { onAbort } from "../async/abort.ts";
import { type Clock, systemClock } from "../async/clock.ts";
import { connectionTrouble } from "../base/connection-trouble.ts";
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";

export interface Request {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  /** Sent as a form. */
  readonly form?: URLSearchParams;
}

export interface Patience {
  /** A server that is silent for so long is given up, however long it may take in all. */
  readonly stallMs: number;
  readonly clock?: Clock;
}

/** A connection that broke or fell silent: what came before is good. */
export class Interrupted extends MesarchError {}

/** One request and its answer, which is read as it comes. Redirections are answers, too. */
export class Exchange implements Disposable {
  readonly status: number;
  readonly headers: Headers;
  readonly #body: ReadableStream<Uint8Array> | null;
  readonly #patiently: Patiently;

  private constructor({ status, headers, body }: Response, patiently: Patiently) {
    this.status = status;
    this.headers = headers;
    this.#body = body;
    this.#patiently = patiently;
  }

  /** Rejects with `Interrupted`, or the signal's reason. */
  static async begin({ url, headers, form }: Request, patience: Patience, signal: AbortSignal): Promise<Exchange> {
    const patiently = new Patiently(url.host, patience, signal);
    try {
      // Layers are compressed already, and their digests are those of the bytes as they are.
      const all = { "accept-encoding": "identity", "user-agent": "mesarch", ...headers };
      const given = { headers: all, redirect: "manual", signal: patiently.signal, ...(form && { method: "POST", body: form }) } as const;
      return new Exchange(await patiently.wait(() => fetch(url, given)), patiently);
    } catch (error) {
      patiently[Symbol.dispose]();
      throw error;
    }
  }

  async *pieces(): AsyncGenerator<Uint8Array, void> {
    if (this.#body === null) return;
    const reader = this.#body.getReader();
    for (;;) {
      const { done, value } = await this.#patiently.wait(() => reader.read());
      if (done) return;
      yield value;
    }
  }

  /** All of it, if it is not longer than this; else its beginning. */
  async whole(maxBytes: number): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    let length = 0;
    for await (const piece of this.pieces()) {
      pieces.push(piece);
      length += piece.length;
      if (length > maxBytes) break;
    }
    return Buffer.concat(pieces);
  }

  /** What has not been read will not be. */
  [Symbol.dispose](): void {
    this.#patiently[Symbol.dispose]();
  }
}

/** Waits for one peer, as long as it says something now and then. */
class Patiently implements Disposable {
  readonly #host: string;
  readonly #patience: Patience;
  readonly #parent: AbortSignal;
  readonly #end = new AbortController();
  readonly #stopListening: () => void;

  constructor(host: string, patience: Patience, signal: AbortSignal) {
    this.#host = host;
    this.#patience = patience;
    this.#parent = signal;
    this.#stopListening = onAbort(signal, () => this.#end.abort(signal.reason));
  }

  get signal(): AbortSignal {
    return this.#end.signal;
  }

  async wait<T>(next: () => Promise<T>): Promise<T> {
    const { stallMs, clock = systemClock } = this.#patience;
    const cancel = clock.after(stallMs, () =>
      this.#end.abort(new Interrupted("unavailable", `${this.#host} has sent nothing for ${stallMs / 1000} s`)),
    );
    try {
      return await next();
    } catch (error) {
      this.#parent.throwIfAborted();
      throw this.signal.aborted ? this.signal.reason : new Interrupted("unavailable", `${this.#host} ${troubleOf(error)}`, { cause: error });
    } finally {
      cancel();
    }
  }

  [Symbol.dispose](): void {
    this.#stopListening();
    this.#end.abort(new DOMException("not needed any more", "AbortError"));
  }
}

/** Node wraps what the system said, some of it twice. */
function troubleOf(error: unknown): string {
  const { message, cause } = error as Error;
  const { code = "", message: reason = message } = (cause ?? {}) as { code?: string; message?: string };
  const said = `${code} ${reason}`.trim();
  if (/^bad port$/.test(said)) return "uses a port that HTTP clients block";
  if (/wrong version number|packet length too long|EPROTO/i.test(said)) return "does not speak TLS";
  return (
    connectionTrouble(said) ??
    (/terminated|other side closed|UND_ERR_SOCKET/.test(said) ? "closes the connection" : `cannot be read from: ${printable(said)}`)
  );
}
