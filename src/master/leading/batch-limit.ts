/**
 * Decides how many rows a batch may have (3.19). etcd does not report its limits, each member has its own, and a
 * restart can change them. So the leader tries a large batch when it has one, and lowers the limit if etcd rejects it.
 */
import { limits } from "../../core/model/bounds/limits.ts";

export interface BatchLimitSettings {
  /** The rows that every etcd must accept in one batch. */
  readonly defaultRows: number;
  readonly maxRows: number;
  /** The time after a rejection at which `maxRows` is tried again. */
  readonly retryAfterMs: number;
}

export const defaultBatchLimit: BatchLimitSettings = Object.freeze({
  defaultRows: limits.batchRows,
  maxRows: limits.largeBatchRows,
  retryAfterMs: 5 * 60_000,
});

export class BatchLimit {
  readonly #settings: BatchLimitSettings;
  #loweredRows = 0;
  #loweredUntil = -Infinity;

  constructor(settings: BatchLimitSettings) {
    this.#settings = settings;
  }

  rows(now: number): number {
    return now < this.#loweredUntil ? this.#loweredRows : this.#settings.maxRows;
  }

  /** True if etcd may reject this batch although its flags are valid. A single atom cannot be split, so it must fit. */
  isLarge(rows: number, atoms: number): boolean {
    return rows > this.#settings.defaultRows && atoms > 1;
  }

  /** Lowers the limit in steps of etcd's default size until it excludes the rejected batch. */
  rejected(rows: number, now: number): void {
    const { defaultRows, maxRows, retryAfterMs } = this.#settings;
    let lowered = maxRows;
    while (lowered >= rows) lowered -= defaultRows + 1;
    this.#loweredRows = Math.max(defaultRows, lowered);
    this.#loweredUntil = now + retryAfterMs;
  }
}
