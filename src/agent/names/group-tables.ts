/** Keeps the table of each container's group in effect: its addresses in the kernel, and its names in the host's DNS forwarder. */
import { isIPv4 } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { GroupTables } from "../../core/interfaces/group-tables.ts";
import type { GroupNames, JoinedNetworks } from "../../core/interfaces/networks.ts";
import { isDomainName } from "../../core/model/network/service-dns.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { type KnownTable, type Member, readMembers, writeMember } from "../networks/names/members.ts";
import { TableFeed } from "../networks/names/table-feed.ts";
import { EMPTY_TABLE, type ReceivedTable } from "../networks/names/tables.ts";
import { translateAddresses } from "../networks/names/translation.ts";
import type { FollowerOptions } from "../services-api/follower.ts";
import type { Forwarder } from "./forwarder.ts";
import { viewRecords } from "./view-records.ts";
import { visibleNames } from "./visible-names.ts";

export interface GroupTablesOptions extends FollowerOptions {
  /** Holds the networks of all runs. */
  readonly directory: string;
  readonly forwarder: Pick<Forwarder, "addressFor" | "setView" | "clearView">;
  /** Called once for as long as a container keeps an outdated table. */
  readonly onError: (error: unknown, runId?: string) => void;
}

const MAX_CONCURRENT_UPDATES = 8;
/** A failed update is repeated after this time, or when the table changes. */
const RETRY_MS = 2_000;
const NO_TABLE: KnownTable = { table: EMPTY_TABLE, sequence: 0 };
/** No table has this sequence number. */
const PARTLY_APPLIED = -1;

export class HostGroupTables implements GroupTables {
  readonly #options: GroupTablesOptions;
  readonly #feed: TableFeed;
  readonly #members = new Map<string, Member>();
  /** The latest table of each domain that has members. */
  readonly #tables = new Map<string, KnownTable>();
  /** By run id. After a failed update, any part of it may be in effect. */
  readonly #failures = new Map<string, { readonly table: KnownTable; readonly at: number }>();
  /** The recovered runs. The previous agent may have died during an update, so their next one skips no step. */
  readonly #recovered = new Set<string>();
  readonly #updates = new Map<string, Promise<void>>();
  readonly #queue = new KeyedQueue();
  readonly #semaphore = new Semaphore(MAX_CONCURRENT_UPDATES);

