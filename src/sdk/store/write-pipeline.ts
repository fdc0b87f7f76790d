/** Ordered writes at a high rate: the changes that queue up while one write is in flight are merged into the next. */
import { changeBytes, storeLimits } from "../../core/model/bounds/store-limits.ts";
import { Fifo } from "../../util/async/fifo.ts";
import { listOf } from "../arguments.ts";
import { encodeChange, type FrameworkStore, type StoreChange } from "./store.ts";

/** A change without compare-and-set, because merged changes share one version. */
export type PipelineChange = Omit<StoreChange, "ifVersion">;

/** The changes of one write to the store. */
interface Batch {
  readonly changes: Map<string, PipelineChange>;
  /** An upper bound: a change that was replaced still counts. */
  bytes: number;
  readonly written: PromiseWithResolvers<void>;
}

/**
 * Persist, then send:
 *
 *     const pipeline = new WritePipeline(term.store);
 *     pipeline.write(changes).then(() => send(calls), fail);
 *
 * The store always holds the result of a prefix of the changes. After a write has failed, nothing further is written and every call
 * rejects with that error, since later changes may depend on it. End the term then, and load the state again.
 */
export class WritePipeline {
  readonly #store: Pick<FrameworkStore, "write">;
  readonly #queue = new Fifo<Batch>();
  /** The newest batch, as long as it has not been sent. */
  #open: Batch | undefined;
  #newest: Promise<void> = Promise.resolve();
  #isWriting = false;
  #failure: { readonly error: unknown } | undefined;
  #pendingBytes = 0;

  constructor(store: Pick<FrameworkStore, "write">) {
    this.#store = store;
  }

  /** The bytes that are not durable yet. The queue has no bound of its own: stop taking new work while this is high. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /**
   * Resolves when these changes and all earlier ones are durable; with no changes it only waits for the earlier ones. Promises settle
   * in the order of the calls. The changes are atomic if they fit one write (`storeLimits`); a longer list is split in its order.
   */
  write(changes: readonly PipelineChange[]): Promise<void> {
    if (this.#failure === undefined) {
      try {
        this.#enqueue(changes);
      } catch (error) {
        this.#failure = { error };
      }
    }
    const failure = this.#failure;
    if (failure === undefined) return this.#newest;
    return this.#newest.then(() => Promise.reject(failure.error));
  }

  #enqueue(changes: readonly PipelineChange[]): void {
    const encoded = listOf("changes", changes).map(encodeChange);
    const sizes = encoded.map(changeBytes);
    const total = sizes.reduce((sum, size) => sum + size, 0);
    if (!this.#hasRoom(encoded.length, total)) this.#open = undefined;
    for (const [index, { key, value, secret }] of encoded.entries()) {
      const size = sizes[index]!;
      const batch = this.#hasRoom(1, size) ? this.#open! : this.#addBatch();
      batch.changes.set(key, { key, value: value ?? null, secret });
      batch.bytes += size;
    }
    this.#pendingBytes += total;
    if (!this.#isWriting && this.#queue.length > 0) void this.#drain();
  }

  #hasRoom(count: number, bytes: number): boolean {
    const open = this.#open;
    return open !== undefined && open.changes.size + count <= storeLimits.writeChanges && open.bytes + bytes <= storeLimits.writeBytes;
  }

  #addBatch(): Batch {
    const batch: Batch = { changes: new Map(), bytes: 0, written: Promise.withResolvers<void>() };
    // The caller of a list that was split gets only the promise of its last batch.
    batch.written.promise.catch(() => {});
    this.#queue.push(batch);
    this.#open = batch;
    this.#newest = batch.written.promise;
    return batch;
  }

  async #drain(): Promise<void> {
    this.#isWriting = true;
    for (let batch = this.#queue.peek(); batch !== undefined; batch = this.#queue.peek()) {
      if (batch === this.#open) this.#open = undefined;
      try {
        await this.#store.write([...batch.changes.values()]);
      } catch (error) {
        this.#failure = { error };
        this.#pendingBytes = 0;
        for (const { written } of this.#queue.take(Infinity)) written.reject(error);
        break;
      }
      this.#queue.shift();
      this.#pendingBytes -= batch.bytes;
      batch.written.resolve();
    }
    this.#isWriting = false;
  }
}
