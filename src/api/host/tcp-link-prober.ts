/**
 * Tests the link to a daemon's TCP port (29.1). It sends bytes that are no request, so the daemons of every release close the connection.
 *
 *   a large message      a small one after it     outcome
 *   is not connected                              silent, or refused
 *   is answered                                   ok
 *   is not answered      is answered              large
 *   is not answered      is not answered          unknown: the daemon is busy, or hangs
 *
 * A hung daemon is left alone until that last connection ends. Further ones would fill its accept queue, and its host would seem lost.
 */
import { connect, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import { hostPort } from "../../core/model/network/host-port.ts";
import type { PortOutcome } from "../../core/model/network/links.ts";
import { startTimeout } from "../../util/async/timeout.ts";

/** Longer than the first retransmission of a connection attempt, and shorter than TCP's fallback to small segments. */
const TIMEOUT_MS = 1_800;
/** A daemon that was busy answers both messages at about the same time. */
const GRACE_MS = 300;
const KEEP_ALIVE_MS = 5_000;
/** The large one fills a jumbo frame. The byte begins a TLS handshake, which a secured port rejects with the least work. */
const MESSAGES = { large: Buffer.alloc(9_000, 0x16), small: Buffer.alloc(32, 0x16) };
const OUTCOMES: Readonly<Record<string, PortOutcome>> = {
  ECONNREFUSED: "refused",
  EHOSTUNREACH: "silent",
  EHOSTDOWN: "silent",
  ENETUNREACH: "silent",
};

interface Attempt {
  readonly socket: Socket;
  readonly outcome: PortOutcome | "unanswered";
}

export class TcpLinkProber implements Disposable {
  /** The unanswered connection to each hung daemon, by its address. */
  readonly #waiting = new Map<string, Socket>();
  readonly #timeoutMs: number;

  constructor(timeoutMs: number = TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs;
  }

  /** With `tls`, a handshake replaces the messages, because etcd logs every connection without one. */
  async probe(host: string, port: number, tls?: SecureContext): Promise<PortOutcome> {
    const address = hostPort(host, port);
    if (this.#waiting.has(address)) return "unknown";
    const first = await this.#attempt(tls ? handshake(host, port, tls) : send(host, port, MESSAGES.large));
    if (first.outcome !== "unanswered") return first.outcome;
    if (tls !== undefined) return this.#leaveAlone(address, first.socket);
    const second = await this.#attempt(send(host, port, MESSAGES.small));
    await new Promise<void>((resolve) => startTimeout(GRACE_MS, resolve));
    const isLost = !first.socket.destroyed;
    // After an orderly close, the kernel would keep sending the message.
    if (isLost) first.socket.resetAndDestroy();
    if (second.outcome === "unanswered") return this.#leaveAlone(address, second.socket);
    return second.outcome === "ok" && isLost ? "large" : second.outcome;
  }

  [Symbol.dispose](): void {
    for (const socket of this.#waiting.values()) socket.destroy();
  }

  /** The socket stays open only if it is unanswered. */
  async #attempt(socket: Socket): Promise<Attempt> {
    const { promise, resolve } = Promise.withResolvers<Attempt["outcome"]>();
    let cancel = (): void => {};
    const expectProgress = (otherwise: Attempt["outcome"]): void => {
      cancel();
      cancel = startTimeout(this.#timeoutMs, () => resolve(otherwise));
    };
    let isConnected = false;
    expectProgress("unknown");
    socket.once("connectionAttempt", () => expectProgress("silent"));
    socket.once("connect", () => {
      isConnected = true;
      expectProgress("unanswered");
    });
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(isConnected ? "ok" : (OUTCOMES[code] ?? "unknown")));
    socket.once("close", () => resolve("ok"));
    socket.unref().resume();
    const outcome = await promise;
    cancel();
    if (outcome !== "unanswered") socket.destroy();
    return { socket, outcome };
  }

  #leaveAlone(address: string, socket: Socket): PortOutcome {
    if (socket.destroyed || this.#waiting.has(address)) socket.destroy();
    else {
      this.#waiting.set(address, socket);
      socket.setKeepAlive(true, KEEP_ALIVE_MS).once("close", () => this.#waiting.delete(address));
    }
    return "unknown";
  }
}

function send(host: string, port: number, message: Buffer): Socket {
  const socket: Socket = connect({ host, port }, () => socket.write(message));
  return socket;
}

function handshake(host: string, port: number, secureContext: SecureContext): Socket {
  const socket: Socket = connectTls({ host, port, secureContext }, () => socket.end());
  return socket;
}
