/** The names of a changing set of services. Each service has one ready instance. */
import { runToEnd } from "../../../../../../src/frameworks/common/steps.ts";
import { resolve } from "../../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { Discovery } from "../../../../../../src/frameworks/services/features/names/dns/discovery.ts";
import { ServiceNames } from "../../../../../../src/frameworks/services/features/names/dns/service-names.ts";

export class Catalog {
  readonly #services = new Map();
  /** The owners of the defined groups. */
  readonly groups = new Map();
  #listener;
  #created = 0;
  names = this.#load();

  /** Returns the address of its instance. `isReleased` stands for a service that e87e5cc9 created. */
  define(id: string, principal = "", { isReleased = false, isReady = true, aliases = [], hold } = {}): string {
    const hostAddress = `10.0.0.${++this.#created}`;
    const ports = [{ name: "http_api", protocol: "tcp", hostPort: 31_000 }];
    const instance = { index: 0, phase: "running", isReady, hold, hostAddress, addresses: [], ports };
    const createdAt = isReleased ? undefined : new Date(this.#created).toISOString();
    runToEnd(this.names.checkFree([id], principal));
    this.#services.set(id, { owner: { principal }, app: { networks: [], aliases }, instance, createdAt });
    this.#listener({ type: "service", change: "defined", id });
    return hostAddress;
  }

  remove(id: string): void {
    this.#services.delete(id);
    this.#listener({ type: "service", change: "removed", id });
  }

  /** The next active instance loads the services in the opposite order. */
  takeOver(): void {
    this.names = this.#load();
  }

  /** Asks a standby with an empty cache. Returns the addresses or ports, or the code if there are none. */
  async query(name: string, type = "A"): Promise<string> {
    const standby = new Discovery(async (each) => JSON.parse(JSON.stringify(this.names.lookUp(each))));
    const zones = { domains: ["services.mesarch", "marathon.mesos"], server: "10.9.9.9", lookUp: (each) => standby.lookUp(each) };
    const { code, answers = [] } = await resolve({ name, type }, zones);
    return answers.map(({ data }) => data.port ?? data).join() || code;
  }

  #load(): ServiceNames {
    const queries = {
      serviceIds: () => [...this.#services.keys()].reverse(),
      definition: (id) => this.#services.get(id),
      groupOwner: (id) => this.groups.get(id),
      createdAt: (id) => this.#services.get(id).createdAt,
      orphans: () => [],
      orphanedServices: () => ({ revision: 0, ids: [] }),
      instances: (id) => [this.#services.get(id).instance],
    };
    return new ServiceNames({ queries, subscribe: (listener) => (this.#listener = listener) });
  }
}
