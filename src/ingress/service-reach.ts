/**
 * Finds the HTTP services of which this ingress reaches no instance (29.5). The tests of links miss some causes: a firewall in front of
 * the ports of tasks, an ingress's host without an agent, and most pairs of hosts in a large cluster.
 */
import { type HostPort, isLoopback } from "../core/model/network/host-port.ts";
import type { Backend, RoutingTable } from "../frameworks/routing/table.ts";
import type { ProbeResult } from "./probe.ts";

const SERVICES_PER_ROUND = 8;
const BACKENDS_PER_SERVICE = 16;
const MAX_FAILING = 16;
const FAILED_ROUNDS = 3;

export class ServiceReach {
  readonly #probe: (target: HostPort) => Promise<ProbeResult>;
  /** By the id of the service. */
  readonly #failing = new Map<string, { readonly backend: string; readonly rounds: number }>();
  /** The services that have yet to take their turn. */
  #waiting: string[] = [];

  constructor(probe: (target: HostPort) => Promise<ProbeResult>) {
    this.#probe = probe;
  }

  /** The id of one backend of each such service. */
  get unreached(): string[] {
    return [...this.#failing.values()].flatMap(({ backend, rounds }) => (rounds >= FAILED_ROUNDS ? backend : []));
  }

  /** Tests the services that have failed, and the next few others. */
  async check({ services }: RoutingTable): Promise<void> {
    if (this.#waiting.length === 0) this.#waiting = [...services.keys()];
    const ids = new Set([...this.#failing.keys(), ...this.#waiting.splice(-SERVICES_PER_ROUND)]);
    const tests = Array.from(ids, async (id) => {
      // Databases and TLS servers may count an empty connection as an error.
      const pool = services
        .get(id)
        ?.pools.find((each) => each.backends.length > 0 && each.httpRoutes.some(({ passthrough }) => passthrough !== "tls"));
      const backends = pool?.backends.slice(0, BACKENDS_PER_SERVICE) ?? [];
      if (backends.length === 0 || (await this.#reachesAny(backends))) return void this.#failing.delete(id);
      const rounds = (this.#failing.get(id)?.rounds ?? 0) + 1;
      if (rounds > 1 || this.#failing.size < MAX_FAILING) this.#failing.set(id, { backend: backends[0]!.id, rounds });
    });
    await Promise.all(tests);
  }

  /** A refusal is the program's fault, which the service's checks report. */
  async #reachesAny([first, ...others]: readonly Backend[]): Promise<boolean> {
    const answers = async ({ address, port }: Backend): Promise<boolean> =>
      isLoopback(address) || ["reached", "refused"].includes(await this.#probe({ host: address, port }));
    return (await answers(first!)) || (await Promise.all(others.map(answers))).includes(true);
  }
}
