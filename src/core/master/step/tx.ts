/**
 * A step changes durable state and sends messages only through its `Tx`. Changes are applied to the tables immediately,
 * so that the rest of the step sees them, and are collected with their before-images. Messages are collected in order.
 */
import { assert } from "../../../util/base/assert.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { limits } from "../../model/bounds/limits.ts";
import type { Atom } from "../../pipeline.ts";
import { type Change, rowKey } from "../../registry/change.ts";
import { type EncodedWrite, type RowEncoder, sizeOfWrite } from "../../registry/row-encoder.ts";
import type { Tables } from "../../registry/tables.ts";
import type { Continuation } from "./input.ts";
import type { Output } from "./output.ts";

/** The changes of one `put`, and the etcd writes that store them. */
export interface StepAtom extends Atom<EncodedWrite> {
  readonly changes: readonly Change[];
}

export interface Step {
  readonly atoms: readonly StepAtom[];
  readonly messages: readonly Output[];
  /** For each atom, the changes that revert it. Applied from last to first, they undo the step (3.7). */
  readonly undo: readonly (readonly Change[])[];
  /** The unfinished part of the input. It is handled next, after any deadlines that are due. */
  readonly continuation: Continuation | undefined;
}

export class Tx {
  /** Monotonic milliseconds, as given to the step. */
  readonly now: number;
  readonly #tables: Tables;
  readonly #encoder: RowEncoder;
  /** Returns the row that must be a leadership's first write, or undefined once it is written. */
  readonly #opening: () => Change | undefined;
  readonly #atoms: StepAtom[] = [];
  readonly #messages: Output[] = [];
  readonly #undo: (readonly Change[])[] = [];
  #continuation: Continuation | undefined;
  #attachment: Iterable<Change> | undefined;
  #bytes = 0;

  constructor(tables: Tables, now: number, encoder: RowEncoder, opening: () => Change | undefined = () => undefined) {
    this.#tables = tables;
    this.now = now;
    this.#encoder = encoder;
    this.#opening = opening;
  }

  /**
   * Writes one atom: changes that become durable together (3.8). Atoms become durable in order. Deleting a row that does
   * not exist is skipped, because etcd does not report that to watchers and the batch must not count it (3.10).
   */
  put(...changes: readonly Change[]): void {
    this.open();
    this.#put(changes, this.#attachment);
  }

  /** Adds rows to the next atom that leaves a row different from before. Each of them is applied before the next one is taken. */
  attach(rows: Iterable<Change>): void {
    this.#attachment = rows;
  }

  /** Returns true if no atom has taken the attached rows. They are then never written. */
  detach(): boolean {
    const wasUnused = this.#attachment !== undefined;
    this.#attachment = undefined;
    return wasUnused;
  }

  /** Writes the leadership's opening row, unless it is already written. */
  open(): void {
    const opening = this.#opening();
    if (opening !== undefined) this.#put([opening]);
  }

  #put(requested: readonly Change[], attachment?: Iterable<Change>): void {
    const changes: Change[] = [];
    const previous: Change["record"][] = [];
    const undo: Change[] = [];
    // Registered before the first change, so that `rollBack` reverts it if anything below throws.
    this.#undo.push(undo);
    this.#apply(requested, changes, previous, undo);
    if (attachment !== undefined && changes.some(({ record }, at) => !sameContent(record, previous[at]))) {
      this.#attachment = undefined;
      this.#apply(attachment, changes, previous, undo);
    }
    if (changes.length === 0) return void this.#undo.pop();
    const writes = this.#encoder.encode(changes, previous);
    let bytes = 0;
    for (const { key, value } of writes) bytes += sizeOfWrite(key, value);
    // Sizes are validated on arrival. An atom that escaped validation must not reach etcd, which would reject it (3.9).
    assert(bytes <= limits.batchBytes, () => `${changes.map(rowKey).join(" with ").slice(0, 300)} takes ${bytes} bytes: no batch holds it`);
    this.#bytes += bytes;
    this.#atoms.push({ changes, writes, bytes });
  }

  #apply(requested: Iterable<Change>, changes: Change[], previous: Change["record"][], undo: Change[]): void {
    for (const change of requested) {
      const before = this.#tables.apply(change);
      if (before.record === undefined && change.record === undefined) continue;
      changes.push(change);
      previous.push(before.record);
      undo.unshift(before);
    }
  }

  /** The changes so far, in order, each with the previous record of its row. */
  *changes(): Generator<readonly [before: Change["record"], after: Change]> {
    for (const [at, { changes }] of this.#atoms.entries()) {
      const before = this.#undo[at]!;
      for (const [i, change] of changes.entries()) yield [before[before.length - 1 - i]!.record, change];
    }
  }

  /** The encoded size of the changes so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The encoded size of a change in bytes. Handlers use it to reject input that would not fit a batch (3.9). */
  sizeOf(change: Change): number {
    return this.#encoder.sizeOf(change);
  }

  /** Queues a message. It is sent once the writes of this step and of all earlier steps are durable. */
  send(output: Output): void {
    this.#messages.push(output);
  }

  /** Defers the rest of a long input to later steps, which keeps every step short. */
  defer(continuation: Continuation | undefined): void {
    this.#continuation = continuation;
  }

  /** The input that was last passed to `defer`. */
  get continuation(): Continuation | undefined {
    return this.#continuation;
  }

  /** Restores the tables to their state before the step. Called when the step has failed. */
  rollBack(): void {
    for (const changes of this.#undo.toReversed()) for (const change of changes) this.#tables.apply(change);
  }

  finish(): Step {
    return { atoms: this.#atoms, messages: this.#messages, undo: this.#undo, continuation: this.#continuation };
  }
}
