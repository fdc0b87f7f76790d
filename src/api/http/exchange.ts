/** One HTTP request and its response. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { accessWatch, forRequest } from "../access-watch.ts";
import { type Origin, originOf } from "../call-traces.ts";
import { assert } from "../../util/base/assert.ts";
import { errorTable, MesarchError } from "../../util/base/errors.ts";
import { memoized } from "../../util/base/memoized.ts";
import { type Audit, type EdgeCaller, STRANGER } from "../../core/model/access/caller.ts";
import type { ReportingCaller, ServerSecurity } from "../../core/interfaces/server-security.ts";
import type { AccessError } from "../../core/model/access/access.ts";
import { handshakeOf } from "../transport/handshake.ts";
import { isLocalPeer, peerOf } from "../transport/secure-port.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { charge, readBody } from "./body.ts";
import type { Connections } from "./connections.ts";
import { headerValue } from "./headers.ts";
import { RecordStream } from "./record-stream.ts";
import { writeChunk } from "./write-chunk.ts";
import { HttpError, shareExceeded } from "./http-error.ts";
import { readTarget, type Target } from "./target.ts";
import { RequestTurn } from "./request-turn.ts";
import type { MemoryLease, MemoryPool } from "../transport/memory-pool.ts";
import type { Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf, withAddress } from "../../core/model/bounds/consumer.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { withActor } from "../with-actor.ts";

type Headers = Readonly<Record<string, string>>;

/** Identifies the original caller of a request that a master relays. The value is a serialized grant. */
export const CALLER_HEADER = "mesarch-caller";
/** In a request that a master relays: the address of its client, and the id of that client's credential. */
export const CLIENT_HEADER = "mesarch-client";

/** The resources that all requests of a server share. */
export interface ServerResources {
  readonly connections: Connections;
  readonly memory: MemoryPool;
  /** Streaming responses. */
  readonly streams: Shares;
  /** Requests that hold a file open. */
  readonly files: Shares;
  /** Whether the server listens on a Unix domain socket. */
  readonly isUnix: boolean;
}

export class Exchange {
  readonly method: string;
  readonly target: Target;
  /** The part of the path after the route: "ads" in `/weights/ads`. */
  rest = "";
  #caller: EdgeCaller | undefined;
  #isLocalPeer = false;
  /** Audits a denial, unless the handler has already written an audit entry for the request. */
  #fallbackAudit: Audit | undefined;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #shared: ServerResources;
  /** Sends `100 Continue` if the client is waiting for it. */
  readonly #sendContinue: () => void;
  #body: Promise<Buffer> | undefined;
  #bodyMemory: MemoryLease | undefined;
  #isAborted = false;
  #isTakenOver = false;
  #hasEnded = false;
  #records: RecordStream | undefined;
  readonly #onEnd: ((byServer: boolean) => void)[] = [];

  constructor(request: IncomingMessage, response: ServerResponse, shared: ServerResources, sendContinue: () => void = () => {}) {
    this.#request = request;
    this.#response = response;
    this.#shared = shared;
    this.#sendContinue = sendContinue;
    this.method = request.method ?? "";
    this.target = readTarget(request.url ?? "/");
    const { socket } = request;
    const end = (): void => this.#end();
    shared.connections.begun(socket, end);
    response.once("close", () => {
      shared.connections.requestFinished(socket, end);
      end();
    });
    // The close handler above also runs after an error.
    response.on("error", () => {});
    request.on("error", () => {});
  }

