/**
 * Reports issued credentials to the leader, which lists them. Any master issues, with or without a leader, so issuing waits
 * only briefly for this and never fails because of it.
 */
import type { Clock } from "../util/async/clock.ts";
import type { IssuedCredential } from "../wire/gen/mesarch/v1/credentials.ts";
import { startTimeout } from "../util/async/timeout.ts";
import { nextTokenAt, takeTokens } from "../util/base/token-bucket.ts";

/** Issuing waits this long for the report, so that a new credential is usually listed when its holder gets it. */
const WAIT_MS = 1_000;
const RETRY_MS = 5_000;
/** Each report may rewrite the whole list in etcd, so after a burst there is one report in this time. */
const PAUSE_MS = 2_000;
const BURST = 21;
/** An empty report makes the leader remove expired entries. */
const PRUNE_MS = 3_600_000;
const MAX_PENDING = 1_000;
/** A request to the leader may have 16 KiB. */
const MAX_REPORT_BYTES = 12_000;
/** Agents that join with one token all report it. */
const MAX_REMEMBERED = 1_000;

export class IssuedRecorder implements Disposable {
  readonly #report: (entries: IssuedCredential[]) => Promise<void>;
  readonly #clock: Clock;
  readonly #pending = new Map<string, IssuedCredential>();
  readonly #reportedTokens = new Set<string>();
  /** Resolves when the next report has succeeded or failed. */
  #next: PromiseWithResolvers<void> = Promise.withResolvers();
  #state: "idle" | "busy" | "failing" | "disposed" = "idle";
  /** The time at which the token bucket for reports is full again. */
  #fullAt = 0;
  #cancelTimer: () => void;

  constructor(report: (entries: IssuedCredential[]) => Promise<void>, clock: Clock) {
    this.#report = report;
    this.#clock = clock;
    this.#cancelTimer = clock.after(PRUNE_MS, () => void this.#flush());
  }

  /** Never rejects. */
  async record(entries: readonly IssuedCredential[]): Promise<void> {
    const news = entries.filter(({ id, isToken }) => !isToken || !(this.#reportedTokens.has(id) || this.#pending.has(id)));
    for (const entry of news) if (this.#pending.size < MAX_PENDING) this.#pending.set(entry.id, entry);
    if (news.length === 0 || this.#state === "failing" || this.#state === "disposed") return;
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const cancel = startTimeout(WAIT_MS, resolve, this.#clock);
    const reported = this.#next.promise;
    if (this.#state === "idle") void this.#flush();
    await Promise.race([reported, timeout]);
    cancel();
  }

  async #flush(): Promise<void> {
    this.#cancelTimer();
    if (this.#state === "idle") this.#state = "busy";
    const delayMs = nextTokenAt(this.#fullAt, BURST, PAUSE_MS) - this.#clock.now();
    if (delayMs > 0) return this.#flushAfter(delayMs);
    this.#fullAt = takeTokens(this.#fullAt, PAUSE_MS, this.#clock.now());
    let bytes = 0;
    const batch = [...this.#pending.values()].filter(
      ({ grant, createdBy }) => (bytes += 100 + grant.length + Buffer.byteLength(createdBy)) <= MAX_REPORT_BYTES,
    );
    const attempt = this.#next;
    this.#next = Promise.withResolvers();
    const isReported = await this.#report(batch).then(
      () => true,
      () => false,
    );
    attempt.resolve();
    if (this.#state === "disposed") return;
    if (isReported) this.#remember(batch);
    this.#state = this.#pending.size === 0 ? "idle" : isReported ? "busy" : "failing";
    this.#flushAfter(this.#state === "idle" ? PRUNE_MS : isReported ? 0 : RETRY_MS);
  }

  #remember(batch: readonly IssuedCredential[]): void {
    if (this.#reportedTokens.size > MAX_REMEMBERED) this.#reportedTokens.clear();
    for (const { id, isToken } of batch) {
      this.#pending.delete(id);
      if (isToken) this.#reportedTokens.add(id);
    }
  }

  #flushAfter(ms: number): void {
    this.#cancelTimer = this.#clock.after(ms, () => void this.#flush());
  }

  [Symbol.dispose](): void {
    this.#state = "disposed";
    this.#cancelTimer();
  }
}
