/**
 * Assigns the keep-alive servers of one lane of an HAProxy worker to instances, and keeps the map by which requests find them:
 *
 *     slot-2            2:9f3c…             the number of the pool's instances, and its id
 *     0@slot-2          keepalive-0/s5      the servers that take turns
 *     1@slot-2          keepalive-1/s0
 *     9f3c…             slot-2              for retries
 *     keepalive-0/s5    41d7…_10.0.0.5_80   the instance's name in its slot, for the daemon
 *
 * A pool for which there are too few servers lacks the first entry, so its requests get new connections. Of the last free servers, an
 * owner may take only as many as it leaves to the others.
 *
 * The keys of the writes have `slot-2+` instead of `slot-2`. There, an instance gets a server only after `approve`, and a pool has the
 * first entry only while all its instances have one, so that they keep taking equal turns.
 */
import { hash } from "node:crypto";
import { systemClock } from "../util/async/clock.ts";
import { inTurns } from "../util/async/in-turns.ts";
import type { Command } from "./haproxy/commands.ts";
import { BUSY_RATE, keepAliveServer, type Lane, NO_ADDRESS, READS, SERVERS_PER_BACKEND, WRITE_SERVERS, WRITES } from "./haproxy/keep-alive-config.ts";
import { KEEP_ALIVE_MAP } from "./haproxy/names.ts";
import { SEVERAL_OWNERS } from "./owner-map.ts";
import { isLastResort, type Plan, type PlannedBackend } from "./plan.ts";

export const MIN_SPARE_SERVERS = 256;
const RESERVED_SERVERS = 64;
const POOL_ID_LENGTH = 32;
const TURN_MS = 5;

interface PoolState {
  readonly planned: PlannedBackend;
  /** The names of the instances, in the order of their turns. */
  readonly turns: readonly string[];
  readonly entries: ReadonlyMap<string, string>;
}

/** The addresses of the instances that should have a keep-alive server, by name. */
function instancesOf({ servers, reusesConnections = true, isProtected }: PlannedBackend, lane: Lane = READS): Map<string, string> {
  // If a server leaves a body unread, a client can hide a request for a protected path in it, and read the response on a reused connection.
  const mayReuse = reusesConnections && !(lane === WRITES && isProtected === true);
  return new Map(mayReuse ? servers.entries().filter(([name]) => !isLastResort(name)) : []);
}

function httpPools({ backends }: Plan): [string, PlannedBackend][] {
  return [...backends].filter(([, { poolKey }]) => poolKey !== undefined);
}

function serversNeeded(plan: Plan): number {
  // Each instance is in its slot twice.
  return httpPools(plan).reduce((sum, [, { servers, reusesConnections = true }]) => sum + (reusesConnections ? servers.size / 2 : 0), 0);
}

/** @param taken the number of servers that the owner has gained since the worker's start. */
function mayTake(count: number, taken: number, free: number, { maps }: Plan): boolean {
  const reserved = maps.owners.has(SEVERAL_OWNERS) ? Math.min(RESERVED_SERVERS, Math.max(0, taken + count)) : 0;
  return count === 0 || count + reserved <= free;
}

function addTo(counts: Map<string, number>, owner: string, count: number): void {
  counts.set(owner, (counts.get(owner) ?? 0) + count);
}

export class KeepAliveServers {
  readonly #lane: Lane;
  /** The `slot/name` of the instances that may get writes on reused connections. */
  readonly #approved = new Set<string>();
  /** The address of each server, if it has an instance. */
  readonly addresses: (string | undefined)[];
  /** In the order in which they became free. */
  readonly #free: Set<number>;
  /** By `slot/name`. A removed instance keeps its server until `release`. */
  readonly #assigned = new Map<string, number>();
  readonly #pools = new Map<string, PoolState>();
  /** By slot: the number of servers that it lacks. */
  readonly #waiting = new Map<string, number>();
  /** The owner for whom each server was last taken. */
  readonly #owners: string[] = [];
  /** By owner: the servers that it has gained since the worker's start. */
  readonly #taken = new Map<string, number>();

  private constructor(lane: Lane, count: number) {
    this.#lane = lane;
    this.addresses = Array.from({ length: Math.ceil(count / SERVERS_PER_BACKEND) * SERVERS_PER_BACKEND });
    this.#free = new Set(this.addresses.keys());
  }

