/** The services of plans with host episodes, and what is recorded about their discovery and placement. */
import type { Services } from "../../../src/frameworks/services/services.ts";
import { type HostCounts, unevenPlaces } from "../../checkers/hosts/spread.ts";
import type { SimService } from "../built-in/service-definitions.ts";
import type { ServicesWorkload } from "../built-in/services-workload.ts";
import type { SimCluster } from "../cluster.ts";
import { zoneOf } from "./plan.ts";

const SPREAD = "/spread";
/** It allows no extra instance. */
const SINGLETON = "/no-surplus";

/** The user updates only the first one. */
export const HOST_SERVICES: readonly SimService[] = [
  {
    id: "/rolling",
    instances: 2,
    fields: { upgradeStrategy: { minimumHealthCapacity: 1, maximumOverCapacity: 0.5 } },
    capacity: { minReady: 2, maxTotal: 3, replacesEarly: true, startupMs: 2_000 },
  },
  { id: SPREAD, instances: 3, fields: {}, steady: "replaceable" },
  { id: "/slow", instances: 1, fields: { minReadySeconds: 6 }, steady: "replaceable" },
  { id: SINGLETON, instances: 2, fields: { upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } }, steady: "exclusive" },
  { id: "/disabled", instances: 2, fields: { unreachableStrategy: "disabled" }, steady: "exclusive" },
  { id: "/delayed", instances: 2, fields: { unreachableStrategy: { inactiveAfterSeconds: 5, expungeAfterSeconds: 60 } }, steady: "exclusive" },
  { id: "/volume", instances: 1, fields: {}, hasVolume: true, steady: "exclusive" },
];

const SAMPLE_MS = 100;
/** The services are deployed by then, and no fault has begun. */
const DEPLOYED_MS = 14_000;
const ROLLOUT_TIMEOUT_MS = 60_000;
/** It covers the wait for a host that has flapped, and the backoff after moves that the faults have spoiled. */
const REBALANCE_TIMEOUT_MS = 420_000;

const CHANGES: Readonly<Record<string, (services: Services) => Promise<unknown>>> = {
  "a restart": (services) => services.restart(SPREAD),
  "scaling up": (services) => services.scale(SPREAD, 5),
  // The oldest instances are then on one host, so scaling down by age alone would lose the spread.
  "replacing instances": (services) => {
    const byHost = [...Map.groupBy(services.queries.instances(SPREAD), ({ host }) => host).values()];
    const [_fullest, ...others] = byHost.sort((a, b) => b.length - a.length);
    return services.kill(others.flat().map(({ taskId }) => taskId));
  },
  "scaling down": (services) => services.scale(SPREAD, 2),
};

export class HostServices {
  readonly #cluster: SimCluster;
  readonly #workload: ServicesWorkload;
  /** The last value of each service, as JSON. */
  readonly #recorded = new Map<string, string>();
  /** The term whose discovery was sampled last. */
  #sampled: object | undefined;
  #stopSampling = (): void => {};

  constructor(cluster: SimCluster, workload: ServicesWorkload) {
    this.#cluster = cluster;
    this.#workload = workload;
  }

  start(): void {
    const { framework } = this.#workload;
    this.#cluster.time.after(DEPLOYED_MS, () => {
      this.#recordPlacement("its creation");
      framework.observe("hostEpisodes", { on: true });
      for (const { id: service, instances, steady } of HOST_SERVICES) {
        const isSingleton = service === SINGLETON;
        if (steady !== undefined) framework.observe("serviceSteady", { service, instances, isExclusive: steady === "exclusive", isSingleton });
      }
      this.#sampleDiscovery();
    });
  }

  /** Waits for the spread to return in the healed cluster. Then it changes a service, and records where its instances run after each change. */
  async finish(): Promise<void> {
    const { time } = this.#cluster;
    const { framework } = this.#workload;
    this.#stopSampling();
    framework.observe("hostEpisodes", { on: false });
    const end = time.now + REBALANCE_TIMEOUT_MS;
    while (time.now < end && (unevenPlaces(this.#placement()).length > 0 || this.#workload.unmet().length > 0)) await time.runUntil(time.now + 1_000);
    this.#recordPlacement("the return of its hosts");
    for (const [name, change] of Object.entries(CHANGES)) {
      const since = time.now;
      framework.newest.request(change);
      const deadline = time.now + ROLLOUT_TIMEOUT_MS;
      do await time.runUntil(time.now + 1_000);
      while (time.now < deadline && this.#workload.unmet().length > 0);
      this.#recordPlacement(name, since);
    }
  }

  #sampleDiscovery(): void {
    this.#stopSampling = this.#cluster.time.after(SAMPLE_MS, () => this.#sampleDiscovery());
    const { framework } = this.#workload;
    const { active } = framework.newest;
    if (active === undefined) return;
    const isNewTerm = active !== this.#sampled;
    this.#sampled = active;
    for (const { id: service } of HOST_SERVICES) {
      const tasks = active.queries.readyInstances(service)!.map(({ taskId }) => taskId);
      const json = JSON.stringify(tasks);
      if (isNewTerm || this.#recorded.get(service) !== json) framework.observe("serviceDiscovery", { service, tasks });
      this.#recorded.set(service, json);
    }
  }

  #recordPlacement(after: string, since?: number): void {
    this.#workload.framework.observe("servicePlacement", { service: SPREAD, after, since, hosts: this.#placement() });
  }

  #placement(): HostCounts {
    const { agents, plan } = this.#cluster;
    return agents.map(({ name, host }, index) => {
      const instances = [...host.running.keys()].filter((task) => task.startsWith(`${SPREAD.slice(1)}.`)).length;
      return { host: name, zone: zoneOf(plan, index)!, instances };
    });
  }
}
