/**
 * Runs two services that write to host paths, and a third that takes their room. Each needs more than half of a host's memory, so a host
 * has room if it runs none of them. There are as many hosts as services.
 */
import type { Services } from "../../../src/frameworks/services/services.ts";
import { strandedInstances } from "../../checkers/starts.ts";
import type { EventOf } from "../../history/event.ts";
import type { Instances } from "../built-in/instances.ts";
import { definitionOf } from "../built-in/service-definitions.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import type { SimCluster } from "../cluster.ts";
import type { HostPathCommand, HostPathsPlan } from "./plan.ts";

/** It may be replaced on another host. */
const WRITER = "/writer";
/** It waits for its host. */
const FILES = "/files";
/** A constraint names its host. */
const CROWD = "/crowd";
const TARGETS = [WRITER, WRITER, FILES];
const MEMORY_MB = 2_100;
const FORCE = { force: true, owner: { principal: "" } };

export class HostPathsWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #plan: HostPathsPlan;
  #releases: number = 0;
  #crowdedHost: string | undefined;
  /** The writer's task at its latest update. Its successor may wait for that task's host. */
  #updatedTask: string | undefined;
  /** The same holds for each further task, until the update has finished. */
  #isUpdating: boolean = false;

  constructor(framework: Instances<Services>, cluster: SimCluster, plan: HostPathsPlan) {
    this.framework = framework;
    this.#cluster = cluster;
    this.#plan = plan;
  }

  begin(): void {
    for (const id of [WRITER, FILES]) this.#apply(id);
    const { time } = this.#cluster;
    for (const command of this.#plan.commands) time.after(command.at - time.now, () => this.#give(command));
  }

  poll(isHealed: boolean): void {
    const hasStarted = this.#isUpdating && this.#lastStartOf(WRITER)?.task !== this.#updatedTask;
    if (hasStarted && this.framework.newest.active?.queries.service(WRITER)?.status === "running") this.#isUpdating = false;
    if (isHealed) for (const id of [WRITER, FILES]) this.#repair(id);
  }

  unmet(): string[] {
    return strandedInstances(this.#room());
  }

  report(): void {
    this.framework.observe("roomAtEnd", this.#room());
  }

  #give({ name, target }: HostPathCommand): void {
    const id = TARGETS[target % TARGETS.length]!;
    const { newest } = this.framework;
    if (id === WRITER && name === "update") [this.#updatedTask, this.#isUpdating] = [this.#lastStartOf(id)?.task, true];
    if (name === "update") this.#apply(id);
    else if (name === "kill") newest.request((services) => services.kill(services.queries.instances(id).map(({ taskId }) => taskId)));
    else if (name !== "crowd") newest.request((services) => services.scale(id, name === "resume" ? 1 : 0, FORCE));
    else {
      this.#crowdedHost = this.#lastStartOf(id)?.agent;
      if (this.#crowdedHost !== undefined) this.#apply(CROWD);
    }
  }

  #lastStartOf(id: string): { readonly task: string; readonly agent: string } | undefined {
    const start = this.#cluster.history.findLast((event) => event.op === "witnessStart" && isTaskOf(id, event.value.task));
    return start?.op === "witnessStart" ? start.value : undefined;
  }

  #apply(id: string): void {
    const container = { volumes: [{ containerPath: "/files", hostPath: `/srv${id}`, mode: "RW" }] };
    const own = {
      [WRITER]: { container, ...this.#plan.writerFields },
      [FILES]: { container, hostPathPolicy: this.#plan.filesPolicy ?? "wait" },
      [CROWD]: { constraints: [["hostname", "IS", this.#crowdedHost]] },
    }[id];
    const definitions = definitionOf({ id, instances: 1, fields: { mem: MEMORY_MB, ...own } }, String(++this.#releases), 0);
    this.framework.newest.request((services) => services.apply(definitions, FORCE));
  }

  /** Does only what the manual leaves to the user. The other user's commands can cancel any deployment. */
  #repair(id: string): void {
    const queries = this.framework.newest.active?.queries;
    const view = queries?.service(id);
    const isHalted = view?.notices?.some(({ code }) => code === "cancelled") === true;
    if (queries !== undefined && (view === undefined || view.app.instances === 0 || isHalted)) this.#apply(id);
  }

  /** From the hosts and the registry's history, and not from what the framework believes. */
  #room(): EventOf<"roomAtEnd">["value"] {
    const { agents, history, running } = this.#cluster;
    const hosts = agents.map(({ id, host }) => {
      const hasRoom = !host.running.keys().some((task) => [WRITER, FILES, CROWD].some((service) => isTaskOf(service, task)));
      return { agent: id, hasRoom };
    });
    const launches = history
      .flatMap((event) => (event.op === "commit" ? event.value.rows : []))
      .flatMap((row) => (row.table === "task" && row.task) || []);
    const writer = this.#lastStartOf(WRITER);
    const updatedOn = writer !== undefined && (this.#isUpdating || writer.task === this.#updatedTask) ? [writer.agent] : [];
    const instances = [WRITER, FILES].map((service) => ({
      service,
      isRunning: running.keys().some((task) => isTaskOf(service, task)),
      dataOn: service === FILES ? [...new Set(launches.filter(({ task }) => isTaskOf(service, task)).map(({ agent }) => agent))] : updatedOn,
    }));
    return { hosts, instances };
  }
}

function isTaskOf(serviceId: string, taskId: string): boolean {
  return taskId.startsWith(`${serviceId.slice(1)}.`);
}
