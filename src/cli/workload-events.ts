/** `mesarch events --workloads`: the health of each service and job, and then its changes. */
import type { Health, HealthState } from "../core/model/workload-health.ts";
import { delay } from "../util/async/abort.ts";
import { MesarchError } from "../util/base/errors.ts";
import { printable } from "../util/base/printable.ts";
import type { Client } from "./client.ts";
import { readWorkloads } from "./workload-health.ts";

export interface WorkloadEvent {
  readonly type: "service" | "job";
  readonly time: string;
  readonly name: string;
  readonly health: Health;
}

const POLL_MS = 2_000;

export async function* workloadEvents(client: Client, follow: boolean, signal: AbortSignal): AsyncGenerator<WorkloadEvent> {
  const known = { service: new Map<string, HealthState>(), job: new Map<string, HealthState>() };
  const failed = new Set<string>();
  do {
    const { services, jobs } = await readWorkloads(client, true);
    for (const type of ["service", "job"] as const) {
      const reading = type === "service" ? services : jobs;
      if (reading === undefined) continue;
      if ("error" in reading) {
        if (!follow) throw new MesarchError("unavailable", reading.error, { remedy: "See mesarch status." });
        if (!failed.has(type)) client.note(printable(reading.error));
        failed.add(type);
        continue;
      }
      failed.delete(type);
      const changed = reading.workloads.filter(({ name, health }) => known[type].get(name) !== health.state);
      yield* changed.map((workload) => ({ type, time: new Date().toISOString(), ...workload }));
      known[type] = new Map(reading.workloads.map(({ name, health }) => [name, health.state]));
    }
    if (follow) await delay(POLL_MS, signal);
  } while (follow);
}
