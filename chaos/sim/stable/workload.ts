/** Connects the hosts' tables to the services framework, and records the evidence for I78. `ServicesWorkload` changes the services. */
import { isDeepStrictEqual } from "node:util";
import type { GroupTable, TablesResponse } from "../../../src/core/model/network/group-table.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { BackendsByName, StableObservations } from "../../history/stable-events.ts";
import type { AgentHost } from "../actors/agents.ts";
import type { Instances } from "../built-in/instances.ts";
import type { ServicesWorkload } from "../built-in/services-workload.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import { Chance } from "../world/chance.ts";
import type { SimCluster } from "../cluster.ts";
import { healAt } from "../plan.ts";
import { HostTables } from "./host-tables.ts";
import { STABLE_SERVICES } from "./services.ts";
import { TableLink } from "./table-link.ts";

const UPDATE_MS = 5;
/** The longest exceeds the limit of a drain. */
const SLOW_UPDATES_MS: readonly number[] = [500, 4_000, 4_000, 12_000, 35_000];
const SLOW_UPDATE_SHARE = 0.1;
const NAMES = STABLE_SERVICES.map(({ id }) => id.slice(1));

export class StableWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  /** By address: the tasks that have had it. */
  readonly #tasks = new Map<string, string[]>();
  /** By host. */
  readonly #applied = new Map<string, BackendsByName>();
  #addresses: StableObservations["stableAddresses"] | undefined;

  constructor(cluster: SimCluster, services: ServicesWorkload) {
    this.framework = services.framework;
    this.#cluster = cluster;
    const links = cluster.agents.map((agent) => this.#connect(agent));
    services.onServing = (active, instance) => links.forEach((link) => link.announce(active, instance));
  }

  begin(): void {}

  poll(): void {}

  unmet(): string[] {
    const { hosts, backends } = this.#wanted();
    return hosts.flatMap((host) => (isDeepStrictEqual(this.#applied.get(host), backends) ? [] : [`the table on ${host} is out of date`]));
  }

  report(): void {
    this.framework.observe("stableWanted", this.#wanted());
  }

  #connect(agent: AgentHost): TableLink {
    const { plan, time } = this.#cluster;
    const link = new TableLink(this.#cluster, this.framework, agent.name, (services, response) => this.#recordAddresses(services, response));
    const chance = new Chance(plan.seed, `stable/updates/${agent.name}`);
    agent.tables = new HostTables({
      call: (process, request) => link.call(process, request),
      allocate: (runId, free) => this.#allocate(agent.taskOf(runId), free),
      updateMs: () => (time.now < healAt(plan) && chance.happens(SLOW_UPDATE_SHARE) ? chance.pick(SLOW_UPDATES_MS) : UPDATE_MS),
      onApplied: (table) => this.#recordTable(agent.name, table),
    });
    return link;
  }

  /** It prefers the address of another service. No service gets an address twice, so a table's entry names one task. */
  #allocate(task: string, free: readonly string[]): string {
    const number = this.#tasks.size;
    const name = task.slice(0, task.lastIndexOf("."));
    const address = free.findLast((each) => this.#taskAt(each, name) === undefined) ?? `10.1.${Math.floor(number / 250)}.${1 + (number % 250)}`;
    const earlier = this.#tasks.get(address) ?? [];
    for (const earlierTask of earlier) this.framework.observe("addressReused", { task, address, earlierTask });
    this.#tasks.set(address, [...earlier, task]);
    return address;
  }

  #taskAt(address: string, name: string): string | undefined {
    return this.#tasks.get(address)?.find((task) => task.startsWith(`${name}.`));
  }

  #recordAddresses({ queries }: Services, { tables }: TablesResponse): void {
    for (const { table } of tables) {
      const services = STABLE_SERVICES.flatMap(({ id: service }) => {
        const createdAt = queries.createdAt(service);
        return createdAt === undefined ? [] : [{ service, createdAt, address: addressOf(table, service.slice(1)) }];
      });
      if (!isDeepStrictEqual(services, this.#addresses?.services)) this.framework.observe("stableAddresses", (this.#addresses = { services }));
    }
  }

  #recordTable(host: string, table: GroupTable | undefined): void {
    const backends: Record<string, string[]> = {};
    for (const name of NAMES) {
      const target = table?.targets.find(({ address }) => address === addressOf(table, name));
      if (target !== undefined) backends[name] = target.backends.map((address) => this.#taskAt(address, name) ?? address).sort();
    }
    if (!isDeepStrictEqual(backends, this.#applied.get(host) ?? {})) this.framework.observe("stableTable", { host, backends });
    this.#applied.set(host, backends);
  }

  /** Reads the hosts, and not the framework. */
  #wanted(): StableObservations["stableWanted"] {
    const { running } = this.#cluster;
    const tasksOf = (name: string): string[] => [...running.keys().filter((task) => task.startsWith(`${name}.`))].sort();
    const hosts = new Set(NAMES.flatMap(tasksOf).map((task) => running.get(task)!));
    return { hosts: [...hosts], backends: Object.fromEntries(NAMES.map((name) => [name, tasksOf(name)])) };
  }
}

function addressOf({ names }: GroupTable, shortName: string): string | undefined {
  return names.find(({ name }) => name === shortName)?.addresses[0];
}
