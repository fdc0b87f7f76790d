/** Keeps the latest reports of agents and ingresses during one term, and sums them for a service. It does no I/O. */
import {
  MAX_REPORT_INTERVAL_MS,
  MIN_REPORT_INTERVAL_MS,
  type ReportResponse,
  type ServiceRates,
  type TaskUsage,
  type TaskUsageReport,
  type TrafficReport,
} from "../../../../core/model/usage-reports.ts";
import type { Instance } from "../../machine/instances/instance-state.ts";
import { areIngressesKnown, liveIngresses } from "../routes/machine/ingresses.ts";
import { DEPARTED_MS, departedEarlier, ingressKey } from "../routes/machine/known-ingresses.ts";
import { RoutingState } from "../routes/machine/routing-state.ts";
import type { Service, State } from "../../machine/state.ts";
import { recordVolumeUsage } from "../../machine/volumes/volume-usage.ts";
import type { Sample } from "./history.ts";
import type { ServiceLoad } from "./load.ts";

interface Expiring {
  readonly expiresAt: number;
}

type RatesById = ReadonlyMap<string, ServiceRates>;

/** The intervals grow so that the framework gets at most this much from all agents, and from all ingresses. */
const REPORTS_PER_SECOND = 50;
const ENTRIES_PER_SECOND = 4_000;
/** A report stays valid for two intervals and this time, so that one lost report leaves no gap. */
const GRACE_MS = 10_000;
/** A total over the instances is unknown if a larger share of them lacks a report. */
const MAX_MISSING_SHARE = 0.1;
const MAX_DEPARTED = 16;

export class Meter {
  readonly #tasks = new WeakMap<Instance, TaskUsage & Expiring>();
  /** By `ingressKey`. */
  readonly #traffic = new Map<string, { readonly host: string; readonly rates: RatesById } & Expiring>();

  /** Ignores the tasks that are not instances on this agent. */
  recordTasks(state: State, { agentId, tasks }: TaskUsageReport): ReportResponse {
    const intervalMs = agentInterval(state);
    const expiresAt = state.now + validFor(intervalMs);
    for (const { volumes = [], openPorts, ...usage } of tasks) {
      const instance = state.instances.byTaskId.get(usage.taskId);
      if (instance?.record.launch?.agentId !== agentId) continue;
      this.#tasks.set(instance, { ...usage, expiresAt });
      instance.openPorts = openPorts;
      recordVolumeUsage(state, instance, volumes);
    }
    return { intervalMs };
  }

  /** Ignores an ingress that does not follow the routing table, which bounds their number. */
  recordTraffic(state: State, report: TrafficReport): ReportResponse {
    const live = liveIngressKeys(state);
    const intervalMs = intervalFor(live.size, live.size * state.of(RoutingState).claimsByService.size);
    for (const [key, { expiresAt }] of this.#traffic) {
      const isForgotten = expiresAt + DEPARTED_MS <= state.now || this.#traffic.size > live.size + MAX_DEPARTED;
      if (isForgotten && !live.has(key)) this.#traffic.delete(key);
    }
    if (live.has(ingressKey(report))) {
      const rates = new Map<string, ServiceRates>();
      for (const each of report.services) if (state.services.has(each.id)) rates.set(each.id, each);
      this.#traffic.set(ingressKey(report), { host: report.host, rates, expiresAt: state.now + validFor(intervalMs) });
    }
    return { intervalMs };
  }

  loadOf(state: State, serviceId: string): ServiceLoad {
    const cpus = new Map<string, number>();
    for (const [taskId, instance] of state.services.get(serviceId)?.instances ?? []) {
      const used = isRunning(instance) ? this.#usageOf(state, instance)?.cpus : undefined;
      if (used !== undefined) cpus.set(taskId, used);
    }
    const requestsPerSecond = totalRate(state, this.currentTraffic(state), serviceId, "requestsPerSecond");
    const live = liveIngressKeys(state);
    const departed = this.#traffic.entries().find(([key, { rates }]) => !live.has(key) && (rates.get(serviceId)?.requestsPerSecond ?? 0) > 0);
    const departedIngress = departed?.[1].host ?? departedEarlier(state);
    return { cpus, requestsPerSecond, ...(departedIngress !== undefined && { departedIngress }) };
  }

