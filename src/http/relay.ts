/**
 * Passes requests on to the leader, for clients that follow a redirect at SUBSCRIBE only, or never. The answer comes back
 * byte for byte, streams included, and its connection ends with it.
 */
import { connect, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { type ConnectionOptions, connect as connectSecurely } from "node:tls";
import { systemClock } from "../async/clock.ts";
import { type Caller, grantText, KINDS } from "../model/caller.ts";
import { limits } from "../model/limits.ts";
import type { ToMaster } from "../ports/door-security.ts";
import type { Address } from "../wire/gen/mesos/v1/mesos.ts";
import { CALLER_HEADER, type Exchange } from "./exchange.ts";
import { Refusal } from "./refusal.ts";
import { wholeStream } from "./whole-stream.ts";
import { Shares } from "../base/shares.ts";

/** Says that a master has passed it on already: none does so again. */
const VIA = "mesarch";
/** About this connection only, or about how the body came. */
const OWN_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "content-length",
  "content-encoding",
  "expect",
  "upgrade",
  CALLER_HEADER,
]);

const PATIENCE_MS = 5_000;

export interface RelayOptions {
  /** Absent: masters speak plain HTTP. */
  readonly toMaster?: ToMaster | undefined;
  /** Also to a leader that does not know TLS. */
  readonly isPlainEnough?: boolean | undefined;
}

export class Relay {
  readonly #options: RelayOptions;
  readonly #open = new Shares(limits.relays);

  constructor(options: RelayOptions = {}) {
    this.#options = options;
  }

  /** Reserves a relay until the exchange ends. False: the client has to go to the leader itself. */
  takes(exchange: Exchange): boolean {
    const { consumer } = exchange;
    if (exchange.header("via")?.includes(VIA) === true || !this.#open.tryAcquire(consumer)) return false;
    exchange.onEnd(() => this.#open.release(consumer));
    return true;
  }

  /** Resolves with what ends the answer, once it begins. Throws a refusal when the leader cannot be reached. */
  async pass(exchange: Exchange, { hostname, ip, port }: Address): Promise<() => void> {
    const body = await exchange.body();
    const grant = exchange.caller.relayText?.() ?? grantOf(exchange.caller);
    const leader = await this.#reach(hostname || ip || "", port ?? 0, grant !== undefined);
    const end = (): void => void leader.destroy();
    exchange.onEnd(end);
    const client = exchange.takeOver();
    leader.write(headOf(exchange, grant, body.length), "latin1");
    leader.write(body, exchange.bodyMemory.retain());
    // Not `leader` itself: its fault would end the other connection before what is left to say.
    pipeline(wholeStream(leader), client, end);
    return end;
  }

  /** `isItself`: with this master's certificate, by which the leader believes whom it speaks for. */
  async #reach(host: string, port: number, isItself: boolean): Promise<Socket> {
    const { toMaster, isPlainEnough = true } = this.#options;
    const tls = toMaster?.(isItself);
    if (tls === undefined) {
      if (!isPlainEnough) throw new Refusal(503, "This master has no certificate yet; try again");
      return reach(host, port);
    }
    try {
      return await reach(host, port, tls);
    } catch (error) {
      // It answered, but not in TLS.
      if (!isPlainEnough || !/^(EPROTO|ERR_SSL_)/.test(String((error as Refusal).cause))) throw error;
      return reach(host, port);
    }
  }
}

/** Undefined for who is nobody in particular, and so is to the leader. */
function grantOf({ kind, ...rest }: Caller): string | undefined {
  const known = KINDS.find((each) => each === kind);
  return known && grantText({ ...rest, kind: known });
}

function headOf({ method, target, headers }: Exchange, grant: string | undefined, length: number): string {
  const kept = headers.filter(([name]) => !OWN_HEADERS.has(name.toLowerCase()));
  const own = [
    ["Via", `1.1 ${VIA}`],
    ["Connection", "close"],
    ["Content-Length", length],
    ...(grant === undefined ? [] : [[CALLER_HEADER, grant] as const]),
  ] as const;
  return `${method} ${target.text} HTTP/1.1\r\n${[...kept, ...own].map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;
}

function reach(host: string, port: number, tls?: ConnectionOptions): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const to = { host, port, keepAlive: true, keepAliveInitialDelay: 20_000, noDelay: true };
    const socket = tls === undefined ? connect(to) : connectSecurely({ ...to, ...tls });
    const cancel = systemClock.after(PATIENCE_MS, () => socket.destroy(new Error("no answer")));
    socket.once(tls === undefined ? "connect" : "secureConnect", () => (cancel(), resolve(socket)));
    socket.on("error", ({ message, code }: NodeJS.ErrnoException) => {
      cancel();
      reject(Object.assign(new Refusal(503, `The leader cannot be reached from here: ${message}`), { cause: code }));
    });
  });
}
