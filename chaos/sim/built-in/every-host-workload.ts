/** Runs a service with `everyHost` beside the other services, and updates, breaks and suspends it during the faults. */
import type { Services } from "../../../src/frameworks/services/services.ts";
import { Chance } from "../world/chance.ts";
import type { SimCluster } from "../cluster.ts";
import type { Instances } from "./instances.ts";
import type { TaskProcess } from "./processes.ts";
import { BROKEN, definitionOf, type SimService } from "./service-definitions.ts";
import type { BuiltInWorkload } from "./workload.ts";

const SERVICE: SimService = { id: "/logs", instances: 1, fields: { everyHost: true } };
const FORCE = { force: true, owner: { principal: "" } };

export class EveryHostWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #chance: Chance;
  #releases: number = 0;

  constructor(framework: Instances<Services>, cluster: SimCluster) {
    this.framework = framework;
    this.#cluster = cluster;
    this.#chance = new Chance(cluster.plan.seed, "everyHost");
  }

  begin(): void {
    this.#apply();
  }

  poll(isHealed: boolean): void {
    if (isHealed) return this.#repair();
    if (this.#chance.happens(0.2)) this.#apply(this.#chance.happens(0.25) ? BROKEN : "");
    else if (this.#chance.happens(0.03)) this.framework.newest.request((services) => services.scale(SERVICE.id, 0, FORCE));
  }

  unmet(): string[] {
    const view = this.framework.newest.active?.queries.service(SERVICE.id);
    if (view === undefined) return [`${SERVICE.id} does not exist`];
    const { agents, running } = this.#cluster;
    const processes = [...running.keys()].filter((task) => task.startsWith("logs."));
    const { status, counts, health } = view;
    const isComplete = status === "running" && counts.updated === agents.length && processes.length === agents.length;
    return isComplete ? [] : [`${SERVICE.id} is ${status} with ${JSON.stringify(counts)}: ${health.reason}`];
  }

  report(processes: readonly TaskProcess[]): void {
    for (const { witnessed, environment, startedAt, agent } of processes) {
      if (environment["MARATHON_APP_ID"] !== SERVICE.id) continue;
      this.framework.observe("everyHostProcess", { ...witnessed, agent, release: environment["RELEASE"]! }, startedAt);
    }
    const release = this.framework.newest.active?.queries.definition(SERVICE.id)?.app.env["RELEASE"] as string;
    this.framework.observe("everyHostWanted", { release, agents: this.#cluster.agents.map(({ id }) => id ?? "") });
  }

  #apply(suffix: string = ""): void {
    const release = `${++this.#releases}${suffix}`;
    this.framework.newest.request((services) => services.apply(definitionOf(SERVICE, release, 0), FORCE));
  }

  /** Does only what the manual leaves to the user. */
  #repair(): void {
    const view = this.framework.newest.active?.queries.service(SERVICE.id);
    const isHeld = view?.notices?.some(({ code, indexes }) => code === "cancelled" || (code === "every_host" && indexes.length > 0));
    if (view === undefined || isHeld === true || view.app.instances === 0 || (view.app.env["RELEASE"] as string).endsWith(BROKEN)) this.#apply();
  }
}
