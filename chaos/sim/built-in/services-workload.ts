/** Runs the services framework, and compares it with the hosts once the cluster is healed. */
import { features } from "../../../src/frameworks/services/assembly/features.ts";
import { restoreView } from "../../../src/frameworks/services/features/routes/machine/leftovers.ts";
import type { Queries } from "../../../src/frameworks/services/machine/views/queries.ts";
import { Services, servicesInfo } from "../../../src/frameworks/services/services.ts";
import { MesarchError, type PipelineChange } from "../../../src/sdk/index.ts";
import { TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { parseEpoch } from "../../checkers/epochs.ts";
import type { SimCluster } from "../cluster.ts";
import type { OperatorsWorld } from "../actors/watchers.ts";
import { DecisionRecorder } from "./decisions.ts";
import { SimIngress } from "./ingress.ts";
import { type Instance, Instances } from "./instances.ts";
import type { TaskProcess } from "./processes.ts";
import { RoutingTableCopy } from "./routing-table.ts";
import { isHeld, ServiceCommands, tokenOf } from "./service-commands.ts";
import { BROKEN, type SimService } from "./service-definitions.ts";
import { type BuiltInWorkload, writeKeys } from "./workload.ts";

/** Scaled down, so that a small cluster and a short run reach these limits. */
const SETTINGS = { replacementsPerSecond: 2, copyReplacementMs: 25_000, rebalanceDelayMs: 3_000 };
const LOOKUP_MS = 5;
const VOLUME_TOKENS = /[\da-f-]{36}(?=-\d+ on )/g;

export class ServicesWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly commands: ServiceCommands;
  readonly ingress: SimIngress;
  /** Called when the machine has made writes. */
  onWrites: (queries: Queries, writes: readonly PipelineChange[]) => void = () => {};
  /** Called when a term begins to serve. */
  onServing: (services: Services, instance: Instance<Services>) => void = () => {};
  readonly #cluster: SimCluster;
  readonly #services: readonly SimService[];
  /** The times at which each service was seen fully deployed. */
  readonly #restTimes: ReadonlyMap<string, number[]>;
  readonly #restoredAt: number;
  readonly #routingTable = new RoutingTableCopy();

  constructor(world: OperatorsWorld, cluster: SimCluster, definitions: readonly SimService[], volumeRetentionMs: number) {
    this.#services = definitions;
    this.#restTimes = new Map(definitions.map(({ id }) => [id, []]));
    this.#cluster = cluster;
    this.#restoredAt = cluster.plan.faults.find(({ name }) => name === "restoreBackup")?.at ?? Infinity;
    const dnsDomain = cluster.plan.builtIn?.hasStableAddresses === true ? "services.mesarch" : undefined;
    const decisions = new DecisionRecorder();
    this.framework = new Instances(world, servicesInfo, async (term, { log, clock, random }) => {
      const newUuid = (): string => [4, 2, 2, 2, 6].map((bytes) => random.hex(bytes)).join("-");
      const services = await Services.start(term, {
        features,
        log,
        clock,
        newUuid,
        onWrites: (writes, queries) => {
          decisions.record(this.framework, term, writes, queries);
          if (writes.length > 0) this.onWrites(queries, writes);
        },
        settings: { volumeRetentionMs, dnsDomain, ...SETTINGS },
        findTask: (taskId) => new Promise<void>((resolve) => clock.after(LOOKUP_MS, resolve)).then(() => this.#findTask(taskId)),
      });
      this.ingress.watchKills(services);
      this.ingress.recordListing(services, term.generation);
      const instance = this.framework.all.find(({ process }) => process?.clock === clock);
      if (instance !== undefined) this.onServing(services, instance);
      services.subscribe((event) => {
        this.commands.receive(event);
        if (event.type === "instance" && event.change === "readiness") this.#recordNamedVolumes(services, event.instance.serviceId);
      });
      return services;
    });
    this.ingress = new SimIngress(this.framework);
    this.commands = new ServiceCommands(this.framework, definitions, () => cluster.time.now);
  }

  begin(): void {
    for (const service of this.#services) this.framework.newest.request((services) => this.commands.update(services, service));
  }

  poll(isHealed: boolean): void {
    if (!isHealed) writeKeys(this.framework, (services, key) => services.putSecret("", key, Uint8Array.of(1)));
    for (const service of this.#services) {
      this.framework.newest.request(async (services) => {
        this.#routingTable.compare(services, service.id);
        this.#recordNamedVolumes(services, service.id);
        if (this.#problemOf(services, service) === undefined) this.#restTimes.get(service.id)!.push(this.#cluster.time.now);
        else if (isHealed) await this.#repair(services, service);
      });
    }
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    if (active === undefined) return ["an active instance"];
    return [
      ...this.#services.flatMap((service) => this.#problemOf(active, service) ?? []),
      ...this.#leakedVolumes(active),
      ...this.#routingTable.errors,
    ];
  }

  report(processes: readonly TaskProcess[]): void {
    const { framework } = this;
    const queries = framework.newest.active?.queries;
    if (queries !== undefined) framework.observe("frameworkRead", { framework: framework.name, keys: queries.secretNames("") });
    for (const service of this.#services) {
      const own = processes.filter(({ environment }) => environment["MARATHON_APP_ID"] === service.id);
      for (const { witnessed, environment, startedAt } of own) {
        const { RELEASE: release = "", MESARCH_INSTANCE_INDEX: index } = environment;
        const value = { ...witnessed, service: service.id, release, index: Number(index), isBroken: release.endsWith(BROKEN) };
        framework.observe("serviceProcess", value, startedAt);
      }
      this.#reportCapacity(service, own);
      const app = queries?.definition(service.id)?.app;
      if (queries === undefined || app === undefined) continue;
      const tasks = queries.instances(service.id).map(({ taskId }) => taskId);
      framework.observe("serviceListed", { service: service.id, release: app.env["RELEASE"] as string, instances: app.instances, tasks });
    }
  }

  /** A notice names a volume by its id, or by its version if it is kept. */
  #recordNamedVolumes({ queries }: Services, service: string): void {
    if (this.#cluster.time.now < this.#restoredAt) return;
    for (const { message, indexes } of queries.service(service)?.notices ?? []) {
      const removals = queries.removals(service).filter(({ version }) => message.includes(version));
      const kept = removals.flatMap(({ version }) => queries.removal(service, version)!.volumes.map(tokenOf));
      for (const volume of [...(message.match(VOLUME_TOKENS) ?? []), ...kept]) {
        for (const index of indexes) this.framework.observe("volumeNamed", { service, index, volume });
      }
    }
  }

  /** Stands for the masters' response. */
  #findTask(taskId: string): TaskView {
    const { agents, server } = this.#cluster;
    const record = server.mirror.tasks.find(({ info }) => info?.taskId?.value === taskId);
    if (record === undefined) throw new MesarchError("not_found", `there is no task ${taskId}`);
    return TaskView.fromPartial({ record, agentAddress: `${agents.find(({ id }) => id === record.agentId)?.name}:6051` });
  }

  /** The bounds hold from each time of rest until the service next loses an instance to a fault or an operator. */
  #reportCapacity({ id, capacity }: SimService, processes: readonly TaskProcess[]): void {
    if (capacity === undefined) return;
    const losses = [...processes.flatMap(({ loss }) => loss ?? []), ...this.#restores()];
    let until = 0;
    for (const time of this.#restTimes.get(id)!) {
      if (time < until) continue;
      until = Math.min(...losses.filter((loss) => loss.until >= time).map(({ from }) => from));
      if (until > time) this.framework.observe("serviceCapacity", { service: id, ...capacity, ...(until < Infinity && { until }) }, time);
    }
  }

  /** The framework keeps its old state from a restore until its first term in the new generation. */
  #restores(): { readonly from: number; readonly until: number }[] {
    const { history } = this.#cluster;
    return history
      .filter(({ op }) => op === "restored")
      .map(({ t, seq }) => {
        const epoch = history.find((event) => event.seq > seq && event.op === "commit")?.epoch;
        const generation = epoch === undefined ? Infinity : parseEpoch(epoch).generation;
        const terms = history.filter((event) => event.op === "frameworkTerm");
        const next = terms.find(({ value }) => value.framework === this.framework.name && value.generation! >= generation);
        return { from: t, until: next?.t ?? Infinity };
      });
  }

  #problemOf({ queries }: Services, { id }: SimService): string | undefined {
    const view = queries.service(id);
    if (view === undefined) return `${id} does not exist`;
    const { status, app, counts, waiting, notices = [] } = view;
    const listed = queries.instances(id).map(({ taskId }) => taskId);
    if (view.deploymentId !== undefined || counts.updated !== app.instances || listed.length !== app.instances) {
      return `${id} is ${status} with ${JSON.stringify(counts)}: ${[...waiting, ...notices].map(({ message }) => message).join(", ")}`;
    }
    const running = new Set(this.#cluster.running.keys().filter((task) => task.startsWith(`${id.slice(1)}.`)));
    const different = [...running.symmetricDifference(new Set(listed))];
    if (different.length > 0) return `${id} and the hosts disagree about ${different.join(", ")}`;
    return undefined;
  }

  /** Does only what the manual leaves to the user. The framework must finish every other rollout by itself. */
  async #repair(services: Services, service: SimService): Promise<unknown> {
    const { queries } = services;
    const view = queries.service(service.id);
    const isHalted = view?.notices?.some(({ code }) => code === "cancelled") === true;
    if (view === undefined || isHalted || (view.app.env["RELEASE"] as string).endsWith(BROKEN)) return this.commands.update(services, service);
    if (isHeld(services, service.id)) return this.commands.accept(services, service.id);
    const holder = view.app.volumesFrom;
    if (holder !== undefined && queries.definition(holder)?.app.instances === 0) return this.commands.scale(services, holder, 1);
    // A rollback keeps a number of instances that may not fit.
    if (view.app.instances > service.instances) return this.commands.scale(services, service.id, service.instances);
    // A backup can have agents and volumes that no longer exist.
    if (this.#restoredAt === Infinity) return;
    const { machine } = services;
    if (machine.read(restoreView).services.some(({ id }) => id === service.id)) return this.commands.acceptRestore(services);
    const stuck = view.waiting.flatMap(({ code, indexes }) => (code === "volume" ? indexes : []));
    const missing = queries
      .volumes(service.id)
      .find(({ index, persistenceId }) => stuck.includes(index) && !this.#storedVolumes().includes(persistenceId));
    if (missing !== undefined) return this.commands.wipe(services, service.id, missing);
    const unreachable = queries.instances(service.id).find(({ phase }) => phase === "unreachable");
    return unreachable && services.kill([unreachable.taskId]);
  }

  /** Only a restore may leave volumes that the framework has no record of. */
  #leakedVolumes({ queries, machine }: Services): string[] {
    if (this.#restoredAt !== Infinity) return [];
    const kept = queries.removals().flatMap(({ app, version }) => queries.removal(app.id, version)!.volumes);
    const known = new Set([...kept, ...this.#services.flatMap(({ id }) => queries.volumes(id))].map(({ persistenceId }) => persistenceId));
    const isCopy = (persistenceId: string): boolean => machine.read(({ copies }) => copies.writers.has(tokenOf({ persistenceId })));
    return this.#storedVolumes().flatMap((id) => (known.has(id) || isCopy(id) ? [] : [`volume ${id} belongs to no service`]));
  }

  /** The ids of the volumes that the registry has for the agents that exist now. */
  #storedVolumes(): string[] {
    const { agents, server } = this.#cluster;
    return agents.flatMap(({ id }) => {
      const row = server.get(`a/${id}`);
      const resources = (row && AgentRecord.decode(row.value).reservations?.resources) ?? [];
      return resources.flatMap(({ disk }) => disk?.persistence?.id ?? []);
    });
  }
}
