/** A named pipe to which commands write as their first action, to signal that they have started. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { constants, openSync } from "node:fs";
import { Socket } from "node:net";

export class StartPipe implements Disposable {
  readonly #socket: Socket;

  /** Creates the pipe at `path`. */
  constructor(path: string) {
    execFileSync("mkfifo", [path]);
    const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    this.#socket = new Socket({ fd, readable: true, writable: false });
    this.#socket.resume();
  }

  /** Resolves with the time at which the next write arrives. */
  async next(): Promise<number> {
    await once(this.#socket, "data");
    return performance.now();
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
