/** The current HAProxy worker, which is changed without a reload. */
import { randomUUID } from "node:crypto";
import { parseHostPort } from "../core/model/network/host-port.ts";
import type { InstanceCounts, InstanceTotals } from "../core/model/usage-reports.ts";
import { AccessMap } from "./access-lists.ts";
import { type Command, commandsBetween, serversOnlyIn } from "./haproxy/commands.ts";
import { type Control, MAX_SEPARATE_QUERIES, type StatRow, type Stream } from "./haproxy/control.ts";
import { BUSY_RATE } from "./haproxy/keep-alive-config.ts";
import { GRPC_ERRORS_TABLE, UPGRADES_TABLE } from "./haproxy/names.ts";
import { forgetUpgrades, upgradesKey } from "./haproxy/upgrades.ts";
import { KeepAliveServers } from "./keep-alive.ts";
import { instanceOf, type Plan } from "./plan.ts";
import { addInstanceCounts, type Column, countsOf, KeepAliveTraffic, TRAFFIC_COLUMNS, withoutInformational } from "./traffic.ts";
import type { Candidate } from "./write-reuse.ts";

/** A request that waits between two connection attempts still refers to its server, although HAProxy does not count it. */
export const DELETE_AFTER_MS = 30_000;

const backendOf = (path: string): string => path.split("/", 1)[0]!;

export class Worker {
  readonly pid: number;
  plan: Plan;
  readonly #control: Control;
  readonly #access: AccessMap;
  readonly #reads: KeepAliveServers;
  readonly #writes = KeepAliveServers.forWrites();
  readonly #lanes: readonly KeepAliveServers[];
  readonly #keepAliveTraffic = new KeepAliveTraffic();
  readonly #epoch = randomUUID();
  /** By `backend/server`: when a removed server was first seen without connections. */
  readonly #disabled = new Map<string, number | undefined>();
  /** The number of requests of each backend that was idle at the last reading. Its servers need no new reading while that stays. */
  #idleAt: ReadonlyMap<string, number> = new Map();

  constructor(control: Control, pid: number, plan: Plan, reads: KeepAliveServers) {
    this.#control = control;
    this.pid = pid;
    this.plan = plan;
    this.#access = new AccessMap(control, plan.accessLists);
    this.#reads = reads;
    this.#lanes = [reads, this.#writes];
  }

  /** Returns the ids of the services that only a reload can give keep-alive servers. */
  servicesWithoutRoom(): string[] {
    return Array.from(this.#reads.poolsWithoutRoom(this.plan), (slot) => this.plan.backends.get(slot)!.serviceId);
  }

  /** After a rejection, the worker's state is unknown, and it must be replaced. */
  async update(plan: Plan): Promise<void> {
    await this.#access.update(this.plan.accessLists, plan.accessLists);
    await this.#run(commandsBetween(this.plan, plan, this.#disabled));
    for (const lane of this.#lanes) await this.#run(lane.update(plan));
    for (const [server] of serversOnlyIn(plan, this.plan)) this.#disabled.delete(server);
    for (const [server] of serversOnlyIn(this.plan, plan)) this.#disabled.set(server, undefined);
    this.plan = plan;
  }

  async writeCandidates(): Promise<Candidate[]> {
    return Array.from(this.#writes.unapproved(this.plan, await this.#control.requestRates(BUSY_RATE)), ([slot, name, address]) => ({
      ...parseHostPort(address)!,
      slot,
      name,
      site: this.plan.backends.get(slot)!.site,
    }));
  }

  /** After a rejection, the worker must be replaced, as for `update`. */
  approveForWrites(candidates: readonly Candidate[]): Promise<void> {
    return this.#run(this.#writes.approve(this.plan, candidates));
  }

