/** Turns `HostAccess.sources` into IP addresses and ranges. */
import { lookup } from "node:dns/promises";
import { MAX_SOURCES, parseIpRange, parseSources } from "../../core/model/network/host-access.ts";
import type { Clock } from "../async/clock.ts";

export interface ResolvedSources {
  /** Addresses and ranges in CIDR notation, sorted and without duplicates. */
  readonly ipv4: readonly string[];
  readonly ipv6: readonly string[];
  /** The names that have no address yet. */
  readonly unresolved: readonly string[];
  /** When to resolve the same sources again. It is undefined if they have no names. */
  readonly refreshMs: number | undefined;
}

export type Lookup = (name: string) => Promise<readonly string[]>;

interface Entry {
  addresses: readonly string[];
  dueAt: number;
}

const REFRESH_MS = 60_000;
const RETRY_MS = 5_000;
/** One call waits this long for lookups. The next call continues with the remaining names. */
const BUDGET_MS = 2_000;
const ADDRESSES_PER_NAME = 8;

const systemLookup: Lookup = async (name) => (await lookup(name, { all: true })).map(({ address }) => address);

export class SourceResolver {
  readonly #clock: Clock;
  readonly #lookup: Lookup;
  #names = new Map<string, Entry>();
  #lookups: Promise<void> | undefined;

  constructor(clock: Clock, lookupName: Lookup = systemLookup) {
    this.#clock = clock;
    this.#lookup = lookupName;
  }

  /** Never rejects. A name whose lookup fails keeps its previous addresses. */
  async resolve(sources: string): Promise<ResolvedSources> {
    const all = parseSources(sources);
    const literals = all.filter((source) => parseIpRange(source) !== undefined);
    const literalSet = new Set(literals);
    const names = new Map(
      all.filter((name) => !literalSet.has(name)).map((name) => [name, this.#names.get(name) ?? { addresses: [], dueAt: -Infinity }]),
    );
    this.#names = names;
    if (names.size > 0) await this.#waitForLookups();

    const entries = [...names.values()];
    const found = [...new Set([...literals, ...entries.flatMap(({ addresses }) => addresses)])].slice(0, 2 * MAX_SOURCES).sort();
    const nextDue = Math.min(...entries.map(({ dueAt }) => dueAt));
    return {
      ipv4: found.filter((source) => !source.includes(":")),
      ipv6: found.filter((source) => source.includes(":")),
      unresolved: [...names].flatMap(([name, { addresses }]) => (addresses.length === 0 ? [name] : [])),
      refreshMs: names.size === 0 ? undefined : Math.max(RETRY_MS, nextDue - this.#clock.now()),
    };
  }

  async #waitForLookups(): Promise<void> {
    this.#lookups ??= this.#lookUpDueNames().finally(() => (this.#lookups = undefined));
    const budget = Promise.withResolvers<void>();
    const cancel = this.#clock.after(BUDGET_MS, budget.resolve);
    await Promise.race([this.#lookups, budget.promise]);
    cancel();
  }

  /** One at a time, because a slow lookup occupies a thread that file operations also need. New names come first. */
  async #lookUpDueNames(): Promise<void> {
    const startedAt = this.#clock.now();
    const due = [...this.#names].filter(([, { dueAt }]) => dueAt <= startedAt).sort(([, a], [, b]) => a.dueAt - b.dueAt || 0);
    for (const [name, entry] of due) {
      if (this.#clock.now() - startedAt >= BUDGET_MS) return;
      const found = await this.#lookup(name).catch(() => []);
      const addresses = found.filter((address) => parseIpRange(address) !== undefined).slice(0, ADDRESSES_PER_NAME);
      if (addresses.length > 0) entry.addresses = addresses;
      entry.dueAt = this.#clock.now() + (addresses.length > 0 ? REFRESH_MS : RETRY_MS);
    }
  }
}
