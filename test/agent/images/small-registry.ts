import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import type { AddressInfo } from "node:net";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { Arrivals } from "../../support/arrivals.ts";
import { type BuiltImage, digestOfBlob } from "./image-world.ts";

/** Returns true if it has taken over the response. */
type Interceptor = (request: IncomingMessage, response: ServerResponse) => boolean | Promise<boolean>;

/** A fake image registry that serves one image under every name. Tests can intercept its requests. */
export class SmallRegistry implements AsyncDisposable {
  readonly address: string;
  /** The requests, each as `METHOD path` without /v2/, followed by the Range header if there was one. */
  readonly asked: string[] = [];
  readonly requests = new Arrivals<IncomingMessage>();
  /** Called for each request before the default handling. */
  intercept: Interceptor = () => false;
  readonly #server: Server;
  readonly #content = new Map<string, Buffer>();

  private constructor(server: Server) {
    this.#server = server;
    this.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  static async serve(image: BuiltImage, tls?: ServerOptions): Promise<SmallRegistry> {
    const server = tls === undefined ? createServer() : createTlsServer(tls);
    server.on("request", (request, response) => void registry.#serve(request, response));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const registry = new SmallRegistry(server);
    registry.publish(image);
    return registry;
  }

  /** Points the tag `latest` to this image. */
  publish({ manifest, blobs }: BuiltImage): void {
    this.#content.set("manifests/latest", manifest).set(`manifests/${digestOf(manifest)}`, manifest);
    for (const blob of blobs) this.#content.set(`blobs/${digestOfBlob(blob)}`, blob);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = "", headers } = request;
    response.on("error", () => {});
    this.asked.push([method, url.replace("/v2/", ""), headers.range].filter(Boolean).join(" "));
    this.requests.push(request);
    if (await this.intercept(request, response)) return;
    const body = this.#content.get(/(?:manifests|blobs)\/[^?]*/.exec(url)?.[0] ?? "");
    const from = Number(/^bytes=(\d+)-$/.exec(headers.range ?? "")?.[1] ?? 0);
    if (body === undefined) response.writeHead(404).end('{"errors": [{"message": "manifest unknown"}]}');
    else response.writeHead(from === 0 ? 200 : 206, { "docker-content-digest": digestOfBlob(body) }).end(body.subarray(from));
  }
}