  /** Returns the state in which the reads of a worker start. Its files have that state, so the commands are dropped. */
  static async forStart(plan: Plan): Promise<KeepAliveServers> {
    const needed = serversNeeded(plan);
    const servers = new KeepAliveServers(READS, needed + Math.max(MIN_SPARE_SERVERS, needed / 2));
    await inTurns(systemClock, TURN_MS, httpPools(plan), ([slot]) => void servers.#changePool(slot, plan).toArray());
    servers.#taken.clear();
    return servers;
  }

  static forWrites(): KeepAliveServers {
    return new KeepAliveServers(WRITES, WRITE_SERVERS);
  }

  get hasWaitingPools(): boolean {
    return this.#waiting.size > 0;
  }

  /** Yields the slots that would still wait if all removed instances had released their servers. */
  *poolsWithoutRoom(plan: Plan): Generator<string> {
    if (!this.hasWaitingPools) return;
    const taken = new Map(this.#taken);
    let free = this.#free.size;
    for (const [path, index] of this.#assigned) {
      const [slot, name] = path.split("/");
      if (plan.backends.get(slot!)?.servers.has(name!) === true) continue;
      addTo(taken, this.#owners[index]!, -1);
      free++;
    }
    for (const [slot, count] of this.#waiting) {
      const owner = plan.maps.owners.get(slot)!;
      if (mayTake(count, taken.get(owner) ?? 0, free, plan)) {
        addTo(taken, owner, count);
        free -= count;
      } else {
        yield slot;
      }
    }
  }

  *mapEntries(): Generator<[string, string]> {
    for (const { entries } of this.#pools.values()) yield* entries;
    for (const [path, index] of this.#assigned) yield [keepAliveServer(this.#lane, index), path.split("/")[1]!];
  }

  /** Returns `backend/server` for the `slot/name` of an instance. */
  serverOf(path: string): string | undefined {
    const index = this.#assigned.get(path);
    return index === undefined ? undefined : keepAliveServer(this.#lane, index);
  }

  /** The `slot/name` of each instance that has a server. */
  instances(): Iterable<string> {
    return this.#assigned.keys();
  }

  /** Returns the commands that make the same change in the worker. */
  update(plan: Plan): Command[] {
    const commands: Command[] = [];
    for (const [slot, planned] of httpPools(plan)) {
      const before = this.#pools.get(slot)?.planned;
      if (before === undefined && this.#lane === WRITES) continue;
      const isSame =
        before?.servers === planned.servers && before.reusesConnections === planned.reusesConnections && before.isProtected === planned.isProtected;
      if (!isSame || this.#waiting.has(slot)) for (const command of this.#changePool(slot, plan)) commands.push(command);
    }
    for (const slot of this.#pools.keys()) {
      if (!plan.backends.has(slot)) for (const command of this.#changePool(slot, plan)) commands.push(command);
    }
    return commands;
  }

  /** Yields the slot, name and address of each instance of a busy pool that awaits `approve`. `rates` are those of `Control.requestRates`. */
  *unapproved(plan: Plan, rates: ReadonlyMap<string, number>): Generator<[slot: string, name: string, address: string]> {
    const { suffix } = this.#lane;
    for (const [key, rate] of rates) {
      const slot = key.slice(0, key.length - suffix.length);
      const planned = key.endsWith(suffix) ? plan.backends.get(slot) : undefined;
      const instances = planned === undefined ? new Map<string, string>() : instancesOf(planned, this.#lane);
      if (rate < BUSY_RATE * instances.size || instances.size > this.addresses.length) continue;
      for (const [name, address] of instances) if (!this.#approved.has(`${slot}/${name}`)) yield [slot, name, address];
    }
  }

  /** Lets instances of the plan get writes on reused connections. Returns the commands for the worker. */
  approve(plan: Plan, instances: readonly { readonly slot: string; readonly name: string }[]): Command[] {
    const current = instances.filter(({ slot, name }) => plan.backends.get(slot)?.servers.has(name));
    for (const { slot, name } of current) this.#approved.add(`${slot}/${name}`);
    return [...new Set(current.map(({ slot }) => slot))].flatMap((slot) => this.#changePool(slot, plan).toArray());
  }

  /** A change of its address makes HAProxy close the idle connections of a removed instance's server. */
  closeIdle(path: string): Command[] {
    const index = this.#assigned.get(path);
    return index === undefined ? [] : [this.#setAddress(index, undefined)];
  }

  /** Frees the server of a removed instance, after `closeIdle`. */
  release(path: string): Command[] {
    this.#approved.delete(path);
    const index = this.#assigned.get(path);
    if (index === undefined) return [];
    this.#assigned.delete(path);
    this.#free.add(index);
    addTo(this.#taken, this.#owners[index]!, -1);
    return [{ line: `del map ${KEEP_ALIVE_MAP} ${keepAliveServer(this.#lane, index)}` }];
  }

  *#changePool(slot: string, plan: Plan): Generator<Command> {
    const planned = plan.backends.get(slot);
    const owner = plan.maps.owners.get(slot) ?? "";
    const before = this.#pools.get(slot);
    const instances = planned === undefined ? new Map<string, string>() : instancesOf(planned, this.#lane);
    const wanted = instances.size;
    if (this.#lane === WRITES) for (const name of instances.keys()) if (!this.#approved.has(`${slot}/${name}`)) instances.delete(name);
    const unassigned = [...instances.keys()].filter((name) => !this.#assigned.has(`${slot}/${name}`));
    this.#waiting.delete(slot);
    if (!mayTake(unassigned.length, this.#taken.get(owner) ?? 0, this.#free.size, plan)) {
      this.#waiting.set(slot, unassigned.length);
      // The others stay as they are, because a command for each would delay other changes.
      for (const name of unassigned) instances.delete(name);
    }
    const enabled = new Set(before?.turns);
    for (const [name, address] of instances) if (!enabled.has(name)) yield* this.#enable(slot, name, address, owner);

    const turns = nextTurns(before?.turns ?? [], new Set(instances.keys()));
    const entries = planned === undefined ? new Map<string, string>() : this.#entriesOf(slot, planned, turns, wanted);
    for (const [key, value] of entries) {
      const previous = before?.entries.get(key);
      if (previous !== value) yield { line: `${previous === undefined ? "add" : "set"} map ${KEEP_ALIVE_MAP} ${key} ${value}` };
    }
    for (const key of before?.entries.keys() ?? []) if (!entries.has(key)) yield { line: `del map ${KEEP_ALIVE_MAP} ${key}` };
    for (const name of enabled) if (!instances.has(name)) yield { line: `disable server ${this.serverOf(`${slot}/${name}`)}` };
    if (planned === undefined) this.#pools.delete(slot);
    else this.#pools.set(slot, { planned, turns, entries });
  }

  *#enable(slot: string, name: string, address: string, owner: string): Generator<Command> {
    let index = this.#assigned.get(`${slot}/${name}`);
    if (index === undefined) {
      index = this.#free.values().next().value!;
      this.#free.delete(index);
      this.#owners[index] = owner;
      addTo(this.#taken, owner, 1);
      this.#assigned.set(`${slot}/${name}`, index);
      yield { line: `add map ${KEEP_ALIVE_MAP} ${keepAliveServer(this.#lane, index)} ${name}` };
    }
    if (this.addresses[index] !== address) yield this.#setAddress(index, address);
    yield { line: `enable server ${keepAliveServer(this.#lane, index)}` };
  }

  #setAddress(index: number, address: string | undefined): Command {
    this.addresses[index] = address;
    const target = address ?? NO_ADDRESS;
    const colon = target.lastIndexOf(":");
    const ip = target.slice(0, colon).replaceAll(/[[\]]/g, "");
    return {
      line: `set server ${keepAliveServer(this.#lane, index)} addr ${ip} port ${target.slice(colon + 1)}`,
      success: /changed|no need to change/,
    };
  }

  #entriesOf(slot: string, { poolKey }: PlannedBackend, turns: readonly string[], wanted: number): Map<string, string> {
    const id = hash("sha256", poolKey!).slice(0, POOL_ID_LENGTH);
    const key = slot + this.#lane.suffix;
    const entries = new Map(this.#lane === READS ? [[id, slot]] : []);
    for (const [turn, name] of turns.entries()) entries.set(`${turn}@${key}`, this.serverOf(`${slot}/${name}`)!);
    if (turns.length > 0 && turns.length === wanted) entries.set(key, `${turns.length}:${id}`);
    return entries;
  }
}

/** As many instances as possible keep their turns, so that a change of one instance changes few entries. */
function nextTurns(before: readonly string[], names: ReadonlySet<string>): string[] {
  const others = names.difference(new Set(before.slice(0, names.size))).values();
  return Array.from({ length: names.size }, (_, turn) => (names.has(before[turn]!) ? before[turn]! : others.next().value!));
}
