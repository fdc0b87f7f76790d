/**
 * Keeps a warm copy of the registry: loads it once, then folds the watch into it. A leadership works on the same tables,
 * and folding resumes from them when it ends (3.7, D8).
 */
import { anySignal, onAbort } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type FoldPosition, fold } from "../../core/registry/fold.ts";
import { NEWEST_FORMAT, RESTORING_FORMAT } from "../../core/registry/formats.ts";
import { Tables } from "../../core/registry/tables.ts";
import { afterLoss } from "../../core/master/state/set-back.ts";
import type { RegistryPort, RevisionChanges } from "../../core/interfaces/registry.ts";
import type { TaskSeal } from "../../core/interfaces/task-seal.ts";
import { packTask } from "../packed-task.ts";
import { RegistryLoader } from "../registry-loader.ts";
import { decodeRevision } from "../registry-reader.ts";

/** The follower yields to the event loop after this long, so that a master that is catching up still sends heartbeats (3.14). */
const TURN_MS = 20;
/** Shorter, because the last batch of a turn may take another 12 ms (3.19). */
const WATCH_TURN_MS = 8;
/** Further foreign keys are ignored without a report. */
const MAX_FOREIGN_KEYS = 100;

interface Waiter {
  readonly revision: number;
  readonly resolve: () => void;
}

export class Follower {
  readonly #registry: RegistryPort;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #seal: TaskSeal | undefined;
  readonly #recentTasks: number | undefined;
  readonly #foreignKeys = new Set<string>();
  #tables = new Tables();
  #position: FoldPosition = { revision: 0, headModRevision: 0 };
  /** The tables may have missed a change. */
  #needsReload = false;
  #waiters: Waiter[] = [];
  /** When the fold stopped advancing, although a later revision is known to exist. */
  #stalledSince: number | undefined;
  /** The folded revision when a stalled watch was last reopened. */
  #reopenedAtRevision = 0;
  #cancelWatch: () => void = () => {};
  #loadMs = 0;

  constructor(registry: RegistryPort, clock: Clock, telemetry: Telemetry, seal?: TaskSeal, recentTasks?: number) {
    this.#registry = registry;
    this.#clock = clock;
    this.#log = telemetry.log;
    this.#seal = seal;
    this.#recentTasks = recentTasks;
  }

  get tables(): Tables {
    return this.#tables;
  }

  /** The store revision up to which the tables are complete. It is 0 while they need to be loaded. */
  get revision(): number {
    return this.#needsReload ? 0 : this.#position.revision;
  }

  /** The store revision of the tables' contents, even while they are being reloaded. It is 0 before the first load. */
  get shownRevision(): number {
    return this.#position.revision;
  }

  /** The duration of the last load. */
  get loadMs(): number {
    return this.#loadMs;
  }

  get headModRevision(): number {
    return this.#position.headModRevision;
  }

  /** Describes the keys that another program wrote, which are ignored. */
  get foreignKeys(): ReadonlySet<string> {
    return this.#foreignKeys;
  }

