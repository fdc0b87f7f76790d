/** Runs the autoscaler and the framework's meter. It stands in for the reports of agents and ingresses, with the load of the plan. */
import { MIN_REPORT_INTERVAL_MS } from "../../../src/core/model/usage-reports.ts";
import { SnapshotCache } from "../../../src/frameworks/common/waiting/snapshot.ts";
import { runAutoscaler } from "../../../src/frameworks/services/features/autoscale/autoscaler.ts";
import type { MachineAccess } from "../../../src/frameworks/services/machine-access.ts";
import { liveIngresses } from "../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import type { State } from "../../../src/frameworks/services/machine/state.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { ServiceLoad } from "../../../src/frameworks/services/features/usage/load.ts";
import { Recorder } from "../../../src/frameworks/services/features/usage/recorder.ts";
import { fitsDemand } from "../../checkers/autoscaling.ts";
import type { ActiveTerm, Instances } from "../built-in/instances.ts";
import type { TaskProcess } from "../built-in/processes.ts";
import { definitionOf } from "../built-in/service-definitions.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import type { SimCluster } from "../cluster.ts";
import { SimOperator } from "./operator.ts";
import { type AutoscalePlan, isWithin } from "./plan.ts";
import { complainingLog, FORCE, repairAfterRestore, termName, unmetOf } from "./shared.ts";

interface Meter {
  readonly usage: Recorder;
  /** By task id, or by `INGRESS`: the last load that was sent to the term, in multiples of one instance's target. */
  readonly sent: Map<string, { readonly at: number; readonly load: number }>;
}

const ID = "/elastic";
const RANGE = { min: 1, max: 6, delayMs: 20_000 };
const TARGET = 50;
const CPUS = 0.1;
const INGRESS = "the ingress";
/** These two have a margin over the framework's limits: a report is valid for 20 s, and an instance may lack its first one for 60 s. */
const VALID_MS = 20_010;
const FIRST_SAMPLE_MS = 60_010;

