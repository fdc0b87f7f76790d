/** Tracks the connections of a server and enforces the per-client limits. */
import type { Socket } from "node:net";
import { peerName } from "../../util/net/peer-name.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { Groups } from "../../util/base/groups.ts";
import { type Consumer, POOL_FACTOR, Shares } from "../../util/base/shares.ts";

export class Connections {
  readonly #maxConnections: number;
  /** Idle connections by principal or address. They stay open until the server or their owner needs the capacity. */
  readonly #idle = new Groups<Socket>();
  /** For each busy connection, the callbacks that end its open requests. */
  readonly #busy = new Map<Socket, Set<() => void>>();
  /** The connections of authenticated callers. */
  readonly #owners = new Map<Socket, Consumer>();
  readonly #shares: Shares;

  /** At `maxConnections`, a new connection evicts the oldest idle connection of the caller that has the most idle ones. */
  constructor(maxConnections: number) {
    this.#maxConnections = maxConnections;
    this.#shares = new Shares(maxConnections / POOL_FACTOR);
  }

  opened(socket: Socket): void {
    if (this.#idle.size + this.#busy.size >= this.#maxConnections) this.#close(this.#idle.oldestOfLargest());
    this.#setIdle(socket);
    socket.once("close", () => {
      const requests = this.#busy.get(socket) ?? [];
      this.#forget(socket);
      this.#busy.delete(socket);
      for (const end of requests) end();
    });
  }

  /** Whether any connection is waiting for a response or receiving a stream. */
  get hasOpenRequests(): boolean {
    return this.#busy.size > 0;
  }

  /** Closes the busy connections of dead peers. */
  closePeers(peers: ReadonlySet<string>): void {
    if (peers.size === 0) return;
    for (const socket of [...this.#busy.keys()]) if (peers.has(peerName(socket.remoteAddress ?? "", socket.remotePort ?? 0))) socket.destroy();
  }

  isBusy(socket: Socket): boolean {
    return this.#busy.has(socket);
  }

  /** Registers a request. `end` is called if the connection closes first. A client that pipelines too many requests is disconnected. */
  begun(socket: Socket, end: () => void): void {
    const requests = this.#busy.get(socket) ?? new Set();
    this.#idle.delete(socket);
    this.#busy.set(socket, requests.add(end));
    if (requests.size > limits.requestsPerConnection) socket.destroy();
  }

  requestFinished(socket: Socket, end: () => void): void {
    const requests = this.#busy.get(socket);
    if (requests?.delete(end) !== true || requests.size > 0) return;
    this.#busy.delete(socket);
    if (!socket.destroyed) this.#setIdle(socket);
  }

  /** Charges the connection to the caller of its first request. Returns false if all connections of the caller's share are busy. */
  identified(socket: Socket, consumer: Consumer): boolean {
    if (this.#owners.has(socket) || socket.destroyed || consumer.tier === "open" || consumer.tier === "unauthenticated") return true;
    if (!this.#shares.tryAcquire(consumer)) {
      this.#close(this.#idle.oldestOf(consumer.key));
      if (!this.#shares.tryAcquire(consumer)) return false;
    }
    this.#owners.set(socket, consumer);
    return true;
  }

  #close(socket: Socket | undefined): void {
    if (socket === undefined) return;
    this.#forget(socket);
    socket.destroy();
  }

  #forget(socket: Socket): void {
    const owner = this.#owners.get(socket);
    if (owner !== undefined) this.#shares.release(owner);
    this.#owners.delete(socket);
    this.#idle.delete(socket);
  }

  #setIdle(socket: Socket): void {
    this.#idle.add(this.#owners.get(socket)?.key ?? socket.remoteAddress ?? "", socket);
  }
}
