/** Services and cron in a simulated cluster, from their start to their teardown. */
import { Evidence } from "../../checkers/evidence.ts";
import { CanariesWorkload } from "../canaries/workload.ts";
import type { SimCluster } from "../cluster.ts";
import { COPY_SERVICES, GUEST_SERVICES } from "../copies/services.ts";
import { CopiesWorkload } from "../copies/workload.ts";
import { HostPathsWorkload } from "../host-paths/workload.ts";
import { HOST_SERVICES, HostServices } from "../hosts/services.ts";
import { AlertsWorkload } from "../monitoring/alerts-workload.ts";
import { AutoscaleWorkload } from "../monitoring/autoscale-workload.ts";
import { healAt } from "../plan.ts";
import { STABLE_SERVICES } from "../stable/services.ts";
import { StableWorkload } from "../stable/workload.ts";
import type { OperatorsWorld } from "../actors/watchers.ts";
import { CronWorkload } from "./cron-workload.ts";
import { EveryHostWorkload } from "./every-host-workload.ts";
import type { SimIngress } from "./ingress.ts";
import type { Instance, Instances } from "./instances.ts";
import type { BuiltInPlan, UserCommand } from "./plan.ts";
import { processesOf } from "./processes.ts";
import { ReleasesWorkload } from "./releases-workload.ts";
import { SERVICES } from "./service-definitions.ts";
import { ServicesWorkload } from "./services-workload.ts";
import { WorkWorkload } from "./work-workload.ts";
import type { BuiltInWorkload } from "./workload.ts";
import { secondDiskServices } from "../disks/plan.ts";

const START_MS = 200;
/** Both frameworks have an active instance by then. */
const BEGIN_MS = 3_000;
const POLL_MS = 5_000;
/** After healing, a drain may last for 70 s, and an agent that only a backup has becomes unreachable after 75 s. */
const CONVERGENCE_MS = 300_000;

export class BuiltInFrameworks {
  readonly frameworks: readonly Instances[];
  readonly instances: readonly Instance[];
  readonly #cluster: SimCluster;
  readonly #plan: BuiltInPlan;
  readonly #services: ServicesWorkload;
  readonly #hostServices: HostServices | undefined;
  readonly #releases: ReleasesWorkload | undefined;
  readonly #copies: CopiesWorkload | undefined;
  readonly #cron: CronWorkload;
  readonly #workloads: readonly BuiltInWorkload[];
  #stopPolling = (): void => {};

  constructor(world: OperatorsWorld, cluster: SimCluster, plan: BuiltInPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    const hasEpisodes = cluster.plan.zones !== undefined;
    const copied = plan.hasGuests === true ? [...COPY_SERVICES, ...GUEST_SERVICES] : COPY_SERVICES;
    const ordinary = plan.hasStableAddresses === true ? STABLE_SERVICES : SERVICES;
    const definitions = hasEpisodes ? HOST_SERVICES : plan.copies === undefined ? ordinary : copied;
    this.#services = new ServicesWorkload(world, cluster, [...definitions, ...secondDiskServices(cluster.plan)], plan.volumeRetentionMs);
    this.#copies = plan.copies && new CopiesWorkload(cluster, this.#services);
    this.#hostServices = hasEpisodes ? new HostServices(cluster, this.#services) : undefined;
    this.#cron = new CronWorkload(world, cluster.plan);
    this.#releases = plan.releases && new ReleasesWorkload(this.#services.framework, cluster);
    const hasEveryHost = definitions === SERVICES && plan.releases === undefined && cluster.plan.seed % 3 === 2;
    const everyHost = hasEveryHost ? [new EveryHostWorkload(this.#services.framework, cluster)] : [];
    const alerts = plan.alerts === undefined ? [] : [new AlertsWorkload(this.#services.framework, cluster, plan.alerts)];
    const autoscale = plan.autoscale && new AutoscaleWorkload(this.#services.framework, cluster, plan.autoscale);
    const stable = plan.hasStableAddresses === true ? [new StableWorkload(cluster, this.#services)] : [];
    const work = plan.work && new WorkWorkload(cluster, this.#services, plan.work);
    const main = autoscale === undefined ? [this.#releases ?? this.#services, this.#copies ?? work ?? this.#cron, ...everyHost] : [autoscale];
    const hostPaths = plan.hostPaths === undefined ? [] : [new HostPathsWorkload(this.#services.framework, cluster, plan.hostPaths)];
    const canaries = plan.canaries === undefined ? [] : [new CanariesWorkload(this.#services.framework, cluster, plan.canaries)];
    this.#workloads = [...main, ...stable, ...alerts, ...hostPaths, ...canaries];
    this.frameworks = [...new Set(this.#workloads.map(({ framework }) => framework))];
    this.instances = this.frameworks.flatMap(({ all }) => all);
  }

  get ingress(): SimIngress {
    return this.#services.ingress;
  }

  start(): void {
    const { time, agents } = this.#cluster;
    if (this.#hostServices !== undefined) {
      for (const [index, instance] of this.instances.entries()) instance.namedHost = agents[index % agents.length]!.name;
    }
    for (const instance of this.instances) time.after(START_MS, () => instance.start());
    for (const workload of this.#workloads) time.after(BEGIN_MS, () => workload.begin());
    for (const command of this.#plan.commands) time.after(command.at, () => this.#give(command));
    for (const command of this.#plan.releases ?? []) time.after(command.at, () => this.#releases!.give(command));
    for (const command of this.#plan.copies ?? []) time.after(command.at, () => this.#copies!.give(command));
    time.after(BEGIN_MS + POLL_MS, () => this.#poll());
    this.#services.ingress.start();
    this.#hostServices?.start();
  }

  /** Runs the healed cluster until both frameworks have converged, and records the evidence. */
  async finish(): Promise<void> {
    const { time, plan, history, agents } = this.#cluster;
    const deadline = healAt(plan) + CONVERGENCE_MS;
    while (time.now < deadline && this.#workloads.some((workload) => workload.unmet().length > 0)) await time.runUntil(time.now + POLL_MS);
    this.#stopPolling();
    await this.#hostServices?.finish();
    const processes = processesOf(new Evidence([...history]), agents);
    for (const [framework, workloads] of Map.groupBy(this.#workloads, (workload) => workload.framework)) {
      framework.observe("wishes", { of: framework.name, open: workloads.flatMap((workload) => workload.unmet()) });
      for (const workload of workloads) workload.report(processes);
    }
    await time.runUntil(time.now + POLL_MS);
  }

  teardown(): void {
    this.#services.ingress.stop();
    for (const instance of this.instances) instance.kill();
    for (const framework of this.frameworks) {
      framework.observe("disconnected", { framework: framework.name });
      this.#cluster.commandLine.teardown(framework.name);
    }
  }

  #give({ name, target }: UserCommand): void {
    if (name === "runJob" || name === "killJob") this.#cron.give(name, target);
    else this.#services.commands.give(name, target);
  }

  #poll(): void {
    const { time, plan } = this.#cluster;
    for (const workload of this.#workloads) workload.poll(time.now > healAt(plan));
    this.#stopPolling = time.after(POLL_MS, () => this.#poll());
  }
}
