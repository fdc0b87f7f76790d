/** Tracks the connections that HAProxy's workers from before a reload still have to instances. */
import { KEEP_ALIVE_PREFIX, RELAY, SECOND_STEP, SUCCESSOR, TERMINATION } from "./haproxy/names.ts";
import { type Control, MAX_SEPARATE_QUERIES, type StatRow } from "./haproxy/control.ts";
import { TLS_PREFIX } from "./plan.ts";

type Row = StatRow<"scur">;

/** They lead to HAProxy itself. */
const INTERNAL_BACKENDS = new Set([RELAY, SECOND_STEP, SUCCESSOR, TERMINATION]);

export class OldWorkers {
  readonly #control: Control;
  /** By process id. An old worker routes no new request, so only its first reading covers all servers. */
  readonly #busy = new Map<number, readonly Row[]>();
  /** By process id: the `primaries` of its last plan. The slots differ between workers, unlike the backends of public ports. */
  readonly #primaries = new Map<number, ReadonlySet<string>>();

  constructor(control: Control) {
    this.#control = control;
  }

  /** Call it when a reload has replaced the worker. */
  add(pid: number, primaries: ReadonlySet<string>): void {
    this.#primaries.set(pid, primaries);
  }

  /** Returns the names of the removed servers that still have connections. In the backends of `primaries`, it closes those. */
  async drain(pids: readonly number[], isRemoved: (server: string) => boolean, primaries: ReadonlySet<string>): Promise<string[]> {
    for (const byPid of [this.#busy, this.#primaries]) for (const pid of byPid.keys()) if (!pids.includes(pid)) byPid.delete(pid);
    for (const pid of pids) {
      const known = this.#busy.get(pid) ?? (await this.#read(pid));
      const awaited = new Set(known.filter(({ server }) => isRemoved(server)).map(({ proxy }) => proxy));
      const readsAll = awaited.size > MAX_SEPARATE_QUERIES;
      const rows = readsAll ? await this.#read(pid) : known.filter(({ proxy }) => !awaited.has(proxy));
      for (const backend of readsAll ? [] : awaited) rows.push(...(await this.#read(pid, backend)));
      this.#busy.set(pid, rows);
      for (const { proxy, server } of rows) {
        const isPrimary = (proxy.startsWith(TLS_PREFIX) ? this.#primaries.get(pid) : primaries)?.has(proxy) === true;
        if (isPrimary && isRemoved(server)) await this.#control.closeOldConnections(pid, proxy, server);
      }
    }
    return [...this.#busy.values()].flatMap((rows) => rows.map(({ server }) => server).filter(isRemoved));
  }

  async #read(oldWorker: number, backend?: string): Promise<Row[]> {
    const rows = await this.#control.stats({ of: "servers", columns: ["scur"], oldWorker, backend });
    const busy: Row[] = [];
    for (const row of rows.filter(({ proxy, scur }) => scur > 0 && !INTERNAL_BACKENDS.has(proxy))) {
      const isShared = row.proxy.startsWith(KEEP_ALIVE_PREFIX);
      const server = isShared ? await this.#control.instanceBehind(oldWorker, `${row.proxy}/${row.server}`) : row.server;
      if (server !== undefined) busy.push({ ...row, server });
    }
    return busy;
  }
}
