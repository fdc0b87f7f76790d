/**
 * What steps wrote and wanted said, and the registry does not have yet (3.1): one batch in flight and the rest behind it,
 * with all that it takes to undo them (3.7).
 */
import { EventOrder } from "../../core/master/outbound/event-order.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Step } from "../../core/master/step/tx.ts";
import { Pipeline, type PipelineBatch } from "../../core/pipeline.ts";
import { type Change, rowKey } from "../../core/registry/change.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { limits } from "../../core/model/limits.ts";

/** Steps, and bytes of theirs, that may wait before no more inputs are taken. */
const STEPS = 5_000;
const BYTES = 64 * 1024 * 1024;
/** Full batches that may wait before no new work is begun: enough to keep the registry busy, and a short wait for its end. */
const BATCHES_BEFORE_WORK = 4;

export class Uncommitted {
  readonly #tables: Tables;
  readonly #pipeline = new Pipeline<Change, Output>({ rows: limits.batchRows, bytes: limits.batchBytes }, rowKey);
  readonly #order = new EventOrder();
  /** Before-images of atoms, oldest first. */
  #undo: (readonly Change[])[] = [];

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  get isEmpty(): boolean {
    return this.#pipeline.depth === 0;
  }

  /** So much waits that nothing more is to be handled (13.4). */
  get isFull(): boolean {
    return this.#pipeline.depth > STEPS || this.#pipeline.bytes > BYTES;
  }

  /** So little waits that new work may be begun (3.17). */
  get hasRoom(): boolean {
    const { rows, bytes } = this.#pipeline;
    return rows < BATCHES_BEFORE_WORK * limits.batchRows && bytes < BATCHES_BEFORE_WORK * limits.batchBytes;
  }

  /** Takes a step over and returns which of its words are to be said at once. */
  take(step: Step): readonly Output[] {
    for (const undo of step.undo) this.#undo.push(undo);
    const { now, durable } = this.#order.take(step.words);
    this.#pipeline.push(step.atoms, durable);
    return now;
  }

  /** A word with nothing to write: it goes with the next transaction. */
  say(word: Output): void {
    this.#pipeline.push([], [word]);
  }

  next(): PipelineBatch<Change, Output> | undefined {
    return this.#pipeline.next();
  }

  committed(batch: PipelineBatch<Change, Output>): void {
    this.#undo.splice(0, batch.atoms);
    this.#pipeline.settle();
  }

  /** One of its words was said: what comes right behind it. */
  said(word: Output): readonly Output[] {
    return this.#order.said(word);
  }

  /** None of it happened. */
  undo(): void {
    this.#pipeline.clear();
    this.#order.clear();
    this.#apply(this.#undo);
    this.#undo = [];
  }

  /** The step did not happen; it was not taken over. */
  refuse(step: Step): void {
    this.#apply(step.undo);
  }

  #apply(undo: readonly (readonly Change[])[]): void {
    for (const changes of undo.toReversed()) for (const change of changes) this.#tables.apply(change);
  }
}
