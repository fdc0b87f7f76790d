/** I43 and I44: the services framework neither duplicates nor forgets an instance, and updates keep within their capacities. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { instancesOf } from "./hosts/instances.ts";
import { Periods } from "./hosts/periods.ts";
import { HostTimeline } from "./hosts/timeline.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Process = EventOf<"serviceProcess">;

/** An instance is stopped 2 s after its replacement is ready. So a younger replacement was not ready when the stop was decided. */
const MIN_READY_AGE_MS = 1_000;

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
  // After a restore, the instances that the backup does not know run beside their replacements.
  const restoredAt = evidence.of("restored")[0]?.t ?? Infinity;
  for (const capacity of evidence.of("serviceCapacity")) {
    const { service, minReady, maxTotal, replacesEarly, until = Infinity } = capacity.value;
    const all = processes.get(service) ?? [];
    const replaced = replacesEarly === true ? replacementTimes(evidence, service) : undefined;
    for (const process of all) {
      const { task, signalledAt, isBroken } = process.value;
      if (process.t > capacity.t && process.t < Math.min(restoredAt, until)) {
        tally.tested();
        const running = all.filter((other) => runsAt(other, process.t) && process.t < (replaced?.get(other.value.task) ?? Infinity));
        if (running.length > maxTotal) tally.violated(`${task} is one of ${running.length} instances, but ${maxTotal} are allowed`, ...running);
      }
      if (signalledAt === undefined || signalledAt < capacity.t || signalledAt >= until) continue;
      // A broken instance was never ready, so stopping it takes no capacity away.
      if (isBroken) continue;
      // By default an unreachable instance is given up, and the kill arrives when its agent returns.
      if (replacesEarly === true && evidence.updates(task).some(({ t, value }) => value.state === "TASK_UNREACHABLE" && t < signalledAt)) continue;
      tally.tested();
      const ready = all.filter((other) => other !== process && isReadyAt(other, signalledAt));
      if (ready.length < minReady) tally.violated(`stopping ${task} left ${ready.length} ready instances instead of ${minReady}`, process, ...ready);
    }
  }
  return tally.verdict();
}

/** By task: from this time on it may run beside a replacement, because its host had been silent for long enough or was unreachable. */
function replacementTimes(evidence: Evidence, service: string): Map<string, number> {
  const timeline = new HostTimeline(evidence);
  return new Map(
    instancesOf(evidence, service).map(({ task, host, launchedAt, unreachableAt }) => {
      const [first] = timeline.replaceable(host).and(Periods.between(launchedAt, unreachableAt)).all;
      return [task, first?.[0] ?? unreachableAt];
    }),
  );
}

function runsAt({ t, value }: Process, time: number): boolean {
  return t <= time && time < (value.endedAt ?? Infinity);
}

function isReadyAt({ t, value }: Process, time: number): boolean {
  return !value.isBroken && t + MIN_READY_AGE_MS <= time && time < (value.signalledAt ?? value.endedAt ?? Infinity);
}
