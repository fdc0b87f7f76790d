/**
 * Notices the programs that send messages of libprocess, the old protocol of Mesos, which mesarch does not implement. They discard every
 * HTTP response and retry in silence, so only the receiver can report them.
 */
import type { Socket } from "node:net";
import { hostPort } from "../../core/model/network/host-port.ts";
import { libprocessWarning } from "../../core/model/client-warnings.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import { peerOf } from "../transport/secure-port.ts";
import type { Exchange } from "./exchange.ts";

/** libmesos retries at least once a minute. */
const REMEMBER_MS = 2 * 60_000;
/** Senders are not authenticated. This bounds the status and the rate of log lines. */
const MAX_PEERS = 5;
const MAX_HEAD_BYTES = 1_024;

export class LibprocessPeers {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** By the kind of program and its host. */
  readonly #peers: Map<string, { readonly warning: Warning; readonly at: number }> = new Map();

  constructor(log: Logger, clock: Clock = systemClock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Examines a request that matches no route. */
  noteRequest(exchange: Exchange): void {
    const sender = exchange.header("libprocess-from") ?? /^libprocess\/(.*)/.exec(exchange.header("user-agent") ?? "")?.[1];
    if (sender !== undefined) this.#note(exchange.peer, exchange.target.path, sender);
  }

  /** Examines the first bytes of a connection that was refused because it does not use TLS. It consumes them. */
  notePlaintext(socket: Socket): void {
    const head = (socket.read() as Buffer | null)?.toString("latin1", 0, MAX_HEAD_BYTES) ?? "";
    const sender = /^(?:libprocess-from: |user-agent: libprocess\/)(.*)/im.exec(head)?.[1];
    if (sender !== undefined) this.#note(peerOf(socket), head.split(" ", 2)[1] ?? "", sender);
  }

  warnings(): Warning[] {
    this.#expire();
    return Array.from(this.#peers.values(), (peer) => peer.warning);
  }

  /** The host is that of the connection. Of the sender's own text, only the port on which it listens is used. */
  #note(peer: string, path: string, sender: string): void {
    const program = programOf(path);
    if (program === undefined) return;
    this.#expire();
    const host = peer.slice(0, peer.lastIndexOf(":")).replace(/^::ffff:/, "");
    const key = `${program} ${host}`;
    const isNew = !this.#peers.has(key);
    if (isNew && this.#peers.size >= MAX_PEERS) return;
    const port = /:(\d{1,5})$/.exec(sender)?.[1];
    const address = port === undefined ? host : hostPort(host, Number(port));
    const found = libprocessWarning(program, address);
    this.#peers.set(key, { warning: found, at: this.#clock.now() });
    if (isNew) this.#log.warn(found.message, { remedy: found.remedy });
  }

  #expire(): void {
    for (const [key, { at }] of this.#peers) if (this.#clock.now() - at >= REMEMBER_MS) this.#peers.delete(key);
  }
}

/** The path of a message ends with its type, as in `/master/mesos.scheduler.Call`. */
function programOf(path: string): string | undefined {
  if (!path.includes("/mesos.")) return undefined;
  if (path.endsWith("SlaveMessage")) return "an agent of Apache Mesos";
  if (path.endsWith("ExecutorMessage")) return "an executor";
  return path.endsWith("AuthenticateMessage") ? "a framework or agent" : "a framework";
}
