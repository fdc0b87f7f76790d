/** Runs a service with `restartPolicy: on-failure`, whose instances succeed or fail after a while, and records the evidence for I79. */
import { type InstanceRecord, keys, type ServiceRecord } from "../../../src/frameworks/services/machine/records.ts";
import { isHalted } from "../../../src/frameworks/services/machine/rules/rollout-rules.ts";
import { acceptRestore } from "../../../src/frameworks/services/machine/tasks/restores.ts";
import { restoreView } from "../../../src/frameworks/services/features/routes/machine/leftovers.ts";
import type { Queries } from "../../../src/frameworks/services/machine/views/queries.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { PipelineChange } from "../../../src/sdk/index.ts";
import type { SimCluster } from "../cluster.ts";
import { WORK_COMMAND } from "../world/containers.ts";
import type { WorkCommand } from "../stable/plan.ts";
import type { Instances } from "./instances.ts";
import { definitionOf, type SimService } from "./service-definitions.ts";
import type { ServicesWorkload } from "./services-workload.ts";
import type { BuiltInWorkload } from "./workload.ts";

const SERVICE: SimService = { id: "/work", instances: 3, fields: { cmd: WORK_COMMAND, restartPolicy: "on-failure", backoffSeconds: 1 } };
const FORCE = { force: true, owner: { principal: "" } };

export class WorkWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #commands: readonly WorkCommand[];
  readonly #launched = new Set<string>();
  #releases: number = 0;

  constructor(cluster: SimCluster, services: ServicesWorkload, commands: readonly WorkCommand[]) {
    this.framework = services.framework;
    this.#cluster = cluster;
    this.#commands = commands;
    services.onWrites = (queries, writes) => this.#record(queries, writes);
  }

  begin(): void {
    const { time } = this.#cluster;
    this.framework.newest.request((services) => this.#update(services));
    for (const command of this.#commands)
      time.after(command.at - time.now, () => this.framework.newest.request((services) => this.#give(services, command)));
  }

  /** Does only what the manual leaves to the user, who may have cancelled this service's deployment like any other. */
  poll(isHealed: boolean): void {
    if (!isHealed) return;
    this.framework.newest.request(async (services) => {
      const { machine } = services;
      if (needsUpdate(services)) await this.#update(services);
      else if (machine.read(restoreView).services.some(({ id }) => id === SERVICE.id)) await machine.command(acceptRestore);
    });
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    const view = active?.queries.service(SERVICE.id);
    if (view === undefined) return [`${SERVICE.id} does not exist`];
    const { status, app, counts, ended = 0, deploymentId } = view;
    const isRunning = this.#cluster.running.keys().some((task) => task.startsWith("work."));
    const isDone = deploymentId === undefined && !needsUpdate(active!) && ended === app.instances && !isRunning;
    return isDone ? [] : [`${SERVICE.id} is ${status} with ${ended} ended instances and ${JSON.stringify(counts)}`];
  }

  report(): void {
    const { active } = this.framework.newest;
    const view = active?.queries.service(SERVICE.id);
    if (view === undefined) return;
    const indexes = active!.machine.read(({ services }) => services.get(SERVICE.id)!.record.indexes);
    this.framework.observe("workWanted", { indexes, runVersion: view.runVersion });
  }

  #give(services: Services, { name, target }: WorkCommand): Promise<unknown> {
    if (name === "update") return this.#update(services);
    return name === "restart" ? services.restart(SERVICE.id, FORCE) : services.scale(SERVICE.id, 1 + (target % 4), FORCE);
  }

  #update(services: Services): Promise<unknown> {
    return services.apply(definitionOf(SERVICE, String(++this.#releases), 0), FORCE);
  }

  #record(queries: Queries, writes: readonly PipelineChange[]): void {
    const current = (): string => (queries.isRemoving(SERVICE.id) ? "" : (queries.service(SERVICE.id)?.runVersion ?? ""));
    for (const { key, value } of writes) {
      if (key === keys.service(SERVICE.id)) {
        const indexes = value instanceof Uint8Array ? parse<ServiceRecord>(value).indexes : [];
        this.framework.observe("workDefinition", { indexes, runVersion: current() });
      } else if (key.startsWith(keys.instance("work.")) && value instanceof Uint8Array && !this.#launched.has(key)) {
        this.#launched.add(key);
        const { taskId: task, index, runVersion } = parse<InstanceRecord>(value);
        this.framework.observe("workLaunch", { task, index, runVersion, isCurrent: runVersion === current() });
      }
    }
  }
}

/** After a user has ended a rollout, the ended instances keep their earlier versions. No notice shows that. */
function needsUpdate({ machine }: Services): boolean {
  return machine.read(({ services }) => !services.has(SERVICE.id) || isHalted(services.get(SERVICE.id)!));
}

function parse<T>(value: Uint8Array): T {
  return JSON.parse(Buffer.from(value).toString()) as T;
}
