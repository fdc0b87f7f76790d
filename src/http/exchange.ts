/** One request and its answer, whoever asks and whatever for. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { accessWatch, forRequest } from "../api/access-watch.ts";
import { type Origin, originOf } from "../api/call-traces.ts";
import { systemClock } from "../async/clock.ts";
import { assert } from "../base/assert.ts";
import { errorTable, MesarchError } from "../base/errors.ts";
import { memoized } from "../base/memoized.ts";
import { type Audit, type EdgeCaller, STRANGER } from "../model/caller.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import type { AccessError } from "../model/access.ts";
import { handshakeOf } from "../wire/handshake.ts";
import { isFromHere, peerOf } from "../wire/secure-port.ts";
import { limits } from "../model/limits.ts";
import { charge, readBody } from "./body.ts";
import type { Connections } from "./connections.ts";
import { headerValue } from "./headers.ts";
import { RecordStream } from "./record-stream.ts";
import { Refusal, shareExceeded } from "./refusal.ts";
import { readTarget, type Target } from "./target.ts";
import { Turn } from "./turn.ts";
import type { MemoryLease, MemoryPool } from "../async/memory-pool.ts";
import type { Consumer, Shares } from "../base/shares.ts";
import { consumerOf, withAddress } from "../model/consumer.ts";
import { pools } from "../model/pools.ts";

type Headers = Readonly<Record<string, string>>;

/** For whom a master passes a request on: a grant as text. */
export const CALLER_HEADER = "mesarch-caller";

/** What the exchanges of a server share. */
export interface Shared {
  readonly connections: Connections;
  readonly memory: MemoryPool;
  /** Responses without end. */
  readonly streams: Shares;
  /** Requests that hold a file open. */
  readonly files: Shares;
  /** They come by a socket of this host. */
  readonly isUnix: boolean;
}

export class Exchange {
  readonly method: string;
  readonly target: Target;
  /** Of the path, what follows its route: "ads" of `/weights/ads`. */
  rest = "";
  #caller: EdgeCaller | undefined;
  #isFromHere = false;
  /** For a refusal that no call has told by itself. */
  #audit: Audit | undefined;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #shared: Shared;
  /** Tells who waits for it to send the body. */
  readonly #mayContinue: () => void;
  #body: Promise<Buffer> | undefined;
  #bodyMemory: MemoryLease | undefined;
  #isBrokenOff = false;
  #isTakenOver = false;
  #hasEnded = false;
  #records: RecordStream | undefined;
  readonly #onEnd: ((ours: boolean) => void)[] = [];

  constructor(request: IncomingMessage, response: ServerResponse, shared: Shared, mayContinue: () => void = () => {}) {
    this.#request = request;
    this.#response = response;
    this.#shared = shared;
    this.#mayContinue = mayContinue;
    this.method = request.method ?? "";
    this.target = readTarget(request.url ?? "/");
    const { socket } = request;
    const end = (): void => this.#end();
    shared.connections.begun(socket, end);
    response.once("close", () => {
      shared.connections.answered(socket, end);
      end();
    });
    // Both are told of their end anyway.
    response.on("error", () => {});
    request.on("error", () => {});
  }

