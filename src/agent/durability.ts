/**
 * Persist before you speak, and before you spawn (8.3): gathers what steps write and want done, makes it durable in
 * groups, and lets it be done in order.
 *
 * When the journal takes nothing, it is stalled: running tasks go on, everything that rests on the journal waits until
 * it could be written anew, and what rests on the stored epoch alone is still said, so that the agent stays in. Where there
 * is no room for an epoch either, all waits: its leader is not obeyed before, and no other.
 */
import { delay } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import { AssertionFailure } from "../util/base/assert.ts";
import type { Epoch } from "../util/base/epoch.ts";
import { MesarchError } from "../util/base/errors.ts";
import { needsNoJournal, isUnfenced, type Output } from "../core/agent/output.ts";
import type { StepResult, Write } from "../core/agent/step.ts";
import { isDiskError } from "../core/agent/disk-verdict.ts";
import { Pipeline } from "../core/pipeline.ts";
import type { Checkpoint, Storage } from "../core/interfaces/checkpoint.ts";
import type { JournalRecord } from "../wire/gen/mesarch/v1/checkpoint.ts";

export interface DurabilityOptions {
  readonly checkpoint: Checkpoint;
  /** The shortest journal that means what all steps so far mean. */
  readonly snapshot: () => JournalRecord[];
  readonly release: (outputs: readonly Output[]) => void;
  readonly onStorage: (storage: Storage, error?: unknown) => void;
  readonly clock: Clock;
  /** Between two attempts to write the journal anew, in milliseconds. Default 2000. */
  readonly retryMs?: number;
}

/** A journal group may have any size: what waits is bounded by the mailbox. */
const UNBOUNDED = { rows: Infinity, bytes: Infinity };

export class Durability {
  readonly #options: DurabilityOptions;
  readonly #retryMs: number;
  /** Records never replace one another, so each has a key of its own. */
  readonly #pipeline = new Pipeline<Write, Output>(UNBOUNDED, () => String((this.#serial += 1)));
  #serial = 0;
  #storage: Storage = "good";
  /** What others believe. */
  #told: Storage = "good";
  #retryAt = -Infinity;
  /** Words whose records wait for a new journal. */
  #held: Output[] = [];
  #running: Promise<void> | undefined;
  #wake: (() => void) | undefined;
  readonly #closing = new AbortController();

  constructor(options: DurabilityOptions) {
    this.#options = options;
    this.#retryMs = options.retryMs ?? 2000;
  }

  get storage(): Storage {
    return this.#storage;
  }

  /** Takes one step. Rejects through `run`, never here. */
  push({ writes, outputs }: Pick<StepResult, "writes" | "outputs">): void {
    const free = outputs.filter(isUnfenced);
    if (free.length > 0) this.#options.release(free);
    const words = free.length === 0 ? outputs : outputs.filter((output) => !isUnfenced(output));
    this.#pipeline.push(writes.length === 0 ? [] : [{ writes, bytes: 0 }], words);
    this.#wake?.();
  }

  /** Works until closed. Rejects when an epoch cannot be stored although the disk is neither full nor failed, and for bugs. */
  async run(): Promise<void> {
    this.#running ??= this.#work();
    await this.#running;
  }

  /** Makes durable what was pushed so far, unless stalled; then `run` resolves. */
  close(): void {
    this.#closing.abort();
    this.#wake?.();
  }

  async #work(): Promise<void> {
    for (;;) {
      const retry = this.#storage !== "good" && this.#options.clock.now() >= this.#retryAt;
      const batch = this.#pipeline.next();
      if (batch === undefined && !retry) {
        if (this.#closing.signal.aborted) return;
        await this.#something();
        continue;
      }
      const { checkpoint } = this.#options;
      const due = checkpoint.wantsRewrite && this.#options.clock.now() >= this.#retryAt;
      // Taken in the same turn as the batch, so it speaks of exactly what was handed out so far.
      const whole = due ? this.#options.snapshot() : undefined;
      if (!(await this.#persist(batch?.writes ?? [], whole))) return;
      this.#release(this.#pipeline.complete());
    }
  }

  /** False if it was closed before there was room for the epoch: then nothing may be done that rests on it. */
  async #persist(writes: readonly Write[], whole: readonly JournalRecord[] | undefined): Promise<boolean> {
    const epoch = writes.findLast((write) => write.kind === "epoch");
    const store = (): Promise<boolean> | boolean => epoch === undefined || this.#storeEpoch(epoch.epoch);
    const journal = (): Promise<void> => (whole === undefined ? this.#append(writes) : this.#rewrite(writes, whole));
    if (writes.some((write) => write.kind === "epoch" && write.followsRecords === true)) return journal().then(store);
    const [stored] = await Promise.all([store(), journal()]);
    return stored;
  }

  async #storeEpoch(epoch: Epoch): Promise<boolean> {
    const { checkpoint, clock, onStorage } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      try {
        await checkpoint.storeEpoch(epoch);
        if (attempt > 1) onStorage(this.#told);
        return true;
      } catch (error) {
        if (!isOfDisk(error)) throw error;
        if (attempt === 1) onStorage("stalled", error);
      }
      await delay(this.#retryMs, this.#closing.signal, clock).catch(() => {});
      if (this.#closing.signal.aborted) return false;
    }
  }

  async #append(writes: readonly Write[]): Promise<void> {
    const { checkpoint } = this.#options;
    if (this.#storage === "stalled") return;
    const records = writes.flatMap((write) => (write.kind === "record" ? [write.record] : []));
    if (records.length === 0) return;
    try {
      if (!checkpoint.appendable) throw new Error("the journal cannot be appended to");
      await checkpoint.append(records);
    } catch (error) {
      if (error instanceof AssertionFailure) throw error;
      // Once more at once, with a snapshot: a full file is no full disk. Only if that fails there is something to tell.
      this.#storage = "stalled";
      this.#retryAt = -Infinity;
    }
  }

  async #rewrite(writes: readonly Write[], whole: readonly JournalRecord[]): Promise<void> {
    const { checkpoint, clock } = this.#options;
    try {
      await checkpoint.rewrite(whole);
      this.#enter("good");
    } catch (error) {
      if (error instanceof AssertionFailure) throw error;
      this.#retryAt = clock.now() + this.#retryMs;
      if (checkpoint.appendable && this.#storage !== "stalled") {
        this.#enter("low", error);
        await this.#append(writes);
      } else {
        this.#enter("stalled", error);
      }
    }
  }

  #release(words: readonly Output[]): void {
    if (this.#storage === "stalled") {
      for (const word of words) if (!needsNoJournal(word)) this.#held.push(word);
      this.#options.release(words.filter(needsNoJournal));
    } else {
      const held = this.#held;
      this.#held = [];
      this.#options.release(held.length === 0 ? words : [...held, ...words]);
    }
  }

  #enter(storage: Storage, error?: unknown): void {
    if (storage === "good") this.#retryAt = -Infinity;
    this.#storage = storage;
    if (this.#told === storage) return;
    this.#told = storage;
    this.#options.onStorage(storage, error);
  }

  /** Until something was pushed, or it is time to try the journal again. */
  async #something(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const { clock } = this.#options;
    const cancel = this.#storage !== "good" ? clock.after(this.#retryAt - clock.now(), resolve) : undefined;
    await promise;
    cancel?.();
    this.#wake = undefined;
  }
}

/** An agent with a full or failed disk keeps running without the new epoch, so that it can report the cause (8.17). */
function isOfDisk(error: unknown): boolean {
  return error instanceof MesarchError ? error.code === "exhausted" : isDiskError((error as NodeJS.ErrnoException).code ?? "");
}
