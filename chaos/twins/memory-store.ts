import { fateOf } from "../../src/master/etcd/batch-fate.ts";
import type {
  BarrierResult,
  Batch,
  BatchResult,
  Candidate,
  Fence,
  HeadPosition,
  PromoteResult,
  RevisionChanges,
  Row,
  Store,
  WatchEnd,
} from "../../src/core/interfaces/registry.ts";
import { LeaseLost, StoreCompacted, StoreFull, StoreUnavailable } from "../../src/core/interfaces/store-errors.ts";
import { CANDIDATES, type Defer, type MemoryStoreServer } from "./memory-store-server.ts";

/**
 * How a client reaches the server: `cut` refuses at once, `hung` never answers, `deaf` takes requests and loses answers.
 * Streams are silent in all but `up`.
 */
export type Link = "up" | "cut" | "hung" | "deaf";

type CommitFault = "loseReply" | "hold";

const LOAD_CHUNK_ROWS = 100;

/** In-memory twin of the etcd adapter: one client of a `MemoryStoreServer`, with faults to order. */
export class MemoryStore implements Store {
  readonly #server: MemoryStoreServer;
  readonly #arrive: Defer;
  readonly #closed = new AbortController();
  /** Who waits for a change, with what ends that. */
  readonly #wakers = new Map<() => void, () => void>();
  /** Whether a request that was given up on its way reaches the store all the same. */
  abandonedLands: () => boolean = () => false;
  /** The first copy of the next large batch meets this fault, and the store rejects large batches from then on. */
  lowerLimitAfter: CommitFault | undefined;
  roundTripMs: () => number = () => 0;
  #link: Link = "up";
  #commitFaults: CommitFault[] = [];
  #held: (() => void)[] = [];
  #lease: number | undefined;
  /** Mod-revisions that tell one history from another (3.11). */
  readonly #writtenAt: { meta?: number; head?: number } = {};

  /** `arrive`: how answers and events reach this client; by default as everything does. */
  constructor(server: MemoryStoreServer, arrive: Defer = server.defer) {
    this.#server = server;
    this.#arrive = arrive;
  }

  get link(): Link {
    return this.#link;
  }

  set link(link: Link) {
    this.#link = link;
    this.#wake();
  }

  /** The next commit is applied, but its reply is lost: the same bytes are sent again. */
  loseNextCommitReply(): void {
    this.#commitFaults.push("loseReply");
  }

  /** The first copy of the next commit stays on its way until `landHeldCommits`; another copy follows it. */
  holdNextCommit(): void {
    this.#commitFaults.push("hold");
  }

