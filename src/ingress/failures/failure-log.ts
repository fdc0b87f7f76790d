/**
 * Keeps the records of failed requests in bounded memory. When there is no room, the largest holder loses its oldest record: first the
 * owner with the most, and then its service with the most. So a flood pushes out only its own records.
 */
import type { FailedRequestId } from "../../core/model/usage-reports.ts";
import { bestMatches, type FailedRequest, type Findings, type Search } from "../../frameworks/routing/failed-requests.ts";

export const MAX_PER_OWNER = 5_000;
/** A record takes about 1 KiB. */
export const MAX_RECORDS = 25_000;
const EXAMPLES_PER_VERSION = 3;
/** Examples are searched among this many of a service's records. */
const EXAMPLE_WINDOW = 500;

interface ServiceLog {
  /** The oldest first. */
  readonly records: FailedRequest[];
  thinned: number;
}

interface OwnerLog {
  readonly services: Map<string | undefined, ServiceLog>;
  /** Its records and its services, because a service without records takes room too. */
  size: number;
}

export class FailureLog {
  readonly #owners = new Map<string | undefined, OwnerLog>();
  #size = 0;
  #since: number;

  /** Times are Unix milliseconds. */
  constructor(now: number) {
    this.#since = now;
  }

  add(record: FailedRequest): void {
    const { owner, service } = record;
    this.#serviceLog(owner, service).records.push(record);
    this.#resize(owner, 1);
    this.#makeRoom(owner);
  }

  /** Does nothing if the record has been pushed out. */
  remove(record: FailedRequest): void {
    const { owner, service } = record;
    const records = this.#owners.get(owner)?.services.get(service)?.records ?? [];
    const index = records.lastIndexOf(record);
    if (index < 0) return;
    records.splice(index, 1);
    this.#resize(owner, -1);
  }

  /** Counts a failure that gets no record. */
  countThinned(owner: string | undefined, service: string | undefined): void {
    this.#serviceLog(owner, service).thinned += 1;
    this.#makeRoom(owner);
  }

  /** Failures up to this time may have gone uncounted. */
  noteGap(now: number): void {
    this.#since = now;
  }

  find(search: Search): Findings {
    const since = this.#since;
    if ("service" in search) {
      const { records = [], thinned = 0 } = this.#owners.get(search.owner)?.services.get(search.service) ?? {};
      return { requests: bestMatches(records, search), thinned, since };
    }
    const matches = ({ id, clientId }: FailedRequest): boolean => id === search.requestId || clientId === search.requestId;
    const logs = this.#owners.values().flatMap(({ services }) => services.values());
    return { requests: bestMatches(logs.flatMap(({ records }) => records.filter(matches)).toArray(), search), thinned: 0, since };
  }

  /** Returns the latest few failures of each version of a service. */
  examples(owner: string | undefined, service: string): FailedRequestId[] {
    const recent = this.#owners.get(owner)?.services.get(service)?.records.slice(-EXAMPLE_WINDOW) ?? [];
    const byVersion = Map.groupBy(recent, ({ instance }) => instance?.version);
    const latest = byVersion.values().flatMap((records) => records.slice(-EXAMPLES_PER_VERSION));
    return latest.flatMap(({ id, instance }) => (instance?.taskId === undefined ? [] : [{ id, taskId: instance.taskId }])).toArray();
  }

  #serviceLog(owner: string | undefined, service: string | undefined): ServiceLog {
    const { services } = this.#owners.getOrInsertComputed(owner, () => ({ services: new Map(), size: 0 }));
    if (!services.has(service)) this.#resize(owner, 1);
    return services.getOrInsertComputed(service, () => ({ records: [], thinned: 0 }));
  }

  #resize(owner: string | undefined, change: number): void {
    const log = this.#owners.get(owner)!;
    log.size += change;
    this.#size += change;
    if (log.size === 0) this.#owners.delete(owner);
  }

  #makeRoom(owner: string | undefined): void {
    while (this.#owners.get(owner)!.size > MAX_PER_OWNER) this.#evict(owner);
    while (this.#size > MAX_RECORDS) this.#evict(largest(this.#owners, ({ size }) => size));
  }

  #evict(owner: string | undefined): void {
    const { services } = this.#owners.get(owner)!;
    const service = largest(services, ({ records }) => records.length);
    if (services.get(service)!.records.shift() === undefined) services.delete(service);
    this.#resize(owner, -1);
  }
}

function largest<Key, Value>(entries: ReadonlyMap<Key, Value>, sizeOf: (value: Value) => number): Key {
  return entries.entries().reduce((best, each) => (sizeOf(each[1]) > sizeOf(best[1]) ? each : best))[0];
}
