/**
 * Divides waiting tasks among zones and hosts: each goes to the zone with the fewest tasks, and there to the host with the fewest.
 *
 * The result names no hosts, so that a task never waits for one while an equally good one is offered. A slot is a zone and the load
 * of a host in it. Example: zone A has two hosts with 1 and 0 tasks, and zone B has one with 0. Three more tasks get the slots
 * (B, 0), (A, 0) and (B, 1). Offers can fill them in any order, and the host in A that already has a task matches none.
 */
import { Deadlines as PriorityQueue } from "../../../core/deadlines.ts";

/** The load of one task. A task that is leaving adds 1, and all of those together stay below this, so they only break ties. */
const TASK = 256;
/** Two counts below this and two tie-breakers fit into one number. */
const COUNT_RANGE = 2 ** 18;

export interface Site {
  readonly zone: string;
  readonly host: string;
}

/** By zone or by host. */
export class Loads {
  readonly #loads: Map<string, number> = new Map();

  of(name: string): number {
    return this.#loads.get(name) ?? 0;
  }

  add(name: string, isLeaving: boolean = false): void {
    const load = this.of(name);
    if (!isLeaving) this.#loads.set(name, load + TASK);
    else if (load % TASK < TASK - 1) this.#loads.set(name, load + 1);
  }
}

export interface Occupancy {
  readonly zones: Pick<Loads, "of">;
  readonly hosts: Pick<Loads, "of">;
}

/** Adds other tasks to the loads of hosts. Like leaving tasks, they only break ties. */
export function withOthers({ zones, hosts }: Occupancy, othersOn: (host: string) => number): Occupancy {
  const of = (host: string): number => {
    const load = hosts.of(host);
    return load + Math.min(othersOn(host), TASK - 1 - (load % TASK));
  };
  return { zones, hosts: { of } };
}

export class Slots {
  /** Best first, including those that were taken. */
  readonly #order: string[] = [];
  readonly #free: Map<string, number> = new Map();
  #size: number = 0;

  get size(): number {
    return this.#size;
  }

  add(zone: string, hostLoad: number): void {
    const key = keyOf(zone, hostLoad);
    this.#order.push(key);
    this.#free.set(key, (this.#free.get(key) ?? 0) + 1);
    this.#size += 1;
  }

  /** Returns whether such a slot was free. */
  take(zone: string, hostLoad: number): boolean {
    return this.#remove(keyOf(zone, hostLoad));
  }

  /** Gives up the worst slots. */
  shrinkTo(size: number): void {
    while (this.#size > size) this.#remove(this.#order.pop()!);
  }

  #remove(key: string): boolean {
    const free = this.#free.get(key) ?? 0;
    if (free === 0) return false;
    this.#free.set(key, free - 1);
    this.#size -= 1;
    return true;
  }
}

/** Takes O((sites + count) log sites) time. Of equally good zones, that of the first site wins. */
export function planSlots(sites: readonly Site[], occupancy: Occupancy, count: number, hostsFirst: boolean): Slots {
  const zones = new Map<string, { load: number; readonly hosts: PriorityQueue }>();
  for (const { zone, host } of sites) {
    if (!zones.has(zone)) zones.set(zone, { load: occupancy.zones.of(zone), hosts: new PriorityQueue() });
    zones.get(zone)!.hosts.set(host, occupancy.hosts.of(host));
  }
  const queue = new PriorityQueue();
  const enqueue = (name: string): void => {
    const { load, hosts } = zones.get(name)!;
    queue.set(name, hostsFirst ? priorityOf(hosts.next()!, load) : priorityOf(load, hosts.next()!));
  };
  for (const name of zones.keys()) enqueue(name);
  const slots = new Slots();
  while (slots.size < count) {
    const name = queue.takeDue(Infinity)!;
    const zone = zones.get(name)!;
    const hostLoad = zone.hosts.next()!;
    slots.add(name, hostLoad);
    zone.hosts.set(zone.hosts.takeDue(Infinity)!, hostLoad + TASK);
    zone.load += TASK;
    enqueue(name);
  }
  return slots;
}

/** Orders by the staying tasks of both loads, and then by their leaving tasks. */
function priorityOf(first: number, second: number): number {
  const staying = Math.floor(first / TASK) * COUNT_RANGE + Math.floor(second / TASK);
  const leaving = (first % TASK) * TASK + (second % TASK);
  return staying * TASK * TASK + leaving;
}

function keyOf(zone: string, hostLoad: number): string {
  return `${hostLoad} ${zone}`;
}
