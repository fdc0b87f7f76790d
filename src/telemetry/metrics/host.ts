/** The capacity and load of this host. */
import { cpus, freemem, loadavg, totalmem } from "node:os";

export interface HostLoad {
  readonly cpus: number;
  /** The load averages over 1, 5 and 15 minutes. */
  readonly load: readonly [number, number, number];
  readonly memoryBytes: number;
  readonly freeMemoryBytes: number;
  readonly uptimeSeconds: number;
}

export function hostLoad(): HostLoad {
  const [one = 0, five = 0, fifteen = 0] = loadavg();
  return {
    cpus: cpus().length,
    load: [one, five, fifteen],
    memoryBytes: totalmem(),
    freeMemoryBytes: freemem(),
    uptimeSeconds: process.uptime(),
  };
}

/** Uses the metric names of Mesos. */
export function hostMetrics({ cpus: total, load, memoryBytes, freeMemoryBytes }: HostLoad): [name: string, value: number][] {
  return [
    ["system/cpus_total", total],
    ["system/load_1min", load[0]],
    ["system/load_5min", load[1]],
    ["system/load_15min", load[2]],
    ["system/mem_free_bytes", freeMemoryBytes],
    ["system/mem_total_bytes", memoryBytes],
  ];
}
