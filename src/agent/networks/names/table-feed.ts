/** Follows the tables of the services framework with one long poll. Without containers, it sends nothing and has no timer. */
import { GROUP_TABLES_PATH, type TablesRequest } from "../../../core/model/network/group-table.ts";
import { abortable, withDeadline } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { Follower, type FollowerOptions } from "../../services-api/follower.ts";
import { parseTables, type ReceivedTable } from "./tables.ts";

export interface TableConsumer {
  /** The domains to follow, each with the revision that is in effect in all of its containers. */
  revisions(): ReadonlyMap<string, string | undefined>;
  receive(table: ReceivedTable): void;
  /** Applies the received tables, and returns false if an update has failed. It never rejects. */
  applyAll(): Promise<boolean>;
}

/** How long a container's start waits for the current table. */
const REFRESH_TIMEOUT_MS = 3_000;
const RETRY_MS = 500;

export class TableFeed {
  readonly #clock: Clock;
  readonly #follower: Follower<TablesRequest>;
  readonly #consumer: TableConsumer;
  /** The starting containers that wait for a table. */
  readonly #waiters = new Set<{ readonly domain: string; readonly resolve: () => void }>();

  constructor(options: FollowerOptions, consumer: TableConsumer) {
    this.#clock = options.clock;
    this.#follower = new Follower(options, { path: GROUP_TABLES_PATH, retryMs: RETRY_MS });
    this.#consumer = consumer;
  }

  /** Resolves when the answer to a new request for this domain has been received, or after a few seconds. Rejects with the signal's reason. */
  async refresh(domain: string, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiter = { domain, resolve };
    const cancel = this.#clock.after(REFRESH_TIMEOUT_MS, resolve);
    this.#waiters.add(waiter);
    this.interrupt();
    try {
      await abortable(promise, signal);
    } finally {
      cancel();
      this.#waiters.delete(waiter);
    }
  }

  /** Call it when the domains have changed. */
  interrupt(): void {
    this.#follower.interrupt();
  }

  /** Runs until the signal fires, and then rejects with its reason. */
  run(signal: AbortSignal): Promise<never> {
    let hadDomains = false;
    return this.#follower.run(signal, async (interruption) => {
      const hasDomains = this.#consumer.revisions().size > 0;
      // After one poll without domains, the kills of the framework no longer wait for this agent.
      if (!hasDomains && !hadDomains) return this.#follower.idle(interruption);
      hadDomains = hasDomains;
      const hasResponse = await this.#poll(signal, interruption);
      // The next poll reports the new revisions. A container that is slow or fails delays it only by the pause.
      using pause = withDeadline(interruption, RETRY_MS, this.#clock);
      const isApplied = await abortable(this.#consumer.applyAll(), pause.signal).catch(() => false);
      if (!hasResponse || !isApplied) await this.#follower.pause(pause.signal);
    });
  }

  /** A poll for starting containers is answered immediately. It is not interrupted, so that a series of starts cannot starve it. */
  async #poll(stop: AbortSignal, interruption: AbortSignal): Promise<boolean> {
    const waiters = [...this.#waiters];
    const awaited = new Set(waiters.map(({ domain }) => domain));
    const tables = Array.from(this.#consumer.revisions(), ([domain, revision]) => (awaited.has(domain) ? { domain } : { domain, revision }));
    const [signal, timeoutMs] = waiters.length > 0 ? [stop, REFRESH_TIMEOUT_MS] : [interruption];
    const received = await this.#follower.poll({ tables }, parseTables, signal, timeoutMs);
    if (received === undefined) return false;
    for (const table of received) this.#consumer.receive(table);
    const domains = new Set(received.map(({ domain }) => domain));
    for (const waiter of waiters.filter(({ domain }) => domains.has(domain))) {
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
    return true;
  }
}
