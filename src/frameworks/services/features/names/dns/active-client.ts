/**
 * A standby's client of the active instance. `ApiClient` may notice a takeover a second late, during which a DNS server would answer
 * from its cache. A standby is notified of the takeover, so it can repeat its requests immediately.
 */
import type { ApiClient, OperatorClient } from "../../../../../sdk/index.ts";

type Client = Pick<ApiClient, "call">;
type Finder = Pick<OperatorClient, "findFramework">;

/** The masters are queried again after this time, because a standby that is cut off from the leader misses the next takeover. */
const ANNOUNCEMENT_MS = 5_000;

export class ActiveClient {
  readonly #masters: Finder;
  readonly #newClient: (finder: Finder) => Client;
  #client: Client;
  #takeover: AbortController = new AbortController();

  constructor(masters: Finder, newClient: (finder: Finder) => Client) {
    this.#masters = masters;
    this.#newClient = newClient;
    this.#client = newClient(masters);
  }

  /** Sends the pending requests, and all later ones, to the instance that is active now. */
  followTakeover(url: string, principal: string): void {
    // A query for the address could go to the master on the lost host.
    const announced = { url, principal, frameworkId: "", isConnected: true };
    const expiresAt = performance.now() + ANNOUNCEMENT_MS;
    this.#client = this.#newClient({
      findFramework: async (name, options) => (performance.now() < expiresAt ? announced : this.#masters.findFramework(name, options)),
    });
    this.#takeover.abort();
    this.#takeover = new AbortController();
  }

  async get<Body>(path: string): Promise<Body> {
    for (;;) {
      const takeover = this.#takeover.signal;
      try {
        const { body } = await this.#client.call({ path, signal: takeover });
        return body as Body;
      } catch (error) {
        if (!takeover.aborted) throw error;
      }
    }
  }
}
