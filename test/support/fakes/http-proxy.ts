import { once } from "node:events";
import { createServer, request, type Server } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";

/** An HTTP proxy that maps every host name to 127.0.0.1, so tests can use names that are not loopback. */
export class HttpProxy implements AsyncDisposable {
  /** `METHOD target`, followed by the Proxy-Authorization header if there is one. */
  readonly requests: string[] = [];
  /** The statuses with which the next tunnels are refused. */
  readonly refusals: number[] = [];
  readonly #server: Server = createServer();
  readonly #sockets = new Set<Socket>();

  static async start(): Promise<HttpProxy> {
    const proxy = new HttpProxy();
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  private constructor() {
    this.#server.on("connection", (socket) => this.#sockets.add(socket.on("error", () => {})));
    this.#server.on("request", (incoming, response) => {
      const { method, url = "", headers } = incoming;
      const { port, pathname, search } = new URL(url);
      this.requests.push([method, url, headers["proxy-authorization"]].filter(Boolean).join(" "));
      const forwarded = request({ host: "127.0.0.1", port, method, path: pathname + search, headers, agent: false });
      forwarded.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
      incoming.pipe(forwarded.on("error", () => response.destroy()));
    });
    this.#server.on("connect", ({ url = "", headers }, socket) => {
      this.requests.push(["CONNECT", url, headers["proxy-authorization"]].filter(Boolean).join(" "));
      const refusal = this.refusals.shift();
      if (refusal !== undefined) return void socket.end(`HTTP/1.1 ${refusal} Refused\r\n\r\n`);
      const target = connect(Number(url.split(":").at(-1)), "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
      this.#sockets.add(target.on("error", () => socket.destroy()));
      socket.pipe(target).pipe(socket);
    });
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** Sets the proxy variables of this process until the result is disposed. Tests that use it must be serial. */
export function withProxyVariables(variables: Readonly<Record<string, string>>): Disposable {
  const names = ["http_proxy", "https_proxy", "no_proxy"].flatMap((name) => [name, name.toUpperCase()]);
  const before = Object.fromEntries(Object.entries(process.env).filter(([name]) => names.includes(name)));
  const replace = (values: NodeJS.ProcessEnv): void => {
    for (const name of names) delete process.env[name];
    Object.assign(process.env, values);
  };
  replace(variables);
  return { [Symbol.dispose]: () => replace(before) };
}
