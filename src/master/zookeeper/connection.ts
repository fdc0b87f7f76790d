/** A connection to one ZooKeeper server, with its session. Any failure closes the connection; retries are up to the caller. */
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { onAbort, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { ClientTls } from "../../core/model/access/client-tls.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { framed, Frames, type JuteReader, Malformed } from "./jute.ts";
import {
  type ZooKeeperReply,
  authenticate,
  type Call,
  closeSession,
  connectRequest,
  ping,
  readReply,
  readConnectResponse,
  request,
  type Session,
  ZooKeeperRefusal,
} from "./protocol.ts";
import { startTimeout } from "../../util/async/timeout.ts";

export interface ConnectionOptions {
  /** host:port */
  readonly server: string;
  /** `user:password`, or undefined to connect without authentication. */
  readonly credentials?: string | undefined;
  readonly tls?: ClientTls | undefined;
  /** The requested timeout of a new session. Servers adjust it to their own bounds. */
  readonly timeoutMs: number;
  readonly clock: Clock;
}

/** The server no longer knows the session, so the caller must start a new one. */
export class SessionExpired extends Error {
  override readonly name = "SessionExpired";
}

/** The timeout of the handshake, after which the caller tries the next server. */
const HANDSHAKE_TIMEOUT_MS = 2_000;
/** How long to wait for the server to confirm that the session is closed. */
const CLOSE_TIMEOUT_MS = 200;

interface PendingRequest {
  readonly number: number;
  readonly reply: (code: number, body: JuteReader) => void;
  readonly fail: (error: Error) => void;
}

export class Connection implements Disposable {
  readonly #clock: Clock;
  readonly #socket: Socket;
  readonly #frames = new Frames();
  readonly #pending: PendingRequest[] = [];
  readonly #closed = new AbortController();
  readonly #handshake = Promise.withResolvers<void>();
  #session: Session | undefined;
  #next = 1;
  #cancelPingTimeout: (() => void) | undefined;
  #stopPings: () => void = () => {};
  /** Called when a watch fires, that is, when the listed children have changed. */
  onEvent: () => void = () => {};

  private constructor(options: ConnectionOptions, earlier: Session | undefined) {
    this.#clock = options.clock;
    this.#socket = openSocket(options);
    this.#socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    this.#socket.on("error", (error) => this.#fail(error));
    this.#socket.on("close", () => this.#fail(new Error("the server closed the connection")));
    this.#send(connectRequest(earlier, options.timeoutMs));
    if (options.credentials !== undefined) this.#send(authenticate(options.credentials));
  }

  /**
   * @param earlier the session to resume.
   * @throws SessionExpired if that session has expired, or the error that prevented the connection.
   */
  static async open(options: ConnectionOptions, earlier: Session | undefined, signal: AbortSignal): Promise<Connection> {
    const connection = new Connection(options, earlier);
    using deadline = withDeadline(signal, HANDSHAKE_TIMEOUT_MS, options.clock);
    const stopListening = onAbort(deadline.signal, () => connection.#fail(deadline.signal.reason as Error));
    try {
      await connection.#handshake.promise;
      return connection;
    } catch (error) {
      throw earlier === undefined && error instanceof SessionExpired ? new Error("the server refused to create a session") : error;
    } finally {
      stopListening();
    }
  }

  get session(): Session {
    return this.#session!;
  }

  /** Aborts when the connection closes, with the cause as its reason. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Replies arrive in request order. Rejects with `ZooKeeperRefusal`, or with the connection's error, in which case the outcome is unknown. */
  call<T>(call: Call<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    if (this.#closed.signal.aborted) reject(this.#closed.signal.reason);
    else {
      const number = this.#next++;
      const reply = (code: number, body: JuteReader): void =>
        code === 0 ? resolve(call.read(body)) : reject(new ZooKeeperRefusal(code, "a request was refused"));
      this.#pending.push({ number, reply, fail: reject });
      this.#send(request(call, number));
    }
    return promise;
  }

  /** Closes the session, which deletes its ephemeral nodes. */
  async endSession(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = startTimeout(CLOSE_TIMEOUT_MS, resolve, this.#clock);
    await Promise.race([this.call(closeSession).catch(() => {}), promise]);
    cancel();
    this[Symbol.dispose]();
  }

  /** Closes only the connection. The session remains until it expires. */
  [Symbol.dispose](): void {
    this.#fail(new Error("the connection was closed"));
  }

  #send(message: Buffer): void {
    this.#socket.write(framed(message));
  }

  #onData(chunk: Buffer): void {
    this.#cancelPingTimeout?.();
    this.#cancelPingTimeout = undefined;
    try {
      for (const frame of this.#frames.push(chunk)) {
        if (this.#closed.signal.aborted) return;
        if (this.#session === undefined) this.#onHandshake(readConnectResponse(frame));
        else this.#onReply(readReply(frame));
      }
    } catch (error) {
      this.#fail(error as Error);
    }
  }

  #onHandshake(session: Session | undefined): void {
    if (session === undefined) throw new SessionExpired("the session has expired");
    this.#session = session;
    this.#handshake.resolve();
    const third = session.timeoutMs / 3;
    const onSilence = (): void => this.#fail(new Error(`the server has been silent for ${Math.round(third)} ms after a ping`));
    const next = (): void => {
      this.#stopPings = this.#clock.after(third, () => {
        this.#cancelPingTimeout ??= startTimeout(third, onSilence, this.#clock);
        this.#send(ping);
        next();
      });
    };
    next();
  }

  #onReply(reply: ZooKeeperReply): void {
    if (reply.kind === "event") return this.onEvent();
    if (reply.kind === "auth" && reply.code !== 0) throw new ZooKeeperRefusal(reply.code, "the credentials were refused");
    if (reply.kind !== "answer") return;
    const pending = this.#pending.shift();
    if (pending?.number !== reply.number) throw new Malformed(`got a reply to request ${reply.number}, but expected ${pending?.number ?? "none"}`);
    try {
      pending.reply(reply.code, reply.body);
    } catch (error) {
      pending.fail(error as Error);
      // An error code inside a reply fails only that request, not the connection.
      if (!(error instanceof ZooKeeperRefusal)) throw error;
    }
  }

  /** Closes the connection. Only the first error is reported. */
  #fail(error: Error): void {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(error);
    this.#stopPings();
    this.#cancelPingTimeout?.();
    this.#socket.destroy();
    this.#handshake.reject(error);
    for (const { fail } of this.#pending.splice(0)) fail(error);
  }
}

function openSocket({ server, tls }: ConnectionOptions): Socket {
  const to = { ...parseHostPort(server)!, noDelay: true };
  if (tls === undefined) return connect(to);
  const [ca, cert, key] = [tls.ca, tls.certificate, tls.key].map((pem) => pem && Buffer.from(pem));
  return connectSecurely({ ...to, ca, cert, key });
}
