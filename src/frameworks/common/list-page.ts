/** Searches, filters, sorts and pages the summaries of services or jobs, so that a browser never loads all of them. */
import { type Health, isUnhealthy } from "../../core/model/workload-health.ts";
import { MesarchError, systemClock } from "../../sdk/index.ts";
import { pacer } from "./machine-runner.ts";

export interface ListPage<Row> {
  readonly rows: readonly Row[];
  /** The number of rows that match. */
  readonly matched: number;
  /** The position of the first row. It is lower than requested if the list has become shorter. */
  readonly offset: number;
}

export interface ListRules<Row> {
  readonly searchIn: (row: Row) => readonly string[];
  /** The keys of the orders, by name. The first order is the default. */
  readonly orders: Readonly<Record<string, (row: Row) => string | number>>;
}

const DEFAULT_LIMIT = 50;
const MAX_LIMIT = 200;

/** Reads the parameters `search`, `status`, `health`, `sort`, `descending`, `offset` and `limit`. `rows` may be lazy, and is read in slices. */
export async function listPage<Row extends { readonly status: string; readonly health: Health }>(
  rows: Iterable<Row>,
  query: URLSearchParams,
  { searchIn, orders }: ListRules<Row>,
): Promise<ListPage<Row>> {
  const [search, status] = [(query.get("search") ?? "").trim().toLowerCase(), query.get("status") ?? ""];
  const health = query.get("health") ?? "";
  const hasHealth = ({ state }: Health): boolean => health === state || (health === "unhealthy" && isUnhealthy(state));
  const sort = query.get("sort") || Object.keys(orders)[0]!;
  if (!Object.hasOwn(orders, sort)) throw new MesarchError("invalid", `the parameter sort must be one of ${Object.keys(orders).join(", ")}`);
  const [wanted, limit] = [count(query, "offset", 0), Math.max(1, Math.min(MAX_LIMIT, count(query, "limit", DEFAULT_LIMIT)))];
  const matching: { readonly key: string | number; readonly row: Row }[] = [];
  const pace = pacer(systemClock);
  for (const row of rows) {
    const isMatch = (status === "" || row.status === status) && searchIn(row).some((text) => text.toLowerCase().includes(search));
    if (isMatch && (health === "" || hasHealth(row.health))) matching.push({ key: orders[sort]!(row), row });
    await pace();
  }
  const direction = query.get("descending") === "true" ? -1 : 1;
  matching.sort((a, b) => direction * (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
  const offset = wanted < matching.length ? wanted : Math.max(0, Math.ceil(matching.length / limit) - 1) * limit;
  return { rows: matching.slice(offset, offset + limit).map(({ row }) => row), matched: matching.length, offset };
}

function count(query: URLSearchParams, name: string, absent: number): number {
  const text = query.get(name) || String(absent);
  if (!/^\d{1,9}$/.test(text)) throw new MesarchError("invalid", `the parameter ${name} must be a whole number`);
  return Number(text);
}