  private constructor(options: GroupTablesOptions, members: readonly Member[]) {
    this.#options = options;
    this.#feed = new TableFeed(options, {
      revisions: () => this.#revisions(),
      receive: (table) => this.#receive(table),
      applyAll: () => this.#applyAll(),
    });
    for (const member of members) {
      this.#members.set(member.runId, member);
      this.#recovered.add(member.runId);
      const { domain, applied = NO_TABLE } = member;
      if (applied.sequence >= (this.#tables.get(domain)?.sequence ?? 0)) this.#tables.set(domain, applied);
    }
  }

  static async open(options: GroupTablesOptions): Promise<HostGroupTables> {
    return new HostGroupTables(options, await readMembers(options.directory, options.onError));
  }

  /** Runs until the signal fires, and then rejects with its reason. The tables stay in effect. */
  async follow(signal: AbortSignal): Promise<void> {
    try {
      await this.#feed.run(signal);
    } finally {
      await this.#queue.idle();
    }
  }

  async join(runId: string, domain: string, joined: JoinedNetworks, signal: AbortSignal, service?: string): Promise<GroupNames> {
    const addresses = joined.networks.flatMap((network) => network.addresses).filter((address) => isIPv4(address));
    if (addresses.length === 0 || !isDomainName(domain)) return { names: [], isInForwarder: false };
    const forwarder = await this.#options.forwarder.addressFor(joined);
    await this.#queue.run(runId, () => this.#members.set(runId, { runId, domain, service, namespace: joined.namespace, addresses, forwarder }));
    if (!this.#tables.has(domain)) this.#tables.set(domain, NO_TABLE);
    await this.#feed.refresh(domain, signal);
    await this.#queue.run(runId, () => this.#update(runId));
    const names = visibleNames(this.#members.get(runId)?.applied?.table ?? EMPTY_TABLE, service);
    return { names: names.filter((name) => name.addresses.length > 0), isInForwarder: forwarder !== undefined };
  }

  async leave(runId: string): Promise<void> {
    if (!this.#members.has(runId)) return;
    await this.#queue.run(runId, async () => {
      const member = this.#members.get(runId);
      if (member === undefined) return;
      for (const address of member.addresses) await this.#options.forwarder.clearView(address);
      for (const collection of [this.#members, this.#failures, this.#recovered]) collection.delete(runId);
      if (this.#members.values().some(({ domain }) => domain === member.domain)) return;
      this.#tables.delete(member.domain);
      this.#feed.interrupt();
    });
  }

  #revisions(): Map<string, string | undefined> {
    const revisions = new Map(Array.from(this.#tables, ([domain, { revision }]) => [domain, revision]));
    for (const member of this.#members.values()) if (!this.#isCurrent(member)) revisions.set(member.domain, undefined);
    return revisions;
  }

  #receive({ domain, revision, table }: ReceivedTable): void {
    const known = this.#tables.get(domain);
    if (known !== undefined && known.revision !== revision) this.#tables.set(domain, { revision, table, sequence: known.sequence + 1 });
  }

  #isCurrent(member: Member): boolean {
    return this.#isIntact(member) && member.applied?.sequence === this.#tables.get(member.domain)?.sequence;
  }

  #isIntact({ runId, applied }: Member): boolean {
    return applied !== undefined && !this.#failures.has(runId) && !this.#recovered.has(runId);
  }

  /** A container has at most one update in progress, and skips the tables that arrive meanwhile. */
  async #applyAll(): Promise<boolean> {
    for (const member of this.#members.values()) {
      const { runId } = member;
      if (this.#isCurrent(member) || this.#updates.has(runId) || this.#hasJustFailed(member)) continue;
      // A container that is starting gets the error from `join`.
      const isReported = member.applied !== undefined && !this.#failures.has(runId);
      const update = this.#queue
        .run(runId, () => this.#update(runId))
        .catch((error: unknown) => void (isReported && this.#options.onError(error, runId)))
        .finally(() => this.#updates.delete(runId));
      this.#updates.set(runId, update);
    }
    await Promise.all(this.#updates.values());
    return this.#members.values().every(({ runId }) => !this.#failures.has(runId));
  }

  #hasJustFailed({ runId, domain }: Member): boolean {
    const failure = this.#failures.get(runId);
    return failure !== undefined && failure.table === this.#tables.get(domain) && this.#options.clock.now() - failure.at < RETRY_MS;
  }

  async #update(runId: string): Promise<void> {
    const member = this.#members.get(runId);
    if (member === undefined || this.#isCurrent(member)) return;
    await this.#semaphore.acquire();
    const table = this.#tables.get(member.domain)!;
    try {
      await this.#apply(member, table);
      this.#members.set(runId, { ...member, applied: table });
      this.#failures.delete(runId);
      this.#recovered.delete(runId);
    } catch (error) {
      this.#failures.set(runId, { table, at: this.#options.clock.now() });
      throw error;
    } finally {
      this.#semaphore.release();
    }
  }

  /** The kernel comes first, because it needs no free disk, and because a new name must lead to a working address. */
  async #apply(member: Member, applied: KnownTable): Promise<void> {
    const { table } = applied;
    const before = this.#isIntact(member) ? member.applied?.table : undefined;
    if (!isDeepStrictEqual(before?.targets, table.targets)) await translateAddresses(member, table);
    // A retry must not end the connections to the new backends.
    this.#members.set(member.runId, { ...member, applied: { table, sequence: PARTLY_APPLIED } });
    const names = visibleNames(table, member.service);
    if (member.forwarder !== undefined && !isDeepStrictEqual(before && visibleNames(before, member.service), names)) {
      const records = viewRecords(names, member.domain);
      for (const address of member.addresses) await this.#options.forwarder.setView(address, member.namespace, records);
    }
    await writeMember({ ...member, applied });
  }
}
