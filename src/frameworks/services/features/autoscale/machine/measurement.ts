/** Selects the samples of a service's load that a decision may use, and finds out which are missing. */
import { type Autoscale, DEFAULT_WARMUP_SECONDS } from "../../../definitions/autoscale.ts";
import type { ServiceLoad } from "../../usage/load.ts";
import { staysEnded } from "../../../machine/instances/ended.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { isOutOfContact } from "../../../machine/instances/lifecycle.ts";
import { hasUnreplacedOrphans } from "../../../machine/instances/orphan-traffic.ts";
import type { Service, State } from "../../../machine/state.ts";
import type { Measurement } from "./decision.ts";

export interface Gap {
  readonly reason: string;
  readonly indexes: readonly number[];
}

export interface ServiceMeasurement extends Measurement {
  /** Why it is incomplete. Undefined if instances only have to finish their warm-up. */
  readonly gap: Gap | undefined;
}

/** A takeover or a failed check resets the time since an instance is ready. One that is this much older than its warm-up needs no other. */
const LONGEST_START_MS = 300_000;
/** An instance without a sample counts as starting for this long, also if its warm-up is shorter. */
const FIRST_SAMPLE_MS = 60_000;

export function measure(state: State, service: Service, autoscale: Autoscale, load: ServiceLoad): ServiceMeasurement {
  const instances = [...service.instances.values()].filter(({ record }) => record.stopReason === undefined);
  const ready = instances.filter(({ isReady }) => isReady);
  const warmupMs = 1_000 * (autoscale.warmupSeconds ?? DEFAULT_WARMUP_SECONDS);
  const isWarm = ({ readinessSince, record: { taskId, startedAt = state.now } }: Instance): boolean =>
    state.now >= warmupMs + Math.min(readinessSince, startedAt + LONGEST_START_MS) &&
    (load.cpus.has(taskId) || state.now >= startedAt + FIRST_SAMPLE_MS);
  const warm = autoscale.cpuPercent === undefined ? [] : ready.filter(isWarm);
  const started = new Set(indexesOf(autoscale.cpuPercent === undefined ? ready : warm));
  const starting = occupiedIndexes(service, instances).filter((index) => !started.has(index)).length;
  const cpuPercents = warm.flatMap(({ app, record }) => {
    const cores = load.cpus.get(record.taskId);
    return cores === undefined ? [] : [(100 * cores) / app.cpus];
  });
  const unsampled = warm.filter(({ record }) => !load.cpus.has(record.taskId));
  const requestsPerSecond = autoscale.requestsPerSecond === undefined ? undefined : load.requestsPerSecond;
  const gap =
    gapInInstances(state, service, instances) ??
    gapFor("an agent has not reported the CPU use of an instance", indexesOf(unsampled)) ??
    (autoscale.requestsPerSecond === undefined ? undefined : gapInRequests(load));
  return { cpuPercents, requestsPerSecond, starting, isComplete: gap === undefined && started.size > 0, gap };
}

/** An index whose instance waits for an agent, or has ended for good, has no load that could be missed. */
function occupiedIndexes(service: Service, instances: readonly Instance[]): number[] {
  const waiting = new Set(indexesOf(instances.filter(({ phase }) => phase === "waiting")));
  const launched = new Set(indexesOf(instances.filter(({ phase }) => phase !== "waiting")));
  return service.record.indexes.filter((index) => launched.has(index) || !(waiting.has(index) || staysEnded(service, index)));
}

function gapInInstances(state: State, service: Service, instances: readonly Instance[]): Gap | undefined {
  if (state.subscribedAt === undefined) return { reason: "the services framework has no connection to the masters", indexes: [] };
  if (hasUnreplacedOrphans(state, service.record.id)) return { reason: "instances from before a restore are still running", indexes: [] };
  const ready = new Set(indexesOf(instances.filter(({ isReady }) => isReady)));
  const unreplaced = instances.filter((instance) => isOutOfContact(instance) && !ready.has(instance.record.index));
  return (
    gapFor("the host of an instance does not answer", indexesOf(unreplaced)) ??
    gapFor("no instance is ready", ready.size === 0 ? service.record.indexes : [])
  );
}

function gapInRequests({ requestsPerSecond, departedIngress }: ServiceLoad): Gap | undefined {
  if (requestsPerSecond === undefined) return { reason: "no ingress is running, or one has not reported its requests", indexes: [] };
  if (departedIngress === undefined) return undefined;
  return { reason: `the ingress on ${departedIngress} has stopped reporting, and may still serve requests`, indexes: [] };
}

function gapFor(reason: string, indexes: readonly number[]): Gap | undefined {
  return indexes.length === 0 ? undefined : { reason, indexes };
}

function indexesOf(instances: readonly Instance[]): number[] {
  return instances.map(({ record }) => record.index);
}
