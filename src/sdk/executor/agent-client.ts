/**
 * The executor's HTTP client for its agent. It uses HTTPS if the agent wrote its CA certificates into the sandbox. That file is
 * read again for each request, because a restarted agent may have a different CA, or none.
 */
import type { ClientRequest } from "node:http";
import { readAuthorities } from "../../util/files/authorities-file.ts";
import { HttpClient, type HttpResponse, type HttpRequestOptions } from "../transport/http-client.ts";

export class AgentClient implements Disposable {
  readonly #sandbox: string | undefined;
  readonly #plain = new HttpClient();
  readonly #secure = new HttpClient({ server: "agent", material: () => this.#agent });
  /** The CA certificates that verify the agent. Undefined if the agent does not use TLS. */
  #agent: { readonly ca: string } | undefined;

  /** Without a sandbox, the client uses plain HTTP. */
  constructor(sandbox: string | undefined) {
    this.#sandbox = sandbox;
  }

  open(address: string, options: HttpRequestOptions): ClientRequest {
    return this.#clientFor(address).open(address, options);
  }

  request(address: string, options: HttpRequestOptions): Promise<HttpResponse> {
    return this.#clientFor(address).request(address, options);
  }

  [Symbol.dispose](): void {
    this.#plain[Symbol.dispose]();
    this.#secure[Symbol.dispose]();
  }

  /** A Unix domain socket is local and needs no TLS. */
  #clientFor(address: string): HttpClient {
    if (address.startsWith("/")) return this.#plain;
    this.#reloadCa();
    return this.#agent === undefined ? this.#plain : this.#secure;
  }

  #reloadCa(): void {
    if (this.#sandbox === undefined) return;
    try {
      const ca = readAuthorities(this.#sandbox);
      this.#agent = ca === undefined ? undefined : { ca };
    } catch {
      // Keep the CA certificates that were loaded earlier.
    }
  }
}