  /** Authenticates the caller. Returns a promise only if that is asynchronous. Throws or rejects if authentication fails. */
  identify(
    { callerOf, audit, isNeighbour, reportChange }: ServerSecurity,
    distrust: (peer: string) => string | undefined,
  ): Promise<void> | undefined {
    const { socket } = this.#request;
    this.#isLocalPeer = this.#shared.isUnix || isLocalPeer(socket, isNeighbour);
    const certificate = socket instanceof TLSSocket && socket.authorized ? certificateOf(socket) : undefined;
    const use = (identified: EdgeCaller): void => {
      const client = this.header(CLIENT_HEADER);
      const isFromMaster = (): boolean => {
        const sender = callerOf({ certificate, handshake: handshakeOf(socket), distrust: undefined, authorization: undefined });
        return !(sender instanceof Promise) && sender.kind === "master";
      };
      // Without authentication, a master cannot be told from other callers.
      const isRelayed = client !== undefined && (identified.kind === undefined || isFromMaster());
      const caller = withActor(withAddress(identified, this.peer), this.peer, reportChange, isRelayed ? client : undefined);
      const callerAudit = (this.#fallbackAudit = audit?.(caller, this.peer));
      const auditFromHandler: Audit = (...args) => {
        this.#fallbackAudit = undefined;
        callerAudit!(...args);
      };
      const { recheck } = (this.#caller = forRequest(callerAudit === undefined ? caller : { ...caller, audit: auditFromHandler }));
      this.onEnd(accessWatch.watch(recheck, (error) => this.#endForLostAccess(error)));
    };
    this.#fallbackAudit = audit?.(STRANGER, this.peer);
    const [authorization, onBehalfOf] = [this.header("authorization"), this.header(CALLER_HEADER)];
    try {
      const { peer } = this;
      const found = callerOf({ certificate, handshake: handshakeOf(socket), distrust: distrust(peer), authorization, onBehalfOf, peer });
      if (found instanceof Promise) return found.then(use);
      use(found);
      return undefined;
    } catch (error) {
      // The client can present another certificate only on a new connection.
      if (certificate !== undefined && authorization === undefined) this.#response.setHeader("Connection", "close");
      throw error;
    }
  }

  /** The client's address. */
  get peer(): string {
    return peerOf(this.#request.socket);
  }

  get scheme(): "http" | "https" {
    return this.#request.socket instanceof TLSSocket ? "https" : "http";
  }

  /** Adds headers to whichever response is sent. Its own headers take precedence. */
  setHeaders(headers: Headers): void {
    for (const [name, value] of Object.entries(headers)) this.#response.setHeader(name, value);
  }

  /** The headers that were added with `setHeaders`, for a raw response. */
  get addedHeaders(): Headers {
    return this.#response.getHeaders() as Headers;
  }

  /** Whether the client is a process on this host. */
  get isLocal(): boolean {
    return this.#isLocalPeer;
  }

  get caller(): ReportingCaller {
    assert(this.#caller !== undefined, "the request has not been authenticated");
    return this.#caller;
  }

  get consumer(): Consumer {
    return consumerOf(this.caller);
  }

  /** Charges the connection and the headers to the caller (13.17). Throws an `HttpError` if they exceed its shares. */
  admit(): void {
    const { connections, memory } = this.#shared;
    if (!connections.identified(this.#request.socket, this.consumer)) throw shareExceeded("connections", { Connection: "close" });
    const lease = memory.lease(this.consumer);
    this.onEnd(() => lease.release());
    charge(
      lease,
      this.#request.rawHeaders.reduce((sum, text) => sum + text.length, pools.requestOverheadBytes + this.target.text.length),
    );
  }

  /** Accounts for the body and for what is decoded from it, until `releaseBody`. */
  get bodyMemory(): MemoryLease {
    return (this.#bodyMemory ??= this.#shared.memory.lease(this.consumer));
  }

  /** Called when the route has finished with the body, which may be after the client has left. */
  releaseBody(): void {
    this.#body = undefined;
    this.#bodyMemory?.release();
  }

  /** Reserves this request's position on its connection. Call it before the first `await`; dispose to release. */
  takeTurn(): RequestTurn {
    return new RequestTurn(this.#request.socket);
  }

  /** Returns undefined if the header is absent. `name` must be in lower case. */
  header(name: string): string | undefined {
    return headerValue(this.#request, name);
  }

  /** The trace context from the request's headers. */
  get origin(): Origin {
    return originOf((name) => this.header(name));
  }

  /** The raw header names and values. */
  get headers(): readonly (readonly [name: string, value: string])[] {
    const { rawHeaders } = this.#request;
    return rawHeaders.flatMap((name, i) => (i % 2 === 0 ? [[name, rawHeaders[i + 1]!] as const] : []));
  }

  /** Reads the whole body, decompressed. Rejects with an `HttpError` if it cannot be read. */
  body(maxBytes: number = limits.callBytes): Promise<Buffer> {
    const options = { lease: this.bodyMemory, maxBytes, onAccepted: this.#sendContinue };
    return (this.#body ??= readBody(this.#request, options).then((body) => this.#ifAllowed(body)));
  }

  /** The caller may have lost access while it was sending the body. */
  #ifAllowed(body: Buffer): Buffer {
    const error = this.#caller?.recheck?.();
    if (error !== undefined) throw new MesarchError(error.code, error.message);
    return body;
  }

  /** Streams the body, with backpressure. */
  async *chunks(): AsyncGenerator<Buffer, void> {
    this.#sendContinue();
    try {
      // Keep the connection open if the handler stops reading, because it still has to respond.
      yield* this.#request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
    } catch {
      throw new HttpError(400, "The connection closed before the end of the body");
    }
  }

  /** Sends a complete response. The content type is plain text unless `headers` overrides it. A denial is audited with `reason`, or the body. */
  answer(status: number, body: string | Uint8Array = "", headers: Headers = {}, reason?: string): void {
    if (this.hasResponded) return;
    if (status === 401 || status === 403) this.#fallbackAudit?.(`${this.method} ${this.target.path}`, undefined, status, reason ?? String(body));
    const type = body.length > 0 ? { "Content-Type": "text/plain; charset=utf-8" } : {};
    this.#response.writeHead(status, { ...type, "Content-Length": Buffer.byteLength(body), ...headers }).end(body);
  }

  refuse({ status, message, headers }: HttpError): void {
    this.answer(status, message, headers);
  }

  /** Sends a large response with backpressure. The response is aborted if `parts` throws or the client stops reading for too long. */
  async parts(headers: Headers, parts: AsyncIterable<string | Uint8Array>): Promise<void> {
    const response = this.#response;
    for await (const part of parts) {
      if (this.#hasEnded) return;
      if (!response.headersSent) response.writeHead(200, headers);
      if (!response.write(part)) await this.#drained();
    }
    if (!response.headersSent) response.writeHead(200, headers);
    response.end();
  }

  /** Streams a response until `parts` ends, with backpressure and without a write timeout. */
  async respondWithStream(headers: Headers, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const response = this.#response;
    response.writeHead(200, { "Transfer-Encoding": "chunked", ...headers }).flushHeaders();
    for await (const part of parts) {
      if (this.#hasEnded) return;
      if (!writeChunk(response, part)) await this.#drained(Infinity);
    }
    response.end();
  }

  #drained(timeoutMs: number = limits.streamPatienceMs): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = startTimeout(timeoutMs, () => this.abort());
    for (const event of ["drain", "close"]) this.#response.once(event, resolve);
    return promise.finally(() => {
      cancel();
      for (const event of ["drain", "close"]) this.#response.off(event, resolve);
    });
  }

  /** Called before a streaming response starts. Throws an `HttpError` if the caller has too many open streams. */
  claimStream(): void {
    this.#claim(this.#shared.streams, "open streams");
  }

  /** Called before a file is opened for this request. Throws an `HttpError` if the caller has too many open files. */
  claimFile(): void {
    this.#claim(this.#shared.files, "open files");
  }

  #claim(pool: Shares, what: string): void {
    const { consumer } = this;
    if (!pool.tryAcquire(consumer)) throw shareExceeded(what);
    this.onEnd(() => pool.release(consumer));
  }

  /** Ends any request that is still open, be it a stream, a download or a wait. The client gets the reason with its next request (1.7). */
  #endForLostAccess({ code, message }: AccessError): void {
    // The leader checks a relayed request. If the standby ended it, the leader would blame the framework and might remove it (10.5).
    if (this.#isTakenOver) return;
    this.caller.audit?.(`${this.method} ${this.target.path}`, undefined, errorTable[code].http, message);
    if (this.#records === undefined) return this.abort();
    this.#isAborted = true;
    this.#records.abort();
    this.#end();
  }

  /** Starts a streaming response with status 200, and returns the writer for its records. */
  records(headers: Headers, onSlowReader: (waitingBytes: number) => void): RecordStream {
    this.#response.writeHead(200, { "Transfer-Encoding": "chunked", ...headers }).flushHeaders();
    this.#records = new RecordStream(this.#response, (waiting) => {
      onSlowReader(waiting);
      this.abort();
    });
    return this.#records;
  }

  /** Whether the connection is closed. No response can be sent then, and the client can no longer be identified. */
  get isDisconnected(): boolean {
    return this.#request.socket.destroyed;
  }

  get hasResponded(): boolean {
    return this.#isTakenOver || this.#hasEnded || this.#response.headersSent;
  }

  /** Hijacks the connection for a raw response that ends with it. Throws an `HttpError` while earlier responses are pending. */
  takeOver(): Socket {
    const { socket } = this.#response;
    if (socket === null) throw new HttpError(503, "An earlier request on this connection is still pending");
    this.#isTakenOver = true;
    return socket;
  }

  /** Closes the connection immediately, without completing the response. */
  abort(): void {
    this.#isAborted = true;
    this.#response.destroy();
  }

  /** Calls back when the response is complete or the connection closes, or immediately if so already. `byServer` is true if the server ended it. */
  onEnd(callback: (byServer: boolean) => void): void {
    this.#onEnd.push(callback);
    if (this.#hasEnded) this.#end();
  }

  #end(): void {
    this.#hasEnded = true;
    for (const callback of this.#onEnd.splice(0)) callback(this.#isAborted || this.#response.writableEnded);
  }
}

/** Returns a signal that aborts when the response is complete or the client disconnects. */
export function endSignal(exchange: Exchange): AbortSignal {
  const controller = new AbortController();
  exchange.onEnd(() => controller.abort());
  return controller.signal;
}

/** Read once for all requests of a connection: that takes longer than most of them. */
const certificateOf = memoized((socket: TLSSocket) => socket.getPeerCertificate());
