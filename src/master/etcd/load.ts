import type { IRangeRequest } from "etcd3";
import type { Row } from "../../core/interfaces/registry.ts";
import type { Call } from "./client.ts";
import { HEAD, META, STORE_ENTRIES, type KeySpace } from "./keys.ts";
import { LoadPlan } from "./load-plan.ts";
import { type Page, readPage } from "./read-page.ts";
import { revision } from "./transactions.ts";

/** Rows asked for at once: enough to make a read of this size, between these bounds. */
const PAGE_BYTES = 4 * 1024 * 1024;
const PAGE_ROWS_MIN = 4;
const PAGE_ROWS_MAX = 4_000;
const PAGE_ROWS_FIRST = 64;
/**
 * In the stores of frameworks, hundreds of the largest values may follow tiny ones, so the previous page says nothing about the next.
 * A page that held them all would not arrive in time, and no master could start. This many take at most 32 MiB.
 */
const STORE_PAGE_ROWS_MAX = 64;
/** A page that is not answered in time is requested again with this many rows. The following pages double from there. */
const RETRY_PAGE_ROWS = 2;

export interface Loaded {
  readonly revision: number;
  readonly headModRevision: number;
  readonly metaModRevision: number;
  readonly clusterId: string;
}

export interface RowSource {
  /** It may repeat the call. */
  readonly send: <T>(call: Call<T>) => Promise<T>;
  /** Reads the member's own data, which needs no quorum. */
  readonly isStale?: boolean;
}

/** Reads all rows as of one revision. Rejects as `send` does. */
export async function loadRows(
  { send, isStale: serializable = false }: RowSource,
  keys: KeySpace,
  onChunk: (rows: readonly Row[]) => void | Promise<void>,
): Promise<Loaded> {
  const first = await send((etcd, options) => etcd.kv.range({ key: keys.key(HEAD), serializable }, options));
  const at = revision(first.header.revision);
  const entries = keys.below(STORE_ENTRIES);
  const plan = new LoadPlan(keys);
  let limit = PAGE_ROWS_FIRST;
  let window = PAGE_ROWS_MAX;
  let metaModRevision = 0;

  const readNextPage = async (): Promise<Page | undefined> => {
    if (plan.next === undefined) return undefined;
    const { start, end } = plan.next;
    const maxRows = start.compare(entries.start) >= 0 && end.compare(entries.end) <= 0 ? STORE_PAGE_ROWS_MAX : PAGE_ROWS_MAX;
    let attempts = 0;
    const nextRequest = (): IRangeRequest => {
      if (attempts++ > 0) window = RETRY_PAGE_ROWS;
      return { key: start, range_end: end, limit: Math.min(limit, maxRows, window), revision: at, serializable };
    };
    const page = await send((etcd, options) => readPage(etcd, nextRequest(), options));
    if (page.rows.length >= window) window *= 2;
    if (page.rows.length > 0) limit = nextLimit(page.rows);
    plan.advance({ keys: page.rows.map(({ key }) => key), count: page.count }, Math.min(limit, maxRows));
    return page;
  };

  let page = await readNextPage();
  while (page !== undefined) {
    // etcd reads the next page while this one is applied. A failure is thrown below, when no chunk is in progress.
    const next = readNextPage();
    next.catch(() => {});
    const rows = page.rows.map(({ key, value }) => ({ key: keys.relative(key), value }));
    const metaIndex = rows.findIndex(({ key }) => key === META);
    if (metaIndex >= 0) metaModRevision = page.rows[metaIndex]!.modRevision;
    if (rows.length > 0) await onChunk(rows);
    page = await next;
  }
  const headModRevision = first.kvs[0] === undefined ? 0 : revision(first.kvs[0].mod_revision);
  return { revision: at, headModRevision, metaModRevision, clusterId: first.header.cluster_id };
}

function nextLimit(page: Page["rows"]): number {
  const bytes = page.reduce((sum, row) => sum + row.key.length + row.value.length, 0);
  return Math.min(PAGE_ROWS_MAX, Math.max(PAGE_ROWS_MIN, Math.floor((PAGE_BYTES * page.length) / bytes)));
}
