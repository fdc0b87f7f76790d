/** Sums HAProxy's statistics for each service. A new worker counts from zero, so the totals are built from differences. */
import { addCounts, addOutcomes, type InstanceCounts, NO_OUTCOMES } from "../core/model/usage-reports.ts";
import type { StatRow } from "./haproxy/control.ts";
import type { Plan } from "./plan.ts";

const COUNTERS = ["hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx", "hrsp_5xx", "stot", "econ", "eresp", "wretr", "wredis", "cli_abrt"] as const;
export const TRAFFIC_COLUMNS = [...COUNTERS, "scur", "rtime"] as const;

export type Column = (typeof TRAFFIC_COLUMNS)[number];
/** The keys are HAProxy's column names. `rtime` is that of the service's slowest pool. */
export type ServiceTraffic = Record<Column, number>;

/** The number of requests that `rtime` covers. */
const RTIME_SAMPLES = 1_024;
const ZERO = Object.fromEntries(TRAFFIC_COLUMNS.map((column) => [column, 0])) as ServiceTraffic;
const NO_COUNTS: InstanceCounts = { requests: 0, errors: 0, unanswered: 0, outcomes: NO_OUTCOMES };

const responses = (row: ServiceTraffic): number => row.hrsp_1xx + row.hrsp_2xx + row.hrsp_3xx + row.hrsp_4xx + row.hrsp_5xx;

/** A server's `hrsp_1xx` counts informational responses, whereas a backend's has only final ones; see upgrades.ts. */
export function withoutInformational(row: StatRow<Column>, upgrades: number = 0): StatRow<Column> {
  return { ...row, hrsp_1xx: Math.min(row.hrsp_1xx, upgrades) };
}

/**
 * For the row of a server, whose responses are only those that the instance has sent. HAProxy's releases differ in how often `eresp` and
 * `cli_abrt` count an attempt, so the outcomes use neither.
 *
 *     |                                 | the server of a slot             | a keep-alive server        |
 *     | ------------------------------- | -------------------------------- | -------------------------- |
 *     | a failed connection is in       | `wretr`, `wredis` or `econ`      | `wredis` or `econ`         |
 *     | a request that was repeated     | does not occur                   | is in `wretr` and `wredis` |
 *     | `scur` has answered requests    | many: streams and WebSockets     | few                        |
 *
 * The row must have passed `withoutInformational`.
 */
export function countsOf(row: ServiceTraffic, kind: "slot" | "keep-alive"): InstanceCounts {
  const isSlot = kind === "slot";
  const attempts = Math.max(0, row.stot - row.econ - row.wredis + (isSlot ? -row.wretr : row.wretr));
  const answered = responses(row);
  const open = Math.max(0, Math.min(row.scur, attempts - answered));
  const outcomes = { attempts, responses: answered, redirects: row.hrsp_3xx, clientErrors: row.hrsp_4xx, grpcErrors: 0, open };
  return { requests: answered + row.eresp, errors: row.hrsp_5xx, unanswered: row.eresp, outcomes };
}

export function addInstanceCounts(a: InstanceCounts = NO_COUNTS, b: InstanceCounts = NO_COUNTS, sign: 1 | -1 = 1): InstanceCounts {
  return { ...addCounts(a, b, sign), outcomes: addOutcomes(a.outcomes, b.outcomes, sign) };
}

export class Traffic {
  services: ReadonlyMap<string, ServiceTraffic> = new Map();
  /** The same without TCP routes. */
  http: ReadonlyMap<string, ServiceTraffic> = new Map();
  #worker: number | undefined;
  #previous: ReadonlyMap<string, StatRow<Column>> = new Map();

  record(worker: number, { backends }: Plan, rows: readonly StatRow<Column>[]): void {
    const httpRows = rows.filter(({ proxy }) => backends.get(proxy)?.poolKey !== undefined);
    if (worker !== this.#worker) this.#previous = new Map();
    this.services = this.#add(this.services, backends, rows);
    this.http = this.#add(this.http, backends, httpRows);
    this.#worker = worker;
    this.#previous = new Map(rows.map((row) => [row.proxy, row]));
  }

  #add(totals: Traffic["services"], backends: Plan["backends"], rows: readonly StatRow<Column>[]): Traffic["services"] {
    const services = new Map<string, ServiceTraffic>();
    for (const row of rows) {
      const id = backends.get(row.proxy)?.serviceId;
      if (id === undefined) continue;
      const sum = services.get(id) ?? { ...(totals.get(id) ?? ZERO), scur: 0, rtime: 0 };
      const previous = this.#previous.get(row.proxy);
      for (const column of COUNTERS) sum[column] += row[column] - (previous?.[column] ?? 0);
      sum.scur += row.scur;
      sum.rtime = Math.max(sum.rtime, row.rtime);
      services.set(id, sum);
    }
    return services;
  }
}

/** Adds the requests of keep-alive servers to those of their slots. A server's counters continue when it passes to another slot. */
export class KeepAliveTraffic {
  /** By `backend/server`. */
  readonly #previous = new Map<string, ServiceTraffic>();
  readonly #totals = new Map<string, ServiceTraffic>();
  /** By the `slot/name` of an instance. The worker deletes an entry together with that server. */
  readonly byInstance = new Map<string, InstanceCounts>();

  /** `path` is the `slot/name` of the instance that has the server. */
  record(path: string, row: StatRow<Column>): void {
    const slot = path.split("/", 1)[0]!;
    const server = `${row.proxy}/${row.server}`;
    const previous = this.#previous.get(server) ?? ZERO;
    const total = this.#totals.get(slot) ?? { ...ZERO };
    const added = responses(row) - responses(previous);
    // The mean moves as HAProxy's own does.
    const share = Math.min(1, added / Math.max(1, Math.min(RTIME_SAMPLES, responses(total) + added)));
    total.rtime += (row.rtime - total.rtime) * share;
    for (const column of COUNTERS) total[column] += row[column] - previous[column];
    total.scur += row.scur - previous.scur;
    const change = addInstanceCounts(countsOf(row, "keep-alive"), countsOf(previous, "keep-alive"), -1);
    this.byInstance.set(path, addInstanceCounts(this.byInstance.get(path), change));
    this.#previous.set(server, row);
    this.#totals.set(slot, total);
  }

  addTo(row: StatRow<Column>): StatRow<Column> {
    const total = this.#totals.get(row.proxy);
    if (total === undefined) return row;
    const sum = { ...row, scur: row.scur + total.scur };
    for (const column of COUNTERS) sum[column] += total[column];
    sum.rtime = (row.rtime * responses(row) + total.rtime * responses(total)) / Math.max(1, responses(sum));
    // A request that was repeated has been counted by its slot too, and HAProxy has counted its second attempt in two columns.
    return { ...sum, stot: sum.stot - total.wredis, wretr: row.wretr };
  }
}
