/** Sums HAProxy's statistics for each service. A new worker counts from zero, so the totals are built from differences. */
import type { StatRow } from "./haproxy/control.ts";
import type { Plan } from "./plan.ts";

const COUNTERS = ["hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx", "hrsp_5xx", "stot", "econ", "eresp", "wretr", "wredis"] as const;
export const TRAFFIC_COLUMNS = [...COUNTERS, "scur", "rtime"] as const;

type Column = (typeof TRAFFIC_COLUMNS)[number];
/** The keys are HAProxy's column names. `rtime` is that of the service's slowest pool. */
export type ServiceTraffic = Record<Column, number>;

const ZERO = Object.fromEntries(TRAFFIC_COLUMNS.map((column) => [column, 0])) as ServiceTraffic;

export class Traffic {
  services: ReadonlyMap<string, ServiceTraffic> = new Map();
  #worker: number | undefined;
  #previous: ReadonlyMap<string, StatRow<Column>> = new Map();

  record(worker: number, { backends }: Plan, rows: readonly StatRow<Column>[]): void {
    const services = new Map<string, ServiceTraffic>();
    for (const row of rows) {
      const id = backends.get(row.proxy)?.serviceId;
      if (id === undefined) continue;
      const sum = services.get(id) ?? { ...(this.services.get(id) ?? ZERO), scur: 0, rtime: 0 };
      const previous = worker === this.#worker ? this.#previous.get(row.proxy) : undefined;
      for (const column of COUNTERS) sum[column] += row[column] - (previous?.[column] ?? 0);
      sum.scur += row.scur;
      sum.rtime = Math.max(sum.rtime, row.rtime);
      services.set(id, sum);
    }
    this.services = services;
    this.#worker = worker;
    this.#previous = new Map(rows.map((row) => [row.proxy, row]));
  }
}
