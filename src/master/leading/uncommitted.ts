/**
 * The writes and messages of steps that are not yet durable (3.1): the batch in flight and the queue behind it, with
 * the before-images that undo them (3.7).
 */
import { EventOrder } from "../../core/master/outbound/event-order.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Step } from "../../core/master/step/tx.ts";
import { Pipeline, type PipelineBatch } from "../../core/pipeline.ts";
import type { Change } from "../../core/registry/change.ts";
import { effectOfWrite, type EncodedWrite, keyOfWrite } from "../../core/registry/row-encoder.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { limits } from "../../core/model/bounds/limits.ts";

/** The leader handles no inputs while more than this many steps or bytes are queued. */
const MAX_STEPS = 5_000;
const MAX_BYTES = 64 * 1024 * 1024;
/** New work waits while this many batches of the default size are queued: enough to keep etcd busy, and quick to drain. */
const BACKLOG_BATCHES = 4;

export interface LeaderBatch extends PipelineBatch<EncodedWrite, Output> {
  /** The changes of each atom, in order. */
  readonly changes?: readonly (readonly Change[])[];
}

export class Uncommitted {
  readonly #tables: Tables;
  readonly #pipeline = new Pipeline<EncodedWrite, Output>({ rows: limits.batchRows, bytes: limits.batchBytes }, keyOfWrite, effectOfWrite);
  readonly #order = new EventOrder();
  /** The before-images of each atom, oldest first. */
  #undo: (readonly Change[])[] = [];
  /** The changes of the same atoms. */
  #changes: (readonly Change[])[] = [];

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  get isEmpty(): boolean {
    return this.#pipeline.depth === 0;
  }

  /** True if the queue is so long that no input may be handled (13.4). */
  get isFull(): boolean {
    return this.#pipeline.depth > MAX_STEPS || this.#pipeline.bytes > MAX_BYTES;
  }

  /** True if the queue is short enough to start new work (3.17). */
  get hasRoom(): boolean {
    const { rows, bytes } = this.#pipeline;
    return rows < BACKLOG_BATCHES * limits.batchRows && bytes < BACKLOG_BATCHES * limits.batchBytes;
  }

  /** The number of queued steps, plus one for a batch in flight. */
  get depth(): number {
    return this.#pipeline.depth;
  }

  /** True if waiting cannot make the next batch larger: it is full, or the queue holds back new work. */
  fillsBatch(maxRows: number): boolean {
    const { rows, bytes } = this.#pipeline;
    return rows >= maxRows || bytes >= limits.batchBytes || !this.hasRoom || this.isFull;
  }

  /** Queues a step, and returns those of its messages that may be sent immediately. */
  add(step: Step): readonly Output[] {
    for (const undo of step.undo) this.#undo.push(undo);
    for (const { changes } of step.atoms) this.#changes.push(changes);
    const { now, durable } = this.#order.take(step.messages);
    this.#pipeline.push(step.atoms, durable);
    return now;
  }

  /** Queues a message without a write. The next transaction releases it. */
  addMessage(message: Output): void {
    this.#pipeline.push([], [message]);
  }

  next(maxRows: number): LeaderBatch | undefined {
    const batch = this.#pipeline.next(maxRows);
    return batch && { ...batch, changes: this.#changes.slice(0, batch.atoms) };
  }

  committed(batch: LeaderBatch): void {
    this.#undo.splice(0, batch.atoms);
    this.#changes.splice(0, batch.atoms);
    this.#pipeline.complete();
  }

  /** Queues the batch in flight again, after etcd has rejected it for its size (3.19). */
  requeue(): void {
    this.#pipeline.requeue();
  }

  /** Records that a released message was sent, and returns the unfenced messages that waited for it (3.16). */
  sent(message: Output): readonly Output[] {
    return this.#order.said(message);
  }

  /** Reverts all uncommitted writes and discards their messages. */
  undo(): void {
    this.#pipeline.clear();
    this.#order.clear();
    this.#apply(this.#undo);
    this.#undo = [];
    this.#changes = [];
  }

  /** Reverts a step that was not added. */
  discard(step: Step): void {
    this.#apply(step.undo);
  }

  #apply(undo: readonly (readonly Change[])[]): void {
    for (const changes of undo.toReversed()) for (const change of changes) this.#tables.apply(change);
  }
}