  /** Loads all rows at one revision. Throws if the store cannot be read or has an unsupported format. */
  async load(signal: AbortSignal): Promise<void> {
    const tables = new Tables(this.#recentTasks);
    const loader = new RegistryLoader(tables, ({ key, reason }) => this.#reportForeign(`${key}: ${reason}`), this.#seal);
    const startedAt = this.#clock.now();
    const loaded = await this.#registry.load((rows) => inTurns(this.#clock, TURN_MS, rows, (row) => loader.add(row)), signal);
    // This master may have become the leader meanwhile, and its tables must then not be replaced.
    signal.throwIfAborted();
    loader.finish();
    checkFormat(tables.meta?.format ?? 0);
    this.#loadMs = this.#clock.now() - startedAt;
    this.#tables = tables;
    this.resume(loaded.revision, loaded.headModRevision);
  }

  /**
   * Folds the watch until aborted. Loads first if necessary, and again whenever a change may have been missed. Throws if the store
   * has gone back to an older state (3.11), which an operator must confirm with `registry restore`.
   */
  async follow(signal: AbortSignal, onFolded: () => void): Promise<void> {
    while (!signal.aborted) {
      if (this.revision === 0) {
        await this.load(signal);
        onFolded();
      }
      const watching = new AbortController();
      using either = anySignal([signal, watching.signal]);
      this.#cancelWatch = () => watching.abort();
      const onChanges = (changes: readonly RevisionChanges[]): Promise<void> =>
        inTurns(this.#clock, WATCH_TURN_MS, changes, (batch) => {
          if (either.signal.aborted) return;
          this.#fold(batch);
          if (this.#needsReload) watching.abort();
          else onFolded();
        });
      const end = await this.#registry.watch(this.#position.revision + 1, onChanges, either.signal);
      if (end.kind === "wentBack") {
        throw new MesarchError("refused", `etcd was set back to an older state: ${end.detail}`, {
          remedy:
            "If it was restored from a backup, stop all masters and run `mesarch registry restore`. " +
            `If its data is lost, ${afterLoss(this.#tables.meta?.clusterId ?? "")}`,
        });
      }
      if (signal.aborted) return;
      if (!watching.signal.aborted) this.#needsReload = true;
      const next = this.#needsReload ? "loading everything again" : "watching again";
      this.#log.warn(`the watch of the registry ended unexpectedly; ${next}`, { end: end.kind, revision: this.#position.revision });
    }
  }

  /**
   * Call it periodically with a revision that is known to exist. A watch that makes no progress towards it for `timeoutMs` is
   * reopened. If the new watch stalls too, for at least as long as a load takes, the registry is reloaded (3.15).
   */
  expect(revision: number, timeoutMs: number): void {
    if (this.revision === 0 || this.revision >= revision) {
      this.#stalledSince = undefined;
      return;
    }
    const now = this.#clock.now();
    this.#stalledSince ??= now;
    const wasReopened = this.#reopenedAtRevision === this.#position.revision;
    if (now - this.#stalledSince < Math.max(timeoutMs, wasReopened ? this.#loadMs : 0)) return;
    this.#needsReload = wasReopened;
    this.#reopenedAtRevision = this.#position.revision;
    this.#stalledSince = undefined;
    this.#cancelWatch();
  }

  /** Declares the tables complete up to `revision`. A leadership calls it when it ends. */
  resume(revision: number, headModRevision: number): void {
    this.#position = { revision, headModRevision };
    this.#needsReload = false;
    this.#onProgress();
  }

  /** Resolves when everything up to `revision` is folded. */
  reached(revision: number, signal: AbortSignal): Promise<void> {
    if (this.revision >= revision) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        revision,
        resolve: () => {
          stopListening();
          resolve();
        },
      };
      this.#waiters.push(waiter);
      const stopListening = onAbort(signal, () => {
        this.#waiters = this.#waiters.filter((other) => other !== waiter);
        reject(signal.reason as Error);
      });
    });
  }

  #fold({ revision, writes }: RevisionChanges): void {
    try {
      const { foreign, ...batch } = decodeRevision(writes, this.#tables, this.#seal);
      for (const { key, reason } of foreign) this.#reportForeign(`${key}: ${reason}`);
      const result = fold(this.#tables, this.#position, { revision, ...batch });
      this.#tables.tasks.packOldest(packTask);
      if (result.kind === "foreign") this.#reportForeign(result.detail);
      if (result.kind !== "gap") return this.#onProgress();
      this.#log.warn("the watch of the registry missed changes", { detail: result.detail });
    } catch (error) {
      // The batch may have been applied in part.
      this.#log.error("changes from the registry could not be applied", { revision, error });
    }
    this.#needsReload = true;
  }

  /** Logs each foreign key once (3.10). */
  #reportForeign(detail: string): void {
    if (this.#foreignKeys.size >= MAX_FOREIGN_KEYS || this.#foreignKeys.has(detail)) return;
    this.#foreignKeys.add(detail);
    this.#log.error("keys below the registry's prefix were not written by mesarch; they are ignored", { detail });
  }

  #onProgress(): void {
    this.#stalledSince = undefined;
    if (this.#waiters.length === 0) return;
    const due = this.#waiters.filter((waiter) => waiter.revision <= this.#position.revision);
    if (due.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => waiter.revision > this.#position.revision);
    for (const waiter of due) waiter.resolve();
  }
}

function checkFormat(format: number): void {
  if (format === RESTORING_FORMAT) {
    throw new MesarchError("refused", "the restore of a snapshot into etcd has not finished", {
      remedy: "If mesarch snapshot restore was interrupted, run it again.",
    });
  }
  if (format > NEWEST_FORMAT) {
    throw new MesarchError("refused", `the registry has format ${format}, and this version of mesarch reads formats up to ${NEWEST_FORMAT}`, {
      remedy: "Run the newer version of mesarch that wrote it.",
    });
  }
}
