/** Pipelined requests are read concurrently. Requests that take a turn take effect in their arrival order on the connection. */
import type { Socket } from "node:net";

/** For each connection, a promise that resolves when its last turn ends. */
const lastTurns = new WeakMap<Socket, Promise<void>>();

export class RequestTurn implements Disposable {
  /** Resolves when all earlier turns have ended. */
  readonly ready: Promise<void>;
  readonly #end: () => void;

  constructor(socket: Socket) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.ready = lastTurns.get(socket) ?? Promise.resolve();
    this.#end = resolve;
    lastTurns.set(socket, promise);
  }

  [Symbol.dispose](): void {
    // Releasing a turn early must not let later requests overtake earlier ones.
    void this.ready.then(this.#end);
  }
}
