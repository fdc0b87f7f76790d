/**
 * The stream of a simulated agent, with `node:http2` alone. The master sees an ordinary gRPC stream, but it costs the simulation a
 * fraction of the memory and processor time of a grpc-js call. It has no keepalive or backpressure.
 */
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import type { Socket } from "node:net";
import { duplexPair } from "node:stream";
import { HEADER_BYTES } from "../../../src/api/grpc/message-frames.ts";
import type { MasterLink } from "../../../src/core/interfaces/master-links.ts";
import { Semaphore } from "../../../src/util/async/semaphore.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentBatch, type AgentMessage, AgentServiceService, MasterBatch, type MasterMessage } from "../../../src/wire/gen/mesarch/v1/agents.ts";

const HEADERS = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
export const RECONNECT_MS = 1_000;
const HANDSHAKE: ReadonlySet<string | undefined> = new Set(["lead", "report", "hostAccess", "confirm"]);

/** The bytes of this process's batches, in both directions, that have a message of a handshake. */
export const traffic = { handshakeBytes: 0 };

/**
 * Limits the streams of this process that a master has not answered yet. Real agents have a connection each, and a master accepts
 * a few in each turn of its event loop. On shared connections, thousands of streams would arrive in one turn.
 */
export const opening: Semaphore = new Semaphore(60);

let lastCloseAt = 0;

/**
 * A connection that ends some time after its socket. When a master dies, each real agent closes one stream on its own host. This
 * process would close 10,000 in one turn, and none of its agents could respond to the next leader meanwhile. Only the streams with an
 * unanswered status update end immediately, because their agents act on that.
 */
export class LightConnection {
  readonly session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #waiting = new Set<ClientHttp2Stream>();

  /** @param closeIntervalMs the time between the ends of two lost connections of this process. */
  constructor(address: string, socket: Socket, closeIntervalMs: number) {
    const [inner, outer] = duplexPair();
    this.#socket = socket.on("error", () => {});
    inner.on("error", () => {}).pipe(socket);
    socket.pipe(inner, { end: false });
    outer.once("close", () => socket.destroy());
    socket.once("close", () => {
      const close = (): void => void outer.destroy(new Error("the connection was lost"));
      if (socket.bytesRead === 0) return close();
      inner.resume();
      for (const stream of this.#waiting) stream.destroy();
      lastCloseAt = Math.max(lastCloseAt, performance.now()) + closeIntervalMs;
      setTimeout(close, lastCloseAt - performance.now());
    });
    this.session = connect(`http://${address}`, { maxSessionMemory: 256, createConnection: () => outer }).on("error", () => {});
  }

  call(path: string): ClientHttp2Stream {
    return this.session.request({ ...HEADERS, ":path": path }).on("error", () => {});
  }

  setWaiting(stream: ClientHttp2Stream, isWaiting: boolean): void {
    if (!isWaiting) this.#waiting.delete(stream);
    else if (this.#socket.destroyed) stream.destroy();
    else this.#waiting.add(stream);
  }
}

/** The caller has a permit of `opening`, which the link releases. */
export class LightLink implements MasterLink {
  readonly master: string;
  readonly closed: Promise<string>;
  readonly #connection: LightConnection;
  readonly #stream: ClientHttp2Stream;
  readonly #onBatch: (batch: MasterBatch) => void;
  #unsent: AgentMessage[] = [];
  /** The start of a message whose end has not arrived. */
  #partial: Buffer | undefined;
  #isOpening = true;

  constructor(master: string, connection: LightConnection, onBatch: (batch: MasterBatch) => void) {
    const stream = connection.call(AgentServiceService.session.path);
    this.master = master;
    this.#connection = connection;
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
  }

  send(message: AgentMessage): void {
    if (message.body?.$case === "update") this.#connection.setWaiting(this.#stream, true);
    if (this.#unsent.push(message) === 1) setImmediate(() => this.#flush());
  }

  close(): void {
    this.#stream.destroy();
  }

  #flush(): void {
    const body = encoded(AgentBatch, { messages: this.#unsent });
    countBytes(this.#unsent, HEADER_BYTES + body.length);
    this.#unsent = [];
    const frame = Buffer.allocUnsafe(HEADER_BYTES + body.length);
    frame.writeUInt8(0, 0);
    frame.writeUInt32BE(body.length, 1);
    frame.set(body, HEADER_BYTES);
    if (this.#stream.writable) this.#stream.write(frame);
  }

  #receive(data: Buffer): void {
    this.#opened();
    this.#connection.setWaiting(this.#stream, false);
    let rest = this.#partial === undefined ? data : Buffer.concat([this.#partial, data]);
    while (rest.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + rest.readUInt32BE(1);
      if (rest.length < end) break;
      const batch = MasterBatch.decode(rest.subarray(HEADER_BYTES, end));
      countBytes(batch.messages, end);
      this.#onBatch(batch);
      rest = rest.subarray(end);
    }
    this.#partial = rest.length === 0 ? undefined : rest;
  }

  #opened(): void {
    if (this.#isOpening) opening.release();
    this.#isOpening = false;
  }
}

function countBytes(messages: readonly (AgentMessage | MasterMessage)[], bytes: number): void {
  if (messages.some(({ body }) => HANDSHAKE.has(body?.$case))) traffic.handshakeBytes += bytes;
}