  /** Returns the rates of each live ingress, or undefined if no ingress is live or one has not reported recently. */
  currentTraffic(state: State): RatesById[] | undefined {
    const reports = Array.from(liveIngressKeys(state), (key) => this.#traffic.get(key));
    const isComplete = areIngressesKnown(state) && reports.length > 0 && reports.every((report) => (report?.expiresAt ?? 0) > state.now);
    return isComplete ? reports.map((report) => report!.rates) : undefined;
  }

  /** `traffic` is the result of `currentTraffic`. */
  sampleOf(state: State, service: Service, traffic: readonly RatesById[] | undefined): Sample {
    const { id } = service.record;
    const running = [...service.instances.values()].filter(isRunning);
    const dueBefore = state.now - validFor(agentInterval(state));
    const total = (field: "cpus" | "memoryBytes"): number | undefined => {
      let [sum, measured, missing] = [0, 0, 0];
      for (const instance of running) {
        const value = this.#usageOf(state, instance)?.[field];
        if (value !== undefined) [sum, measured] = [sum + value, measured + 1];
        else if ((instance.record.startedAt ?? 0) < dueBefore) missing += 1;
      }
      const isUnknown = (measured === 0 && service.instances.size > 0) || missing > MAX_MISSING_SHARE * running.length;
      return isUnknown ? undefined : sum;
    };
    return {
      cpus: total("cpus"),
      memoryBytes: total("memoryBytes"),
      requestsPerSecond: totalRate(state, traffic, id, "requestsPerSecond"),
      errorsPerSecond: totalRate(state, traffic, id, "errorsPerSecond"),
      instances: running.length,
    };
  }

  #usageOf({ now }: State, instance: Instance): TaskUsage | undefined {
    const usage = this.#tasks.get(instance);
    return usage !== undefined && usage.expiresAt > now ? usage : undefined;
  }
}

/** Returns the rate of the requests on which a service hangs. It is 0 if the service has never answered, because that may be its purpose. */
export function hangingRate(traffic: readonly RatesById[] | undefined, id: string): number {
  const hangs = (traffic ?? []).flatMap((rates) => rates.get(id)?.hang ?? []);
  return hangs.some(({ hasAnswered }) => hasAnswered) ? hangs.reduce((sum, hang) => sum + hang.unansweredPerSecond, 0) : 0;
}

function isRunning({ record, silence, unreachableSince }: Instance): boolean {
  return record.startedAt !== undefined && silence === undefined && unreachableSince === undefined;
}

function totalRate(
  state: State,
  traffic: readonly RatesById[] | undefined,
  id: string,
  field: "requestsPerSecond" | "errorsPerSecond",
): number | undefined {
  const hasRoutes = state.of(RoutingState).claimsByService.has(id);
  return hasRoutes ? traffic?.reduce((sum, rates) => sum + (rates.get(id)?.[field] ?? 0), 0) : undefined;
}

/** A daemon that has restarted is listed twice for a while, with one key. */
function liveIngressKeys(state: State): Set<string> {
  return new Set(liveIngresses(state).map(ingressKey));
}

function agentInterval({ instances }: State): number {
  return intervalFor(instances.byAgent.size, instances.byTaskId.size);
}

function intervalFor(reporters: number, entries: number): number {
  const ms = Math.ceil(1_000 * Math.max(reporters / REPORTS_PER_SECOND, entries / ENTRIES_PER_SECOND));
  return Math.min(MAX_REPORT_INTERVAL_MS, Math.max(MIN_REPORT_INTERVAL_MS, ms));
}

function validFor(intervalMs: number): number {
  return 2 * intervalMs + GRACE_MS;
}
