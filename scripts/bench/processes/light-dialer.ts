/**
 * Connects simulated agents to a master with `node:http2` alone. The master sees ordinary gRPC streams, but each costs the
 * simulation a fraction of the memory and processor time of a grpc-js call. It has no TLS, keepalive or backpressure.
 */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { createConnection } from "node:net";
import { type Duplex, duplexPair } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { HEADER_BYTES } from "../../../src/api/grpc/message-frames.ts";
import type { MasterDialer, MasterLink } from "../../../src/core/interfaces/master-links.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { Semaphore } from "../../../src/util/async/semaphore.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentBatch, type AgentMessage, AgentServiceService, MasterBatch } from "../../../src/wire/gen/mesarch/v1/agents.ts";

const HEADERS = { ":method": "POST", ":path": AgentServiceService.session.path, "content-type": "application/grpc", te: "trailers" };
const RECONNECT_MS = 1_000;

/**
 * Limits the streams of this process that a master has not answered yet. Real agents have a connection each, and a master accepts
 * a few in each turn of its event loop. On shared connections, thousands of streams would arrive in one turn.
 */
const opening = new Semaphore(60);

/** The time between the ends of two lost connections of this process. */
const CLOSE_INTERVAL_MS = 1_000;
let lastCloseAt = 0;

/**
 * Returns a connection that ends some time after its socket. When a master dies, each real agent closes one stream on its own
 * host. This process would close 10,000 in one turn, and none of its agents could respond to the next leader meanwhile.
 */
function connectWithLateClose({ hostname, port }: URL): Duplex {
  const socket = createConnection({ host: hostname, port: Number(port), noDelay: true }).on("error", () => {});
  const [inner, outer] = duplexPair();
  inner.on("error", () => {}).pipe(socket);
  socket.pipe(inner, { end: false });
  outer.once("close", () => socket.destroy());
  socket.once("close", () => {
    const close = (): void => void outer.destroy(new Error("the connection was lost"));
    if (socket.bytesRead === 0) return close();
    lastCloseAt = Math.max(lastCloseAt, performance.now()) + CLOSE_INTERVAL_MS;
    setTimeout(close, lastCloseAt - performance.now());
  });
  return outer;
}

/** All links of one dialer share one connection to each master. */
export class LightDialer implements MasterDialer, Disposable {
  readonly #connections = new Map<string, Promise<ClientHttp2Session>>();
  /** Masters to which a connection has failed or ended. */
  readonly #lost = new Set<string>();
  #isDisposed = false;

  async dial(address: string, onBatch: (batch: MasterBatch) => void, signal: AbortSignal): Promise<MasterLink> {
    // A master that is down must not use up the permits. The first streams keep their order, so that all masters gain agents equally.
    if (this.#lost.has(address)) await abortable(this.#connection(address), signal);
    await opening.acquire();
    try {
      const connection = await abortable(this.#connection(address), signal);
      return new LightLink(address, connection.request(HEADERS), onBatch);
    } catch (error) {
      opening.release();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    for (const connection of this.#connections.values()) void connection.then((session) => session.destroy()).catch(() => {});
  }

  #connection(address: string): Promise<ClientHttp2Session> {
    const connection = this.#connections.get(address) ?? this.#connect(address);
    this.#connections.set(address, connection);
    return connection;
  }

  async #connect(address: string): Promise<ClientHttp2Session> {
    while (!this.#isDisposed) {
      const session = connect(`http://${address}`, { maxSessionMemory: 256, createConnection: connectWithLateClose }).on("error", () => {});
      session.once("close", () => this.#lost.add(address));
      try {
        await once(session, "remoteSettings");
        return session.once("close", () => this.#connections.delete(address));
      } catch {
        await delay(RECONNECT_MS);
      }
    }
    throw new Error("the dialer is closed");
  }
}

class LightLink implements MasterLink {
  readonly master: string;
  readonly closed: Promise<string>;
  readonly #stream: ClientHttp2Stream;
  readonly #onBatch: (batch: MasterBatch) => void;
  #unsent: AgentMessage[] = [];
  /** The start of a message whose end has not arrived. */
  #partial: Buffer | undefined;
  #isOpening = true;

  constructor(master: string, stream: ClientHttp2Stream, onBatch: (batch: MasterBatch) => void) {
    this.master = master;
    this.#stream = stream;
    this.#onBatch = onBatch;
    this.closed = new Promise((resolve) => {
      stream.on("close", () => {
        this.#opened();
        resolve("the stream ended");
      });
    });
    stream.on("data", (data: Buffer) => this.#receive(data));
    stream.on("end", () => this.close());
    stream.on("error", () => {});
  }

  send(message: AgentMessage): void {
    if (this.#unsent.push(message) === 1) setImmediate(() => this.#flush());
  }

  close(): void {
    this.#stream.destroy();
  }

  #flush(): void {
    const body = encoded(AgentBatch, { messages: this.#unsent });
    this.#unsent = [];
    const frame = Buffer.allocUnsafe(HEADER_BYTES + body.length);
    frame.writeUInt8(0, 0);
    frame.writeUInt32BE(body.length, 1);
    frame.set(body, HEADER_BYTES);
    if (this.#stream.writable) this.#stream.write(frame);
  }

  #receive(data: Buffer): void {
    this.#opened();
    let rest = this.#partial === undefined ? data : Buffer.concat([this.#partial, data]);
    while (rest.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + rest.readUInt32BE(1);
      if (rest.length < end) break;
      this.#onBatch(MasterBatch.decode(rest.subarray(HEADER_BYTES, end)));
      rest = rest.subarray(end);
    }
    this.#partial = rest.length === 0 ? undefined : rest;
  }

  #opened(): void {
    if (this.#isOpening) opening.release();
    this.#isOpening = false;
  }
}