  /** Returns the names of the removed servers that still have connections, and deletes those that have been idle for a while. */
  async drain(now: number): Promise<string[]> {
    const pending = new Set(this.#disabled.keys().filter((path) => this.#disabled.get(path) === undefined));
    const reused = await this.#readKeepAlive(this.#lanes, pending);
    const busy: string[] = [];
    const backends = new Set(pending.values().map(backendOf));
    for (const queried of backends.size > MAX_SEPARATE_QUERIES ? [undefined] : backends) {
      for (const { proxy: backend, server, scur } of await this.#control.stats({ of: "servers", backend: queried, columns: ["scur"] })) {
        const path = `${backend}/${server}`;
        if (!pending.has(path)) continue;
        if (scur > 0 && this.plan.primaries.has(backend)) await this.#control.closeConnections(backend, server);
        if (scur > 0 || reused.has(path)) {
          busy.push(server);
        } else {
          for (const lane of this.#lanes) await this.#run(lane.closeIdle(path));
          this.#disabled.set(path, now);
        }
      }
    }
    await this.#deleteIdle(now);
    return busy;
  }

  /** Returns a row for each backend. */
  async traffic(): Promise<StatRow<Column>[]> {
    const rows = await this.#control.stats({ of: "backends", columns: TRAFFIC_COLUMNS });
    const changed = new Set(rows.filter(({ proxy, stot }) => this.#idleAt.get(proxy) !== stot).map(({ proxy }) => proxy));
    for (const lane of this.#lanes) {
      await this.#readKeepAlive(
        [lane],
        [...lane.instances()].filter((path) => changed.has(backendOf(lane.serverOf(path)!))),
      );
    }
    this.#idleAt = new Map(rows.filter(({ scur }) => scur === 0).map(({ proxy, stot }) => [proxy, stot]));
    return rows.map((row) => this.#keepAliveTraffic.addTo(row));
  }

  /** Returns the requests that this worker has sent to each instance of these services, on their HTTP routes. */
  async instanceTotals(serviceIds: ReadonlySet<string>): Promise<InstanceTotals> {
    const totals = new Map<string, InstanceCounts>();
    let grpcErrors: ReadonlyMap<string, number> | undefined;
    let upgrades: ReadonlyMap<string, number> | undefined;
    for (const [slot, { serviceId, poolKey, servers, isH2c }] of this.plan.backends) {
      if (poolKey === undefined || !serviceIds.has(serviceId)) continue;
      if (isH2c === true) grpcErrors ??= await this.#control.tableCounts(GRPC_ERRORS_TABLE);
      await this.#readKeepAlive(
        this.#lanes,
        servers.keys().map((name) => `${slot}/${name}`),
      );
      for (const row of await this.#control.stats({ of: "servers", backend: slot, columns: TRAFFIC_COLUMNS })) {
        if (!servers.has(row.server)) continue;
        if (row.hrsp_1xx > 0) upgrades ??= await this.#control.tableCounts(UPGRADES_TABLE);
        const final = withoutInformational(row, upgrades?.get(upgradesKey(slot, row.server)));
        const counts = addInstanceCounts(countsOf(final, "slot"), this.#keepAliveTraffic.byInstance.get(`${slot}/${row.server}`));
        totals.set(instanceOf(row.server), addInstanceCounts(totals.get(instanceOf(row.server)), counts));
      }
    }
    return {
      epoch: this.#epoch,
      totals: Array.from(totals, ([id, counts]) => ({ id, ...counts, outcomes: { ...counts.outcomes, grpcErrors: grpcErrors?.get(id) ?? 0 } })),
    };
  }

  /** Returns a function that finds the service of a stream, on the HTTP routes of the current plan. */
  serviceFinder(): (stream: Stream) => string | undefined {
    const { backends } = this.plan;
    const slots = new Map<string, string>();
    for (const lane of this.#lanes) for (const path of lane.instances()) slots.set(lane.serverOf(path)!, backendOf(path));
    return ({ backend, server }) => {
      const planned = backends.get(slots.get(`${backend}/${server}`) ?? backend);
      return planned?.poolKey === undefined ? undefined : planned.serviceId;
    };
  }

  async #deleteIdle(now: number): Promise<void> {
    const count = this.#disabled.size;
    for (const [path, idleSince = now] of this.#disabled) {
      if (now - idleSince < DELETE_AFTER_MS) continue;
      for (const lane of this.#lanes) await this.#run(lane.release(path));
      await this.#control.run({ line: `del server ${path}`, success: /Server deleted|No such server/ }).then(
        () => [this.#disabled, this.#keepAliveTraffic.byInstance].forEach((each) => each.delete(path)),
        () => this.#disabled.set(path, undefined),
      );
      const slot = backendOf(path);
      if (!this.#disabled.has(path)) await this.#control.run(forgetUpgrades(slot, path.slice(slot.length + 1))).catch(() => {});
    }
    for (const lane of this.#lanes) if (this.#disabled.size < count && lane.hasWaitingPools) await this.#run(lane.update(this.plan));
  }

  /** Records the traffic of the keep-alive servers of these instances, given as `slot/name`. Returns those that have requests. */
  async #readKeepAlive(lanes: readonly KeepAliveServers[], paths: Iterable<string>): Promise<Set<string>> {
    const instances = new Map<string, string>();
    for (const path of paths) {
      for (const server of lanes.map((lane) => lane.serverOf(path))) if (server !== undefined) instances.set(server, path);
    }
    const busy = new Set<string>();
    for (const backend of new Set(instances.keys().map(backendOf))) {
      for (const row of await this.#control.stats({ of: "servers", backend, columns: TRAFFIC_COLUMNS })) {
        const path = instances.get(`${backend}/${row.server}`);
        if (path === undefined) continue;
        this.#keepAliveTraffic.record(path, withoutInformational(row));
        if (row.scur > 0) busy.add(path);
      }
    }
    return busy;
  }

  async #run(commands: Iterable<Command>): Promise<void> {
    for (const command of commands) await this.#control.run(command);
  }
}