export class AutoscaleWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #plan: AutoscalePlan;
  readonly #meters = new WeakMap<Services, Meter>();
  #releases: number = 0;
  #resizes: number = 0;

  constructor(framework: Instances<Services>, cluster: SimCluster, plan: AutoscalePlan) {
    this.framework = framework;
    this.#cluster = cluster;
    this.#plan = plan;
    framework.onActive((active) => this.#startTerm(active));
  }

  begin(): void {
    const { time } = this.#cluster;
    this.framework.observe("autoscaleRange", { service: ID, ...RANGE });
    this.#apply();
    for (const at of this.#plan.updates) time.after(at - time.now, () => this.#apply());
    this.#sendReports();
  }

  poll(isHealed: boolean): void {
    if (isHealed) this.framework.newest.request((services) => repairAfterRestore(services, this.#cluster, ID));
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    if (active === undefined) return ["an active instance"];
    const count = countOf(active) ?? 0;
    const unfit = fitsDemand(RANGE, count, this.#demand) ? [] : [`${ID} has ${count} instances for a demand of ${this.#demand}`];
    return [...unfit, ...unmetOf(active, this.#cluster, ID)];
  }

  report(processes: readonly TaskProcess[]): void {
    const { framework } = this;
    for (const { witnessed, environment, startedAt } of processes) {
      if (environment["MARATHON_APP_ID"] !== ID) continue;
      framework.observe("serviceProcess", { ...witnessed, service: ID, release: environment["RELEASE"]!, isBroken: false }, startedAt);
    }
    const queries = framework.newest.active?.queries;
    const app = queries?.definition(ID)?.app;
    if (queries === undefined || app === undefined) return;
    const tasks = queries.instances(ID).map(({ taskId }) => taskId);
    framework.observe("serviceListed", { service: ID, release: app.env["RELEASE"] as string, instances: app.instances, tasks });
    framework.observe("autoscaleSettled", { count: app.instances, demand: this.#demand });
  }

  get #demand(): number {
    return this.#plan.loads.findLast(({ at }) => at <= this.#cluster.time.now)?.demand ?? 0;
  }

  #apply(): void {
    const { min, max, delayMs } = RANGE;
    const autoscale = { min, max, [this.#plan.target]: TARGET, scaleDownDelaySeconds: delayMs / 1_000, warmupSeconds: 0 };
    const fields = { autoscale, cpus: CPUS, portDefinitions: [{ port: 0 }], routes: [{ host: "elastic.example" }] };
    const definition = definitionOf({ id: ID, instances: min, fields }, String(++this.#releases), 0);
    this.framework.newest.request((services) => services.apply(definition, FORCE));
  }

  #startTerm({ framework: services, term, process }: ActiveTerm<Services>): void {
    const meter: Meter = { usage: new Recorder(services, new Map()), sent: new Map() };
    this.#meters.set(services, meter);
    const name = termName(term);
    const count = countOf(services);
    // A term that was frozen while it loaded may have a successor already.
    const isCurrent = name === termName(this.framework.newest.term);
    if (count !== undefined && isCurrent) this.framework.observe("autoscaleTerm", { term: name, count });
    const loadOf = (id: string): ServiceLoad => {
      this.framework.observe("autoscaleReview", { term: name, ...services.machine.read((state) => this.#knownLoad(state, services, meter)) });
      return meter.usage.loadOf(id);
    };
    const operator = new SimOperator(this.#cluster.network, process, term.session);
    void runAutoscaler({
      machine: this.#recordedMachine(services, name),
      load: { loadOf },
      cluster: new SnapshotCache(operator, process.clock, () => !services.isCutOff),
      log: complainingLog(this.framework),
      signal: term.signal,
    });
  }

  /** Records each command that changes the count. */
  #recordedMachine(services: Services, term: string): MachineAccess {
    const { machine } = services;
    const command = async <T>(run: (state: State) => T, needsSpace?: boolean): Promise<T> => {
      let resize: number | undefined;
      const result = await machine.command((state) => {
        const from = countOf(services)!;
        const value = run(state);
        const to = countOf(services)!;
        if (to !== from) this.framework.observe("autoscaleResize", { resize: (resize = ++this.#resizes), term, from, to });
        return value;
      }, needsSpace);
      if (resize !== undefined) this.framework.observe("autoscaleResizeStored", { resize });
      return result;
    };
    return { ...machine, command };
  }

  /** Uses the reports that were sent, and not the framework's meter. */
  #knownLoad(state: State, services: Services, { sent }: Meter): { demand: number; missing: string[] } {
    const loadOf = (source: string): number | undefined => {
      const report = sent.get(source);
      return report !== undefined && this.#cluster.time.now - report.at < VALID_MS ? report.load : undefined;
    };
    if (this.#plan.target === "requestsPerSecond") return { demand: loadOf(INGRESS) ?? 0, missing: loadOf(INGRESS) === undefined ? [INGRESS] : [] };
    const instances = [...state.services.get(ID)!.instances.values()];
    const ready = instances.flatMap(({ isReady, record }) => (isReady && record.stopReason === undefined ? [record] : []));
    const loads = ready.flatMap(({ taskId }) => loadOf(taskId) ?? []);
    if (loads.length === 0) return { demand: 0, missing: ["any instance"] };
    const overdue = ready.filter(({ taskId, startedAt = state.now }) => loadOf(taskId) === undefined && state.now >= startedAt + FIRST_SAMPLE_MS);
    return { demand: Math.min(...loads) * countOf(services)!, missing: overdue.map(({ taskId }) => taskId) };
  }

  /** The load is shared equally by the processes that run. */
  #sendReports(): void {
    const { time, agents } = this.#cluster;
    time.after(MIN_REPORT_INTERVAL_MS, () => this.#sendReports());
    const { active, process } = this.framework.newest;
    const losses = this.#plan.reportLosses.filter((window) => isWithin(window, time.now));
    if (active === undefined || process?.runs !== true || losses.some(({ agent }) => agent === undefined)) return;
    const { usage, sent } = this.#meters.get(active)!;
    const demand = this.#demand;
    const ingresses = active.machine.read(liveIngresses);
    if (ingresses.length > 0) sent.set(INGRESS, { at: time.now, load: demand });
    for (const { host, httpPort, httpsPort } of ingresses) {
      usage.recordTraffic({ host, httpPort, httpsPort, services: [{ id: ID, requestsPerSecond: demand * TARGET, errorsPerSecond: 0 }] });
    }
    const tasksByAgent = agents.map(({ host }) => [...host.running.keys()].filter((task) => task.startsWith(`${ID.slice(1)}.`)));
    const load = demand / tasksByAgent.flat().length;
    for (const [index, agent] of agents.entries()) {
      if (agent.process?.runs !== true || losses.some((loss) => loss.agent === index)) continue;
      const tasks = tasksByAgent[index]!;
      for (const taskId of tasks) sent.set(taskId, { at: time.now, load });
      usage.recordTasks({ agentId: agent.id, tasks: tasks.map((taskId) => ({ taskId, cpus: (load * CPUS * TARGET) / 100 })) });
    }
  }
}

function countOf({ queries }: Services): number | undefined {
  return queries.definition(ID)?.app.instances;
}
