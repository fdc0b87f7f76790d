/**
 * How an executor reaches its agent: by HTTPS, if that left in the sandbox by what it is known. The file is read again for each
 * request, as an agent may have another authority after a restart, or none.
 */
import type { ClientRequest } from "node:http";
import { readAuthorities } from "../../files/authorities-file.ts";
import { HttpClient, type HttpAnswer, type Question } from "../transport/http-client.ts";

export class AgentClient implements Disposable {
  readonly #sandbox: string | undefined;
  readonly #plain = new HttpClient();
  readonly #secure = new HttpClient({ server: "agent", material: () => this.#agent });
  /** How the agent is known; undefined: it takes no TLS. */
  #agent: { readonly ca: string } | undefined;

  /** `sandbox`: undefined where there is none, which means plain HTTP. */
  constructor(sandbox: string | undefined) {
    this.#sandbox = sandbox;
  }

  open(address: string, question: Question): ClientRequest {
    return this.#clientFor(address).open(address, question);
  }

  ask(address: string, question: Question): Promise<HttpAnswer> {
    return this.#clientFor(address).ask(address, question);
  }

  [Symbol.dispose](): void {
    this.#plain[Symbol.dispose]();
    this.#secure[Symbol.dispose]();
  }

  /** Nobody is between the ends of a Unix socket. */
  #clientFor(address: string): HttpClient {
    if (address.startsWith("/")) return this.#plain;
    this.#look();
    return this.#agent === undefined ? this.#plain : this.#secure;
  }

  #look(): void {
    if (this.#sandbox === undefined) return;
    try {
      const ca = readAuthorities(this.#sandbox);
      this.#agent = ca === undefined ? undefined : { ca };
    } catch {
      // It says what it said before.
    }
  }
}
