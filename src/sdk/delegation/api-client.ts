/** Calls the HTTP API of a framework that it finds by name, through takeovers, failovers of the masters, and failed links. */
import { delay, withDeadline } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import type { OperatorClient } from "../operator/operator.ts";
import { headersOf, type TraceHeaders } from "../tracing.ts";
import { type ApiReply, NotConnected, readReply, replyError } from "../../security/api-connection.ts";
import { sendToActive } from "../../security/api-instances.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";
import { AddressWatch } from "./address-watch.ts";

export type { ApiReply };

export interface BearerToken {
  readonly token: string;
  /** The CA certificate that the server is verified with, in PEM. */
  readonly ca: string;
}

export interface ApiClientOptions {
  /** The framework's name, such as `services`. */
  readonly name: string;
  readonly operator: Pick<OperatorClient, "findFramework"> & Partial<Pick<OperatorClient, "outage">>;
  /** The file of the caller's identity. Default: none, which works only on a cluster without TLS. */
  readonly identity?: string | undefined;
  /** Authenticates instead of an identity. It is sent only over TLS. */
  readonly bearer?: BearerToken | undefined;
  /** The longest wait for a reply, including takeovers. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  readonly trace?: TraceHeaders | undefined;
}

export interface ApiCall {
  /** Default GET. */
  readonly method?: string;
  /** The path and the query, already encoded. */
  readonly path: string;
  /** Text and bytes are sent as they are, and anything else as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the call is sent again if its reply is lost. Default: true for GET and PUT. */
  readonly isIdempotent?: boolean;
  /** Keeps the connection for a later call with this option. It is for polls and reports, because such a call may arrive twice. Default false. */
  readonly reusesConnection?: boolean;
  readonly signal?: AbortSignal | undefined;
}

const MAX_REPLY_BYTES = 256 * 1024 * 1024;
const RETRY_MS = 100;

export class ApiClient {
  readonly #options: ApiClientOptions;
  readonly #address: AddressWatch;

  constructor(options: ApiClientOptions) {
    checkOptions("ApiClient", options, keys.API_CLIENT);
    this.#options = options;
    this.#address = new AddressWatch(options.operator, options.name);
  }

  /**
   * Resolves with a reply whose status is below 400. Otherwise it rejects with a `MesarchError` that has the server's message, and
   * the reply as its `cause`. After "timed_out" or "unavailable", the call may have taken effect.
   */
  async call(call: ApiCall): Promise<ApiReply> {
    checkOptions("ApiClient.call", call, keys.API_CALL);
    const { name, timeoutMs = 10_000 } = this.#options;
    const isIdempotent = call.isIdempotent ?? ["GET", "PUT"].includes(call.method ?? "GET");
    using deadline = withDeadline(call.signal, timeoutMs, systemClock);
    const { signal } = deadline;
    let last: MesarchError | undefined;
    try {
      for (; ; await delay(RETRY_MS, signal)) {
        const outcome = await this.#attempt({ ...call, isIdempotent }, signal).catch((error: unknown) => {
          if (signal.aborted || !(error instanceof MesarchError)) throw error;
          // A framework that is starting has not published its address yet.
          const isUnsent = error instanceof NotConnected || error.code === "not_found";
          if (isUnsent || (isIdempotent && error.code === "unavailable")) return error;
          throw error;
        });
        if (!(outcome instanceof MesarchError) && outcome.status < 400) return outcome;
        last = outcome instanceof MesarchError ? outcome : replyError(outcome);
        // The server sets Retry-After only if it has not acted on the request.
        const isRepeatable = outcome instanceof MesarchError || (outcome.status === 503 && (isIdempotent || "retry-after" in outcome.headers));
        if (!isRepeatable) throw last;
        this.#address.forget();
      }
    } catch (error) {
      if (!signal.aborted || call.signal?.aborted === true) throw error;
      const code = last === undefined ? "timed_out" : "unavailable";
      // A framework cannot be found, or become active, without a leader.
      const outage = this.#options.operator.outage?.(timeoutMs);
      if (outage !== undefined) throw new MesarchError(code, outage.message, { remedy: outage.remedy });
      throw new MesarchError(code, `${name} did not answer within ${timeoutMs} ms${last === undefined ? "" : `: ${last.message}`}`, {
        remedy: `Start the framework ${name}, or see with mesarch framework list whether it is connected.`,
      });
    }
  }

  /** Streams the reply of one instance, which may be a standby, to a GET. It has no time limit, and does not retry. */
  async *read(url: string, options: { readonly path: string; readonly signal: AbortSignal }): AsyncGenerator<Uint8Array, void> {
    checkOptions("ApiClient.read", options, keys.API_READ);
    const { path, signal } = options;
    const { identity } = this.#options;
    const { url: active, principal, standbys } = await this.#address.current(signal);
    const own = identity === undefined ? undefined : loadIdentity(identity);
    const material = own && { key: own.key, cert: own.chain, ca: own.authorities };
    const request = { base: url, method: "GET", target: path, headers: {}, body: undefined, material, principal, signal };
    const response = await sendToActive(request, { standbys: () => (url === active ? (standbys?.urls ?? []) : []) });
    if (response.statusCode !== 200) throw replyError(await readReply(response, url, MAX_REPLY_BYTES));
    try {
      yield* response;
    } catch (cause) {
      signal.throwIfAborted();
      throw new MesarchError("unavailable", `the API at ${url} did not complete its reply`, { cause });
    }
  }

  async #attempt({ method = "GET", path, body, headers, isIdempotent, reusesConnection }: ApiCall, outer: AbortSignal): Promise<ApiReply> {
    const { identity, bearer, trace = {} } = this.#options;
    const { url, principal, standbys } = await this.#address.current(outer);
    const own = identity === undefined ? undefined : loadIdentity(identity);
    const authorization = bearer !== undefined && url.startsWith("https:") && { authorization: `Bearer ${bearer.token}` };
    const isRaw = body === undefined || typeof body === "string" || body instanceof Uint8Array;
    const attempt = new AbortController();
    const signal = AbortSignal.any([outer, attempt.signal]);
    let receiver = url;
    let isReplaced = false;
    this.#address.onTakeover(url, signal, () => {
      isReplaced = true;
      // A standby notices the takeover too, and only its reply can show that a change was not delivered.
      if (receiver !== url && isIdempotent !== true) return;
      attempt.abort(new MesarchError("unavailable", `the API at ${url} was replaced before it replied`));
    });
    try {
      const request = {
        base: url,
        method,
        target: path,
        headers: {
          accept: "application/json",
          ...(!isRaw && { "content-type": "application/json" }),
          ...headersOf(trace),
          ...authorization,
          ...headers,
        },
        body: isRaw ? body : JSON.stringify(body),
        material: bearer ? { key: "", cert: "", ca: bearer.ca } : own && { key: own.key, cert: own.chain, ca: own.authorities },
        principal,
        signal,
        isReplaced: () => isReplaced,
        reusesConnection,
      };
      const response = await sendToActive(request, { standbys: () => standbys?.urls ?? [], onAttempt: (each) => void (receiver = each) });
      return await readReply(response, url, MAX_REPLY_BYTES);
    } finally {
      attempt.abort();
    }
  }
}
