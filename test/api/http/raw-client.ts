/** Sends raw bytes to an HTTP server and collects the raw response. */
import { connect, type Socket } from "node:net";
import { Collector } from "../../support/collector.ts";

export class RawClient implements Disposable {
  readonly #socket: Socket;
  readonly #received = new Collector<string>();
  closed = false;

  /** `socket` defaults to a plaintext connection. */
  constructor(port: number, socket: Socket = connect(port, "127.0.0.1")) {
    this.#socket = socket;
    this.#socket.on("error", () => {}).on("data", (chunk) => this.#received.add(String(chunk)));
    this.#socket.on("close", () => {
      this.closed = true;
      this.#received.add("");
    });
  }

  get text(): string {
    return this.#received.items.join("");
  }

  send(text: string | Buffer): void {
    this.#socket.write(text);
  }

  /** Stops reading from the socket. */
  pause(): void {
    this.#socket.pause();
  }

  /** Waits until the received text contains `part`. */
  async until(part: string | RegExp): Promise<string> {
    await this.#received.until(String(part), () => (typeof part === "string" ? this.text.includes(part) : part.test(this.text)));
    return this.text;
  }

  async end(): Promise<string> {
    await this.#received.until("the end of the connection", () => this.closed);
    return this.text;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

/** Sends one request on a new connection, and returns everything received until the connection closes. */
export async function rawRequest(port: number, line: string, headers = "", body: string | Buffer = ""): Promise<string> {
  using client = new RawClient(port);
  client.send(`${line} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n${headers}\r\n`);
  client.send(body);
  return await client.end();
}
