/**
 * Proxies requests to the leader, for clients that follow redirects only for SUBSCRIBE, or never. The response is copied
 * byte for byte, including streams, and the connection closes when it ends.
 */
import { connect, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { type ConnectionOptions, connect as connectSecurely } from "node:tls";
import { type EdgeCaller, grantText, KINDS } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { MasterTlsProvider } from "../../core/interfaces/server-security.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";
import { clientText } from "../with-actor.ts";
import { CALLER_HEADER, CLIENT_HEADER, type Exchange } from "./exchange.ts";
import { HttpError } from "./http-error.ts";
import { withLastChunk } from "./last-chunk.ts";
import { Shares } from "../../util/base/shares.ts";
import { startTimeout, scaled } from "../../util/async/timeout.ts";

/** Marks a relayed request in the `Via` header, so that it is not relayed again. */
const VIA = "mesarch";
/** Headers that are not forwarded: hop-by-hop headers, the encoding of the body, and the caller. */
const DROPPED_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "content-length",
  "content-encoding",
  "expect",
  "upgrade",
  CALLER_HEADER,
  CLIENT_HEADER,
]);

const CONNECT_TIMEOUT_MS = 5_000;

export interface RelayOptions {
  /** Absent if the masters use plain HTTP. */
  readonly toMaster?: MasterTlsProvider | undefined;
  /** Allows a fallback to plain HTTP if the leader does not support TLS. */
  readonly allowsPlaintext?: boolean | undefined;
}

export class Relay {
  readonly #options: RelayOptions;
  readonly #open = new Shares(limits.relays);

  constructor(options: RelayOptions = {}) {
    this.#options = options;
  }

  /** Reserves a relay slot until the exchange ends. Returns false if the client must be redirected instead. */
  tryReserve(exchange: Exchange): boolean {
    const { consumer } = exchange;
    if (exchange.header("via")?.includes(VIA) === true || !this.#open.tryAcquire(consumer)) return false;
    exchange.onEnd(() => this.#open.release(consumer));
    return true;
  }

  /**
   * Starts relaying, and resolves to a function that ends the response. Rejects with an `HttpError` if the leader is unreachable.
   * `fallback` is the raw response for a leader that sends nothing. Without one, the client's connection only closes.
   */
  async forward(exchange: Exchange, { hostname, ip, port }: Address, fallback?: Buffer): Promise<() => void> {
    const body = await exchange.body();
    const grant = relayedCaller(exchange.caller);
    const leader = await this.#connectToLeader(hostname || ip || "", port ?? 0, grant !== undefined);
    const end = (): void => void leader.destroy();
    exchange.onEnd(end);
    const client = exchange.takeOver();
    leader.write(headOf(exchange, grant, body.length), "latin1");
    leader.write(body, exchange.bodyMemory.retain());
    // Do not pipe `leader` directly: an error on it would close the client's connection before the remaining data is sent.
    pipeline(withLastChunk(fallback === undefined ? leader : withFallback(leader, fallback)), client, end);
    return end;
  }

  /** `withCertificate` presents this master's certificate, which makes the leader trust the caller header. */
  async #connectToLeader(host: string, port: number, withCertificate: boolean): Promise<Socket> {
    const { toMaster, allowsPlaintext = true } = this.#options;
    const tls = toMaster?.(withCertificate);
    if (tls === undefined) {
      if (!allowsPlaintext) throw new HttpError(503, "This master has no certificate yet; try again");
      return openSocket(host, port);
    }
    try {
      return await openSocket(host, port, tls);
    } catch (error) {
      // Fall back only if the leader responded with something other than TLS.
      if (!allowsPlaintext || !/^(EPROTO|ERR_SSL_)/.test(String((error as HttpError).cause))) throw error;
      return openSocket(host, port);
    }
  }
}

/** Serializes the caller's grant. Returns undefined for a caller without an identity, which the receiver then treats the same way. */
export function relayedCaller({ kind, relayText, ...rest }: EdgeCaller): string | undefined {
  const known = KINDS.find((each) => each === kind);
  return relayText?.() ?? (known && grantText({ ...rest, kind: known }));
}

async function* withFallback(response: AsyncIterable<Buffer>, fallback: Buffer): AsyncGenerator<Buffer> {
  let isEmpty = true;
  try {
    for await (const part of response) {
      isEmpty = false;
      yield part;
    }
  } catch (error) {
    if (!isEmpty) throw error;
  }
  if (isEmpty) yield fallback;
}

function headOf({ method, target, headers, caller }: Exchange, grant: string | undefined, length: number): string {
  const forwarded = headers.filter(([name]) => !DROPPED_HEADERS.has(name.toLowerCase()));
  const added = [
    ["Via", `1.1 ${VIA}`],
    ["Connection", "close"],
    ["Content-Length", length],
    ...(grant === undefined ? [] : [[CALLER_HEADER, grant] as const]),
    ...(caller.actor === undefined ? [] : [[CLIENT_HEADER, clientText(caller.actor)] as const]),
  ] as const;
  return `${method} ${target.text} HTTP/1.1\r\n${[...forwarded, ...added].map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;
}

function openSocket(host: string, port: number, tls?: ConnectionOptions): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const to = { host, port, keepAlive: true, keepAliveInitialDelay: 20_000, noDelay: true };
    const socket = tls === undefined ? connect(to) : connectSecurely({ ...to, ...tls });
    const cancel = startTimeout(scaled(CONNECT_TIMEOUT_MS), () => socket.destroy(new Error("connection timed out")));
    socket.once(tls === undefined ? "connect" : "secureConnect", () => (cancel(), resolve(socket)));
    socket.on("error", ({ message, code }: NodeJS.ErrnoException) => {
      cancel();
      reject(Object.assign(new HttpError(503, `The leader cannot be reached from here: ${message}`), { cause: code }));
    });
  });
}
