/**
 * The usage of services during one term: it takes the reports, and adds a sample to each service's history every few seconds.
 *
 * Every history has the same size, so the cost depends only on the number of services. These figures are from one run on synthetic services,
 * with Node 24 on two AMD EPYC cores. A service takes 6 KB of memory, 7.8 KB in the file, and 170 bytes in each copy to a standby.
 * A report of 50 instances takes 0.09 ms of CPU time, and a sample of 10,000 services with 40,000 instances takes 66 ms, in slices of 4 ms.
 */
import type { ReportResponse, TaskUsageReport, TrafficReport } from "../../../../core/model/usage-reports.ts";
import { delay } from "../../../../util/async/abort.ts";
import { inTurns } from "../../../../util/async/in-turns.ts";
import { TURN_MS } from "../../../common/steps.ts";
import type { MachineAccess } from "../../machine-access.ts";
import type { Service } from "../../machine/state.ts";
import { countRequests } from "../canary/counting.ts";
import { FailingRequestsWatch, storeFailingRequests } from "./failing-requests.ts";
import { History, type Sample, SAMPLE_MS } from "./history.ts";
import type { LoadSource, ServiceLoad } from "./load.ts";
import { hangingRate, Meter } from "./meter.ts";
import type { UsageView } from "./usage-view.ts";

export interface RecordedServices {
  readonly machine: Pick<MachineAccess, "clock" | "read" | "command">;
  /** While it is set, another instance may be the active one, and this one does not know which instances run. */
  readonly isCutOff: boolean;
}

export class Recorder implements LoadSource {
  readonly #services: RecordedServices;
  readonly #read: MachineAccess["read"];
  /** By service id. They outlast the term. */
  readonly #histories: Map<string, History>;
  readonly #meter = new Meter();
  readonly #failingRequests = new FailingRequestsWatch();
  /** The version up to which each history has the rollouts. */
  readonly #markedVersions = new WeakMap<History, string>();

  constructor(services: RecordedServices, histories: Map<string, History>) {
    this.#services = services;
    this.#read = services.machine.read;
    this.#histories = histories;
  }

  recordTasks(report: TaskUsageReport): ReportResponse {
    return this.#read((state) => this.#meter.recordTasks(state, report));
  }

  recordTraffic(report: TrafficReport): ReportResponse {
    return this.#read((state) => {
      const response = this.#meter.recordTraffic(state, report);
      const countInstancesOf = countRequests(state, report, response.intervalMs);
      return { ...response, ...(countInstancesOf.length > 0 && { countInstancesOf }) };
    });
  }

  hasInstancesOn(agentId: string): boolean {
    return this.#read(({ instances }) => instances.byAgent.get(agentId).size > 0);
  }

  loadOf(serviceId: string): ServiceLoad {
    return this.#read((state) => this.#meter.loadOf(state, serviceId));
  }

  view(serviceId: string): UsageView | undefined {
    return this.#read(({ services, now }) => {
      const service = services.get(serviceId);
      return service && this.#historyOf(service, now).view(now);
    });
  }

  /** Resolves after the signal has fired. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#services.machine;
    while (!signal.aborted) {
      if (!this.#services.isCutOff) await this.#sampleAll(signal);
      // A timer can fire a little early, which would put two samples into one period.
      const pauseMs = this.#read(({ now }) => SAMPLE_MS - (now % SAMPLE_MS) + 2);
      await delay(pauseMs, signal, clock).catch(() => {});
    }
  }

  async #sampleAll(signal: AbortSignal): Promise<void> {
    const { clock } = this.#services.machine;
    const traffic = this.#read((state) => this.#meter.currentTraffic(state));
    const services = this.#read((state) => state.services);
    await inTurns(clock, TURN_MS, services.values(), (service) => {
      if (signal.aborted) return;
      const [sample, now] = this.#read((state) => [this.#meter.sampleOf(state, service, traffic), state.now] as const);
      this.#add(service, sample, hangingRate(traffic, service.record.id), now);
    });
    if (!signal.aborted) for (const id of this.#histories.keys()) if (!services.has(id)) this.#histories.delete(id);
  }

  #add(service: Service, sample: Sample, hangingPerSecond: number, now: number): void {
    this.#historyOf(service, now).add(sample, now);
    const failing = this.#failingRequests.judge(service, sample, hangingPerSecond, now);
    if (failing === service.record.failingRequests) return;
    // If the term has ended, its successor judges again.
    this.#services.machine.command((state) => storeFailingRequests(state, service, failing)).catch(() => {});
  }

  /** Returns the history with all rollouts so far. That of an earlier service with the same id is dropped. */
  #historyOf(service: Service, now: number): History {
    const { id, owner, createdAt = "", version } = service.record;
    const key = `${createdAt} ${owner.principal}`;
    // A new history begins one sample early, so that it includes the first rollout.
    if (this.#histories.get(id)?.key !== key) this.#histories.set(id, new History(key, now - SAMPLE_MS));
    const history = this.#histories.get(id)!;
    if (this.#markedVersions.get(history) !== version) markRollouts(history, service);
    this.#markedVersions.set(history, version);
    return history;
  }
}

/** A rollout is a version that runs something else than the last one did, which includes restarts and rollbacks. */
function markRollouts(history: History, { versions }: Service): void {
  for (const { version, runVersion } of versions.values()) {
    const [at, runVersionAt] = [Date.parse(version), Date.parse(runVersion)];
    const last = history.rollouts.at(-1);
    const isRollout = last === undefined ? at === runVersionAt : at > last[0] && runVersionAt !== last[1];
    if (isRollout) history.addRollouts([[at, runVersionAt]]);
  }
}