  /** Copies held so far reach the store now, however late that is. */
  landHeldCommits(): void {
    for (const land of this.#held.splice(0)) land();
  }

  /** The process is dead: whatever it waited for, nobody tells it any more. */
  abandon(): void {
    for (const stopWatching of this.#wakers.values()) stopWatching();
    this.#wakers.clear();
  }

  /** What a missed keep-alive leads to: the lease and its keys are gone. */
  expireLease(): void {
    if (this.#lease !== undefined) this.#server.endLease(this.#lease);
  }

  async bootstrap(meta: Uint8Array, head: Uint8Array, signal: AbortSignal): Promise<{ meta: Uint8Array; revision: number }> {
    const server = this.#server;
    const look = () => {
      const found = server.get("meta")?.value;
      return found && { meta: found, revision: server.revision };
    };
    return this.#put("bootstrap", signal, look, () => {
      if (server.get("meta") === undefined) server.apply([{ key: "meta", value: meta }, { key: "head", value: head }]);
      return look()!;
    });
  }

  async load(onChunk: (rows: readonly Row[]) => void | Promise<void>, signal: AbortSignal): Promise<{ revision: number; headModRevision: number }> {
    const server = this.#server;
    const { rows, revision, headModRevision, metaModRevision } = await this.#read("load", signal, () => ({
      rows: server.rows(),
      revision: server.revision,
      headModRevision: server.get("head")?.modRevision ?? 0,
      metaModRevision: server.get("meta")?.modRevision ?? 0,
    }));
    for (let at = 0; at < rows.length; at += LOAD_CHUNK_ROWS) {
      await this.#read("load", signal, () => {
        if (revision < server.compactRevision) throw new StoreCompacted("load", "memory", `revision ${revision} has been compacted`);
      });
      await onChunk(rows.slice(at, at + LOAD_CHUNK_ROWS));
    }
    Object.assign(this.#writtenAt, { meta: metaModRevision, head: headModRevision });
    return { revision, headModRevision };
  }

  async watch(from: number, onChanges: (changes: readonly RevisionChanges[]) => void | Promise<void>, signal: AbortSignal): Promise<WatchEnd> {
    const server = this.#server;
    let next = from;
    /** What was brought last is being taken: the next has to wait. */
    let taking = false;
    let failed: { readonly error: unknown } | undefined;
    const done = (): void => {
      taking = false;
      this.#wake();
    };
    return this.#follow(signal, (): WatchEnd | undefined => {
      if (failed !== undefined) throw failed.error;
      if (taking) return undefined;
      if (server.revision < next - 1) return { kind: "wentBack", detail: `the store is at revision ${server.revision}, below ${next - 1}` };
      for (const row of ["meta", "head"] as const) {
        const found = server.get(row)?.modRevision ?? 0;
        if (found < next && (this.#writtenAt[row] ?? found) !== found) return { kind: "wentBack", detail: `${row} was written by another history` };
        this.#writtenAt[row] = found;
      }
      if (next < server.compactRevision) return { kind: "compacted", compactRevision: server.compactRevision };
      const changes = server
        .since(next)
        .map(({ revision, writes }) => ({ revision, writes: writes.filter(({ key }) => !key.startsWith(CANDIDATES)) }))
        .filter(({ writes }) => writes.length > 0)
        .map(({ revision, writes }) => ({ revision, writes: writes.map(({ key, value }) => (value === undefined ? { key } : { key, value })) }));
      next = server.revision + 1;
      const taken = changes.length === 0 ? undefined : onChanges(changes);
      taking = taken !== undefined;
      taken?.catch((error: unknown) => (failed = { error })).finally(done);
      return undefined;
    }).then((end) => end ?? { kind: "aborted" });
  }

  async commit(batch: Batch, signal: AbortSignal, onAttempt?: (error: unknown) => void): Promise<BatchResult> {
    const look = (): BatchResult | undefined => this.#fateOf(batch);
    for (let inDoubt = batch.cancels !== undefined; ; ) {
      const interruption = batch.isLarge === true ? this.lowerLimitAfter : undefined;
      if (interruption !== undefined) this.lowerLimitAfter = undefined;
      const fault = interruption ?? this.#commitFaults.shift();
      if (fault === "hold") {
        // A member checks the size when it receives the copy, not when the copy is applied.
        if (this.#rejection(batch) === undefined) this.#held.push(() => void this.#server.withinQuota(() => this.#applyBatch(batch)));
      } else {
        const unanswered = (error: unknown): void => {
          inDoubt ||= error instanceof StoreUnavailable && error.inDoubt;
          onAttempt?.(error);
        };
        try {
          const result = await this.#put("commit", signal, look, () => this.#rejection(batch) ?? this.#applyBatch(batch), unanswered);
          if (result.kind === "committed" || result.kind === "notCancelled") {
            const { writes } = result.kind === "committed" ? batch : batch.cancels!;
            this.#writtenAt.head = Math.max(this.#writtenAt.head ?? 0, result.revision);
            if (writes.some(({ key }) => key === "meta")) this.#writtenAt.meta = this.#writtenAt.head;
          }
          if (fault === undefined) return result.kind === "tooLarge" ? { ...result, inDoubt } : result;
        } catch (error) {
          if (!(error instanceof StoreFull)) throw error;
          if (fault === undefined && !inDoubt) return { kind: "noSpace" };
          if (fault === undefined) onAttempt?.(error);
        }
      }
      if (fault !== undefined) {
        inDoubt = true;
        if (interruption !== undefined) this.#server.rejectsLargeBatches = true;
        onAttempt?.(new StoreUnavailable("commit", "memory", "the reply was lost", true));
      }
    }
  }

  async barrier(fence: Fence, signal: AbortSignal): Promise<BarrierResult> {
    const server = this.#server;
    return this.#ask("barrier", signal, () =>
      server.holds(fence) ? { kind: "passed", revision: server.revision, candidates: server.candidates() } : { kind: "deposed" },
    );
  }

  async compact(revision: number, signal: AbortSignal): Promise<void> {
    const server = this.#server;
    await this.#read("compact", signal, () => {
      if (revision > server.revision) throw new StoreUnavailable("compact", "memory", "required revision is a future revision", false);
      server.compact(revision);
    });
  }

  async oldestRevision(from: number, signal: AbortSignal): Promise<number> {
    return this.#read("history", signal, () => Math.max(from, this.#server.compactRevision));
  }

  async size(signal: AbortSignal): Promise<{ usedBytes: number; quotaBytes: number }> {
    return this.#read("size", signal, () => ({ usedBytes: this.#server.usedBytes, quotaBytes: this.#server.quotaBytes }));
  }

  async grantLease(ttlSeconds: number, signal: AbortSignal): Promise<number> {
    let granted: number | undefined;
    this.#lease = await this.#put("grant lease", signal, () => granted, () => (granted = this.#server.grantLease()));
    return ttlSeconds;
  }

  async keepAlive(signal: AbortSignal): Promise<boolean> {
    return this.#read("keep-alive", signal, () => this.#lease !== undefined && this.#server.hasLease(this.#lease));
  }

  async enqueue(key: string, value: Uint8Array, signal: AbortSignal): Promise<{ createRevision: number; candidates: readonly Candidate[]; revision: number }> {
    const server = this.#server;
    const look = () => {
      const own = server.get(key);
      return own && { createRevision: own.createRevision, candidates: server.candidates(), revision: server.revision };
    };
    return this.#put("enqueue", signal, look, () => {
      if (server.get(key) === undefined) {
        if (this.#lease === undefined || !server.hasLease(this.#lease)) throw new LeaseLost("enqueue", "memory", "requested lease not found");
        server.apply([{ key, value }], this.#lease);
      }
      return look()!;
    });
  }

  async restate(fence: Fence, value: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#ask("restate", signal, () => {
      if (this.#server.full) throw new StoreFull("restate", "memory", "database space exceeded");
      if (this.#server.holds(fence)) this.#server.apply([{ key: fence.candidateKey, value }], this.#lease);
    });
  }

  async watchCandidates(onChange: (candidates: readonly Candidate[], revision: number) => void, signal: AbortSignal): Promise<void> {
    const server = this.#server;
    let shown: string | undefined;
    await this.#follow(signal, () => {
      const candidates = server.candidates();
      const text = candidates.map((each) => `${each.key}@${each.createRevision}=${Buffer.from(each.value).toString("base64")}`).join();
      if (text !== shown) onChange(candidates, server.revision);
      shown = text;
      return undefined;
    });
  }

  async promote(fence: Fence, head: HeadPosition, accused: readonly Candidate[], signal: AbortSignal): Promise<PromoteResult> {
    const server = this.#server;
    return this.#ask("promote", signal, (): PromoteResult => {
      if (!server.holds(fence)) return { kind: "gone" };
      if (!server.headIs(head)) return { kind: "behind", headModRevision: server.get("head")?.modRevision ?? 0 };
      server.apply(accused.map(({ key }) => ({ key })));
      const candidates = server.candidates();
      const first = candidates[0]?.createRevision === fence.createRevision;
      return first ? { kind: "leading", revision: server.revision } : { kind: "queued", candidates };
    });
  }

  async remove(key: string, createRevision: number, signal: AbortSignal): Promise<boolean> {
    return this.#ask("remove", signal, () => {
      const matches = this.#server.holds({ candidateKey: key, createRevision });
      if (matches) this.#server.apply([{ key }]);
      return matches;
    });
  }

  async candidates(signal: AbortSignal): Promise<readonly Candidate[]> {
    return this.#read("candidates", signal, () => this.#server.candidates());
  }

  async revokeLease(signal: AbortSignal): Promise<void> {
    await this.#ask("revoke lease", signal, () => this.expireLease());
    this.#lease = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new StoreUnavailable("dispose", "memory", "the store was closed", true));
  }

  #rejection({ head, writes, isLarge = false }: Batch): BatchResult | undefined {
    const server = this.#server;
    const detail = isLarge && server.rejectsLargeBatches ? "too many operations" : server.malformed([{ key: "head", value: head }, ...writes]);
    if (detail === undefined) return undefined;
    return isLarge ? { kind: "tooLarge", inDoubt: false, detail } : { kind: "invalid", detail };
  }

  #applyBatch(batch: Batch): BatchResult {
    const server = this.#server;
    const { fence, after, head, writes } = batch;
    const all = [{ key: "head", value: head }, ...writes];
    if (server.holds(fence) && server.headIs(after)) return { kind: "committed", revision: server.apply(all) };
    return this.#fateOf(batch)!;
  }

  #fateOf(batch: Batch): BatchResult | undefined {
    return fateOf(batch, { head: this.#server.get("head"), own: this.#server.get(batch.fence.candidateKey)?.createRevision });
  }

  /** A request that needs room: "full" is believed only with what the store shows behind it, as the adapter does (3.13). */
  async #put<T>(operation: string, signal: AbortSignal, look: () => T | undefined, put: () => T, onAttempt?: (error: unknown) => void): Promise<T> {
    const answer = await this.#ask(operation, signal, () => this.#server.withinQuota(put), onAttempt);
    if (answer !== "full") return answer.value;
    const seen = await this.#ask(operation, signal, look, onAttempt);
    if (seen === undefined) throw new StoreFull(operation, "memory", "database space exceeded");
    return seen;
  }

  /** A request that is repeated until it was answered. `apply` runs at the store, at one moment. */
  async #ask<T>(operation: string, signal: AbortSignal, apply: () => T, onAttempt?: (error: StoreUnavailable) => void): Promise<T> {
    for (;;) {
      await this.#travel(this.#server.defer, signal, apply);
      if (this.#link === "cut") onAttempt?.(new StoreUnavailable(operation, "memory", "connection refused", false));
      if (this.#link === "cut" || this.#link === "hung") await this.#change(signal, () => this.#link === "up");
      const result = apply();
      await this.#travel(this.#arrive, signal);
      if (this.#link === "up") return result;
      onAttempt?.(new StoreUnavailable(operation, "memory", "connection lost", true));
      if (this.#link === "deaf") await this.#change(signal, () => this.#link !== "deaf");
    }
  }

  /** A request that fails while the store cannot be reached. */
  async #read<T>(operation: string, signal: AbortSignal, apply: () => T): Promise<T> {
    await this.#travel(this.#server.defer, signal);
    if (this.#link === "cut") throw new StoreUnavailable(operation, "memory", "connection refused", false);
    return this.#ask(operation, signal, apply);
  }

  /** `request`: what the store does when it arrives, though it was given up meanwhile. */
  #travel(by: Defer, signal: AbortSignal, request?: () => unknown): Promise<void> {
    return new Promise((resolve, reject) => {
      by(() => {
        const stop = [signal, this.#closed.signal].find(({ aborted }) => aborted);
        if (stop === undefined) return resolve();
        reject(stop.reason);
        if (request !== undefined && this.#link === "up" && this.abandonedLands()) void Promise.try(request).catch(() => {});
      });
    });
  }

  #wake(): void {
    for (const wake of [...this.#wakers.keys()]) this.#arrive(wake);
  }

  /** Until the link or the server changed to what is wanted. */
  async #change(signal: AbortSignal, wanted: () => boolean): Promise<void> {
    await this.#follow(signal, () => (wanted() ? true : undefined), false);
    await this.#travel(this.#server.defer, signal);
  }

  /** Looks now and after each change until `look` finds something; undefined when aborted. Blind while the link is not up. */
  #follow<T>(signal: AbortSignal, look: () => T | undefined, needsLink = true): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        if (done || (needsLink && this.#link !== "up")) return;
        try {
          const found = look();
          if (found !== undefined) finish(() => resolve(found));
        } catch (error) {
          finish(() => reject(error));
        }
      };
      let done = false;
      const aborted = (): void => finish(() => resolve(undefined));
      const stopWatching = this.#server.onChange(wake);
      const finish = (settle: () => void): void => {
        done = true;
        stopWatching();
        this.#wakers.delete(wake);
        signal.removeEventListener("abort", aborted);
        this.#closed.signal.removeEventListener("abort", aborted);
        settle();
      };
      this.#wakers.set(wake, stopWatching);
      signal.addEventListener("abort", aborted, { once: true });
      this.#closed.signal.addEventListener("abort", aborted, { once: true });
      if (signal.aborted || this.#closed.signal.aborted) aborted();
      else this.#arrive(wake);
    });
  }
}