  /** Finds out who asks; resolves, if that takes time, when it is known. Throws or rejects where that cannot be. */
  identify({ callerOf, audit, isNeighbour }: DoorSecurity, distrust: (peer: string) => string | undefined): Promise<void> | undefined {
    const { socket } = this.#request;
    this.#isFromHere = this.#shared.isUnix || isFromHere(socket, isNeighbour);
    const certificate = socket instanceof TLSSocket && socket.authorized ? certificateOf(socket) : undefined;
    const use = (identified: EdgeCaller): void => {
      const caller = withAddress(identified, this.peer);
      const own = (this.#audit = audit?.(caller, this.peer));
      const tell: Audit = (...of) => {
        this.#audit = undefined;
        own!(...of);
      };
      const { recheck } = (this.#caller = forRequest(own === undefined ? caller : { ...caller, audit: tell }));
      this.onEnd(accessWatch.watch(recheck, (error) => this.#endForLostAccess(error)));
    };
    this.#audit = audit?.(STRANGER, this.peer);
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

  /** The address of who asks. */
  get peer(): string {
    return peerOf(this.#request.socket);
  }

  /** Whether a process of this host asks. */
  get isFromHere(): boolean {
    return this.#isFromHere;
  }

  get caller(): EdgeCaller {
    assert(this.#caller !== undefined, "nobody asked who sent a request");
    return this.#caller;
  }

  get consumer(): Consumer {
    return consumerOf(this.caller);
  }

  /** Charges the connection and the headers to the caller (13.17). Throws a refusal if they exceed its shares. */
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

  /** To be taken before anything is waited for, and to be given up. */
  takeTurn(): Turn {
    return new Turn(this.#request.socket);
  }

  /** Undefined when there is none; `name` in lower case. */
  header(name: string): string | undefined {
    return headerValue(this.#request, name);
  }

  /** Where it comes from, as its headers place it in a trace. */
  get origin(): Origin {
    return originOf((name) => this.header(name));
  }

  /** Names and values as they came. */
  get headers(): readonly (readonly [name: string, value: string])[] {
    const { rawHeaders } = this.#request;
    return rawHeaders.flatMap((name, i) => (i % 2 === 0 ? [[name, rawHeaders[i + 1]!] as const] : []));
  }

  /** The whole of it, unpacked. Throws a refusal when that cannot be had. */
  body(maxBytes: number = limits.callBytes): Promise<Buffer> {
    const options = { lease: this.bodyMemory, maxBytes, onAccepted: this.#mayContinue };
    return (this.#body ??= readBody(this.#request, options).then((body) => this.#ifAllowed(body)));
  }

  /** The caller may have lost access while it was sending the body. */
  #ifAllowed(body: Buffer): Buffer {
    const error = this.#caller?.recheck?.();
    if (error !== undefined) throw new MesarchError(error.code, error.message);
    return body;
  }

  /** The body as it comes, where it has no end to wait for. What is not read of it waits at its sender. */
  async *chunks(): AsyncGenerator<Buffer, void> {
    this.#mayContinue();
    try {
      // Whoever stops reading still has to be answered.
      yield* this.#request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
    } catch {
      throw new Refusal(400, "The connection ended within the body");
    }
  }

  /** Texts are plain unless `headers` say otherwise. */
  answer(status: number, body: string | Uint8Array = "", headers: Headers = {}): void {
    if (this.isAnswered) return;
    if (status === 401 || status === 403) this.#audit?.(`${this.method} ${this.target.path}`, undefined, status, String(body));
    const type = body.length > 0 ? { "Content-Type": "text/plain; charset=utf-8" } : {};
    this.#response.writeHead(status, { ...type, "Content-Length": Buffer.byteLength(body), ...headers }).end(body);
  }

  refuse({ status, message, headers }: Refusal): void {
    this.answer(status, message, headers);
  }

  /** A long answer, made as it is read. Breaks off where `parts` throws, and when nothing is read for too long. */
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

  /** An answer that goes on for as long as its parts come. They wait for who reads it, however long that takes. */
  async flow(headers: Headers, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const response = this.#response;
    response.writeHead(200, { "Transfer-Encoding": "chunked", ...headers }).flushHeaders();
    for await (const part of parts) {
      if (this.#hasEnded) return;
      if (!response.write(part)) await this.#drained(Infinity);
    }
    response.end();
  }

  #drained(patienceMs: number = limits.streamPatienceMs): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = systemClock.after(patienceMs, () => this.breakOff());
    for (const event of ["drain", "close"]) this.#response.once(event, resolve);
    return promise.finally(() => {
      cancel();
      for (const event of ["drain", "close"]) this.#response.off(event, resolve);
    });
  }

  /** To be asked before an answer without end begins. Throws a refusal when the caller has too many. */
  claimStream(): void {
    this.#claim(this.#shared.streams, "open streams");
  }

  /** Called before a file is opened for this request. Throws a refusal when the caller has too many. */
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
    if (this.#records === undefined) return this.breakOff();
    this.#isBrokenOff = true;
    this.#records.abort();
    this.#end();
  }

  /** An answer without end: 200, and records as they come. */
  records(headers: Headers, onSlowReader: (waitingBytes: number) => void): RecordStream {
    this.#response.writeHead(200, { "Transfer-Encoding": "chunked", ...headers }).flushHeaders();
    this.#records = new RecordStream(this.#response, (waiting) => {
      onSlowReader(waiting);
      this.breakOff();
    });
    return this.#records;
  }

  /** Its connection was ended: nobody hears an answer, and it is not known any more who asked. */
  get isCutOff(): boolean {
    return this.#request.socket.destroyed;
  }

  get isAnswered(): boolean {
    return this.#isTakenOver || this.#hasEnded || this.#response.headersSent;
  }

  /** The connection, for an answer that is bytes already and ends with it. Throws a refusal while earlier answers need it. */
  takeOver(): Socket {
    const { socket } = this.#response;
    if (socket === null) throw new Refusal(503, "An earlier request of this connection is not answered yet");
    this.#isTakenOver = true;
    return socket;
  }

  /** Ends the connection where it stands: whoever asked learns nothing more. */
  breakOff(): void {
    this.#isBrokenOff = true;
    this.#response.destroy();
  }

  /** Calls back once all is sent or the connection has ended; at once, if that was before. `ours`: by our doing. */
  onEnd(callback: (ours: boolean) => void): void {
    this.#onEnd.push(callback);
    if (this.#hasEnded) this.#end();
  }

  #end(): void {
    this.#hasEnded = true;
    for (const callback of this.#onEnd.splice(0)) callback(this.#isBrokenOff || this.#response.writableEnded);
  }
}

/** Read once for all requests of a connection: that takes longer than most of them. */
const certificateOf = memoized((socket: TLSSocket) => socket.getPeerCertificate());
