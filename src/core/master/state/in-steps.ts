/**
 * What is too long for one step (13.8): each item is handled by itself, some in a step, and what is left comes in steps of
 * its own. Anything may happen in between, so an item names what it is about and is looked up when its turn comes.
 *
 * What is left stays in the machine; the input that goes on with it only names it.
 */
import { limits } from "../../model/bounds/limits.ts";
import type { Continuation } from "../step/input.ts";
import type { MasterState } from "./state.ts";
import type { Tx } from "../step/tx.ts";

/** Items handled in one step: each takes some microseconds. Fewer where they write so much that it fills a batch. */
export const ITEMS_AT_ONCE = 500;
/** Decoding so many bytes of packed tasks counts as one more item. */
const DECODED_BYTES_PER_ITEM = 1_024;

/** Handles items of a long piece of work up to a budget; returns what it spent, or undefined when more are left. */
type Piece = (tx: Tx, budget: number) => number | undefined;

/** What steps have left, in the order in which it is to be done, by names that no other machine gives. */
export class Unfinished {
  readonly #nonce: string;
  readonly #pieces = new Map<string, Piece[]>();
  #last = 0;

  constructor(nonce: string) {
    this.#nonce = nonce;
  }

  begin(): string {
    const name = `${this.#nonce}/${(this.#last += 1)}`;
    this.#pieces.set(name, []);
    return name;
  }

  /** Undefined: done, or of a machine before this one, whose steps were undone (3.5). */
  get(name: string): Piece[] | undefined {
    return this.#pieces.get(name);
  }

  get isEmpty(): boolean {
    return this.#pieces.size === 0;
  }

  end(name: string): void {
    this.#pieces.delete(name);
  }
}

/**
 * Handles the items in their order, after whatever this step has left so far.
 *
 * @param cost of one item, in those of the usual kind.
 */
export function inSteps<T>(state: MasterState, tx: Tx, items: Iterable<T>, handle: (tx: Tx, item: T) => void, cost = 1): void {
  const left = items[Symbol.iterator]();
  add(state, tx, (next, budget) => {
    const { tasks } = state.tables;
    const decodedBefore = tasks.decodedBytes;
    for (let items = 0; next.bytes < limits.batchBytes; items += 1) {
      const spent = items * cost + (tasks.decodedBytes - decodedBefore) / DECODED_BYTES_PER_ITEM;
      if (spent >= budget) break;
      const { done, value } = left.next();
      if (done === true) return spent;
      handle(next, value);
    }
    return undefined;
  });
}

/** Does something once all that this step has left is done; at once when nothing is. */
export function afterwards(state: MasterState, tx: Tx, act: (tx: Tx) => void): void {
  add(state, tx, (next) => {
    act(next);
    return 0;
  });
}

/** For work that limits itself: calls `act` once in each later step, for as long as it returns true. */
export function oncePerStep(state: MasterState, tx: Tx, act: (tx: Tx) => boolean): void {
  add(state, tx, (next, budget) => (next === tx || act(next) ? undefined : budget));
}

/** Runs a generator over as many steps as it needs, with each yield as one item, and then passes its result to `act`. */
export function withResult<T>(state: MasterState, tx: Tx, work: Generator<undefined, T>, act: (tx: Tx, result: T) => void): void {
  let result: T;
  function* run(): Generator<undefined, void> {
    result = yield* work;
  }
  inSteps(state, tx, run(), () => {});
  afterwards(state, tx, (last) => act(last, result));
}

export function goOn(state: MasterState, tx: Tx, { work }: Continuation): void {
  doSome(state, tx, work);
}

function add(state: MasterState, tx: Tx, piece: Piece): void {
  const { continuation: rest } = tx;
  const work = rest?.work ?? state.unfinished.begin();
  state.unfinished.get(work)!.push(piece);
  if (rest === undefined) doSome(state, tx, work);
}

function doSome(state: MasterState, tx: Tx, work: string): void {
  const pieces = state.unfinished.get(work);
  if (pieces === undefined) return;
  // From the beginning: what is long about one of the items comes behind all of them.
  tx.defer({ kind: "rest", work });
  let budget = ITEMS_AT_ONCE;
  while (pieces.length > 0) {
    const spent = pieces[0]!(tx, budget);
    if (spent === undefined) return;
    pieces.shift();
    budget -= spent;
  }
  state.unfinished.end(work);
  tx.defer(undefined);
}
