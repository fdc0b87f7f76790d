/** Follows the tables of the services framework with one long poll. Without containers, it sends nothing and has no timer. */
import type { ServicesApi } from "../../../core/interfaces/services-api.ts";
import { GROUP_TABLES_PATH, type TablesRequest } from "../../../core/model/group-table.ts";
import { abortable, anySignal, delay, withDeadline } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { parseTables, type ReceivedTable } from "./tables.ts";

export interface TableFeedOptions {
  readonly api: Pick<ServicesApi, "call">;
  readonly agentId: () => string;
  readonly clock: Clock;
  /** Called once for as long as the framework does not respond. */
  readonly onUnreachable: (error: unknown) => void;
  /** Called when it responds again, or no container needs it any longer. */
  readonly onRecovered: () => void;
}

export interface TableConsumer {
  /** The domains to follow, each with the revision that is in effect in all of its containers. */
  revisions(): ReadonlyMap<string, string | undefined>;
  receive(table: ReceivedTable): void;
  /** Applies the received tables, and returns false if an update has failed. It never rejects. */
  applyAll(): Promise<boolean>;
}

/** How long a container's start waits for the current table. */
const REFRESH_TIMEOUT_MS = 3_000;
/** Longer than the framework holds a poll. */
const POLL_TIMEOUT_MS = 30_000;
const RETRY_MS = 500;
/** A takeover by a standby takes less than this, and is not reported. Behind a firewall, each attempt takes seconds. */
const QUIET_MS = 15_000;

export class TableFeed {
  readonly #options: TableFeedOptions;
  readonly #consumer: TableConsumer;
  /** The starting containers that wait for a table. */
  readonly #waiters = new Set<{ readonly domain: string; readonly resolve: () => void }>();
  /** Aborted when the current poll or pause is outdated. */
  #interruption = new AbortController();
  #outage: { readonly since: number; isReported: boolean } | undefined;

  constructor(options: TableFeedOptions, consumer: TableConsumer) {
    this.#options = options;
    this.#consumer = consumer;
  }

  /** Resolves when the answer to a new request for this domain has been received, or after a few seconds. Rejects with the signal's reason. */
  async refresh(domain: string, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiter = { domain, resolve };
    const cancel = this.#options.clock.after(REFRESH_TIMEOUT_MS, resolve);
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
    this.#interruption.abort();
  }

  /** Runs until the signal fires, and then rejects with its reason. */
  async run(signal: AbortSignal): Promise<never> {
    let hadDomains = false;
    for (;;) {
      signal.throwIfAborted();
      this.#interruption = new AbortController();
      using round = anySignal([signal, this.#interruption.signal]);
      const hasDomains = this.#consumer.revisions().size > 0;
      // After one poll without domains, the kills of the framework no longer wait for this agent.
      if (!hasDomains && !hadDomains) {
        this.#endOutage();
        await abortable(new Promise(() => {}), round.signal).catch(() => {});
        continue;
      }
      hadDomains = hasDomains;
      const hasResponse = await this.#poll(signal, round.signal);
      // The next poll reports the new revisions. A container that is slow or fails delays it only by the pause.
      using pause = withDeadline(round.signal, RETRY_MS, this.#options.clock);
      const isApplied = await abortable(this.#consumer.applyAll(), pause.signal).catch(() => false);
      if (!hasResponse || !isApplied) await delay(RETRY_MS, pause.signal, this.#options.clock).catch(() => {});
    }
  }

  /** A poll for starting containers is answered immediately. It is not interrupted, so that a series of starts cannot starve it. */
  async #poll(stop: AbortSignal, interruption: AbortSignal): Promise<boolean> {
    const { api, agentId, clock } = this.#options;
    const waiters = [...this.#waiters];
    const awaited = new Set(waiters.map(({ domain }) => domain));
    const tables = Array.from(this.#consumer.revisions(), ([domain, revision]) => (awaited.has(domain) ? { domain } : { domain, revision }));
    const body: TablesRequest = { agentId: agentId(), tables };
    const [signal, timeoutMs] = waiters.length > 0 ? [stop, REFRESH_TIMEOUT_MS] : [interruption, POLL_TIMEOUT_MS];
    using deadline = withDeadline(signal, timeoutMs, clock);
    try {
      const received = parseTables(await api.call({ method: "POST", path: GROUP_TABLES_PATH, body, signal: deadline.signal }));
      this.#endOutage();
      for (const table of received) this.#consumer.receive(table);
      const domains = new Set(received.map(({ domain }) => domain));
      for (const waiter of waiters.filter(({ domain }) => domains.has(domain))) {
        this.#waiters.delete(waiter);
        waiter.resolve();
      }
      return true;
    } catch (error) {
      if (!signal.aborted) this.#noteFailure(error);
      return false;
    }
  }

  #noteFailure(error: unknown): void {
    const now = this.#options.clock.now();
    this.#outage ??= { since: now, isReported: false };
    if (this.#outage.isReported || now - this.#outage.since < QUIET_MS) return;
    this.#outage.isReported = true;
    this.#options.onUnreachable(error);
  }

  #endOutage(): void {
    if (this.#outage?.isReported === true) this.#options.onRecovered();
    this.#outage = undefined;
  }
}
