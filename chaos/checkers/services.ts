/** I43 and I44: the services framework neither duplicates nor forgets an instance, and updates keep within their capacities. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { instancesOf } from "./hosts/instances.ts";
import { HostTimeline } from "./hosts/timeline.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Process = EventOf<"serviceProcess">;
type Capacity = EventOf<"serviceCapacity">;

export function services(evidence: Evidence): readonly Verdict[] {
  const processes = Map.groupBy(evidence.of("serviceProcess"), ({ value }) => value.service);
  return [instances(evidence, processes), capacities(evidence, processes)];
}

/** Tested: starts, and services at the end. */
function instances(evidence: Evidence, processes: ReadonlyMap<string, readonly Process[]>): Verdict {
  const tally = new Tally("I43");
  for (const [task, starts] of Map.groupBy(evidence.of("serviceProcess"), ({ value }) => value.task)) {
    tally.tested();
    if (starts.length > 1) tally.violated(`${task} started ${starts.length} times`, ...starts);
  }
  for (const listed of evidence.of("serviceListed")) {
    tally.tested();
    const { service, release, instances: wanted, tasks } = listed.value;
    const running = (processes.get(service) ?? []).filter(({ value }) => value.endedAt === undefined);
    if (running.length !== wanted) tally.violated(`${service} has ${running.length} processes instead of ${wanted}`, listed, ...running);
    for (const process of running) {
      const { task, release: own } = process.value;
      if (!tasks.includes(task)) tally.violated(`${task} runs, but the framework does not list it`, listed, process);
      else if (own !== release) tally.violated(`${task} runs release ${own} instead of ${release}`, listed, process);
    }
    for (const task of tasks) if (!running.some(({ value }) => value.task === task)) tally.violated(`${task} is listed, but does not run`, listed);
  }
  return tally.verdict();
}

/** Tested: starts and stops. */
function capacities(evidence: Evidence, processes: ReadonlyMap<string, readonly Process[]>): Verdict {
  const tally = new Tally("I44");
  for (const capacity of evidence.of("serviceCapacity")) {
    withinMaximum(tally, evidence, capacity);
    aboveMinimum(tally, evidence, capacity, processes.get(capacity.value.service) ?? []);
  }
  return tally.verdict();
}

function withinMaximum(tally: Tally, evidence: Evidence, capacity: Capacity): void {
  const { service, maxTotal, replacesEarly, until = Infinity } = capacity.value;
  const replaced = replacesEarly === true ? replacementTimes(evidence, service) : undefined;
  for (const { history, from } of evidence.branches) {
    const all = history.of("serviceProcess").filter(({ value }) => value.service === service);
    for (const { t, value } of all.filter(({ t }) => t > capacity.t && t >= from && t < until)) {
      tally.tested();
      const running = all.filter((other) => runsAt(other, t) && t < (replaced?.get(other.value.task) ?? Infinity));
      if (running.length > maxTotal) tally.violated(`${value.task} is one of ${running.length} instances, but ${maxTotal} are allowed`, ...running);
    }
  }
}

/** A stop is judged when it is decided, if that is recorded, and again when its signal arrives. */
function aboveMinimum(tally: Tally, evidence: Evidence, capacity: Capacity, all: readonly Process[]): void {
  const { minReady, replacesEarly, startupMs, until = Infinity } = capacity.value;
  const stops = new Map(evidence.of("instanceStopping").map((stop) => [stop.value.task, stop]));
  // A broken instance was never ready, so stopping it takes no capacity away.
  const working = all.filter(({ value }) => !value.isBroken);
  for (const process of working) {
    const { task, signalledAt } = process.value;
    const stop = stops.get(task);
    // An instance that is not ready yet has no clients. An update may replace it while the service recovers from an outage.
    const wasStarting = stop !== undefined && startupMs !== undefined && stop.t < knownToRunAt(evidence, task) + startupMs;
    const judge = (time: number, others: readonly Process[]): void => {
      if (time < Math.max(capacity.t, process.t) || time >= until) return;
      // By default an unreachable instance is given up, and the kill arrives when its agent returns.
      if (replacesEarly === true && evidence.updates(task).some(({ t, value }) => value.state === "TASK_UNREACHABLE" && t <= time)) return;
      tally.tested();
      const ready = others.filter((other) => other !== process && servesAt(other, time));
      if (ready.length >= minReady) return;
      if (wasStarting) tally.exempted("I44: an update stops an instance that was not ready yet");
      else tally.violated(`stopping ${task} left ${ready.length} ready instances instead of ${minReady}`, process, ...ready);
    };
    if (stop !== undefined) {
      // The decision of an earlier term may not have been stored.
      const isStopping = (other?: EventOf<"instanceStopping">): boolean => other?.value.term === stop.value.term && other.t <= stop.t;
      judge(
        stop.t,
        working.filter(({ value }) => !isStopping(stops.get(value.task))),
      );
    }
    if (signalledAt !== undefined) judge(signalledAt, working);
  }
}

/** By task: from this time on it may run beside a replacement, because its host had been silent for long enough or was unreachable. */
function replacementTimes(evidence: Evidence, service: string): Map<string, number> {
  const timeline = new HostTimeline(evidence);
  return new Map(
    instancesOf(evidence, service).map((instance) => {
      const [first] = timeline.replaced(instance).all;
      return [instance.task, Math.min(first?.[0] ?? Infinity, instance.unreachableAt)];
    }),
  );
}

function knownToRunAt(evidence: Evidence, task: string): number {
  return evidence.updates(task).find(({ value }) => value.state === "TASK_RUNNING")?.t ?? Infinity;
}

function runsAt({ t, value }: Process, time: number): boolean {
  return t <= time && time < (value.endedAt ?? Infinity);
}

function servesAt(process: Process, time: number): boolean {
  return runsAt(process, time) && time < (process.value.signalledAt ?? Infinity);
}
