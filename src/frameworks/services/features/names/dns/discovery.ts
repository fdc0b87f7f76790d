/** The source of an instance's DNS answers: its own state while it is active, and otherwise the active instance. */
import { setTimeout as sleep } from "node:timers/promises";
import { type AnswerPage, MAX_NAMES, nameExists } from "./answer-log.ts";
import type { NameEntry, ServiceNames } from "./service-names.ts";

/** With up to two seconds in a forwarder, this stays below the 2.5 seconds for which an instance outlives its entry. */
const FRESH_MS = 250;
/** While no instance is active, nothing is stopped or replaced, so the last answer is the best one. It is used after this wait. */
const WAIT_MS = 250;
/** The least time between the starts of two requests for copies. The active instance holds one until an answer changes. */
const COPY_MS = 2_000;
const MAX_REQUESTS = 32;

export class Discovery {
  /** Set during a term of this instance. */
  names: ServiceNames | undefined;
  readonly #askActive: (name: string) => Promise<NameEntry>;
  /** Only names that exist are kept, so that queries for other names evict nothing. */
  readonly #cache = new Map<string, { readonly at: number; readonly entry: NameEntry }>();
  readonly #requests = new Map<string, Promise<NameEntry>>();
  #invalidatedAt: number = -Infinity;

  constructor(askActive: (name: string) => Promise<NameEntry>) {
    this.#askActive = askActive;
  }

  /** The cached answers are no longer fresh. They are kept for the time in which no instance is active. */
  invalidate(): void {
    this.#invalidatedAt = performance.now();
  }

  /** Rejects if there is neither an active instance nor an earlier answer. */
  async lookUp(name: string): Promise<NameEntry> {
    if (!/^[a-z0-9][a-z0-9_.-]*$/.test(name)) return {};
    const cached = this.#cache.get(name);
    if (cached !== undefined && cached.at > Math.max(this.#invalidatedAt, performance.now() - FRESH_MS)) return cached.entry;
    if (this.names !== undefined) return this.#remember(name, this.names.lookUp(name));
    const request = this.#request(name, cached !== undefined);
    return cached === undefined ? request : Promise.race([request.catch(() => cached.entry), sleep(WAIT_MS, cached.entry)]);
  }

  /** Copies the active instance's answers while this one is a standby, until the result is disposed. */
  copyAnswers(fetchPage: (cursor: string, signal: AbortSignal) => Promise<AnswerPage>, intervalMs: number = COPY_MS): Disposable {
    const stop = new AbortController();
    const { signal } = stop;
    const copy = async (): Promise<void> => {
      let cursor = "";
      let page: AnswerPage | undefined;
      for (let startedAt = performance.now(); ;) {
        const pauseMs = Math.max(0, startedAt + intervalMs - performance.now());
        if (page?.hasMore !== true) await sleep(pauseMs, undefined, { signal }).catch(() => {});
        if (signal.aborted) return;
        startedAt = performance.now();
        // The request fails during a takeover, and if the active instance is of an earlier release.
        page = this.names === undefined ? await fetchPage(cursor, signal).catch(() => undefined) : undefined;
        // The age of a copied answer is unknown, so it never counts as fresh.
        for (const [name, entry] of page?.answers ?? []) this.#remember(name, entry, -Infinity);
        cursor = page?.cursor ?? cursor;
      }
    };
    void copy();
    return { [Symbol.dispose]: () => stop.abort() };
  }

  async #request(name: string, isKnown: boolean): Promise<NameEntry> {
    const pending = this.#requests.get(name);
    if (pending !== undefined) return pending;
    if (this.#requests.size >= (isKnown ? 2 : 1) * MAX_REQUESTS) throw new Error("too many lookups are in progress");
    const request = this.#askActive(name).then((entry) => this.#remember(name, entry));
    this.#requests.set(name, request);
    return request.finally(() => this.#requests.delete(name));
  }

  #remember(name: string, entry: NameEntry, at: number = performance.now()): NameEntry {
    this.#cache.delete(name);
    if (nameExists(entry)) this.#cache.set(name, { at, entry });
    if (this.#cache.size > MAX_NAMES) this.#cache.delete(this.#cache.keys().next().value!);
    return entry;
  }
}
