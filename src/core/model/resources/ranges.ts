/**
 * Sets of whole numbers kept as closed ranges, such as ports. Ranges are begin, end pairs: sorted, disjoint and coalesced
 * (no pair touches the next). They lie in pieces, so that a task that takes a port of thousands copies one of these.
 */
import { type Checked, accept, refuse } from "../checked.ts";

export type Ranges = readonly Pairs[];

/** Begin, end, begin, end, … */
type Pairs = readonly number[];

export const NO_RANGES: Ranges = Object.freeze([]);

/** Numbers in one piece at most: 128 ranges. */
const PIECE = 256;

/** Sorts and coalesces pairs given in any order, overlapping or not. */
export function coalesce(pairs: Pairs): Ranges {
  const order: number[] = [];
  for (let i = 0; i < pairs.length; i += 2) order.push(i);
  order.sort((a, b) => pairs[a]! - pairs[b]!);
  const out: number[] = [];
  for (const i of order) append(out, pairs[i]!, pairs[i + 1]!);
  return inPieces(out);
}

/** Whether two of the given pairs share a number. */
export function overlapping(pairs: Pairs): boolean {
  return countOf(coalesce(pairs)) !== countOf([pairs]);
}

/** All pairs in one list. */
export function pairsOf(ranges: Ranges): Pairs {
  return ranges.length === 1 ? ranges[0]! : ranges.flat();
}

/** All numbers of either. */
export function unionOf(a: Ranges, b: Ranges): Ranges {
  return changed(a, pairsOf(b), unionOfPairs);
}

/** The numbers of `a` that are not in `b`. */
export function differenceOf(a: Ranges, b: Ranges): Ranges {
  return changed(a, pairsOf(b), differenceOfPairs);
}

/** Whether every number of `b` is in `a`. Coalesced, so each range of `b` must lie within one range of `a`. */
export function includesRanges(a: Ranges, b: Ranges): boolean {
  return everyPair(b, (begin, end) => {
    const [first, last] = endingFrom(a, begin);
    return first <= begin && end <= last;
  });
}

/** Whether the two share a number. */
export function rangesMeet(a: Ranges, b: Ranges): boolean {
  const [many, few] = a.length < b.length ? [b, a] : [a, b];
  return !everyPair(few, (begin, end) => endingFrom(many, begin)[0] > end);
}

/** How many numbers there are. */
export function countOf(ranges: Ranges): number {
  let count = 0;
  for (const pairs of ranges) for (let i = 0; i < pairs.length; i += 2) count += pairs[i + 1]! - pairs[i]! + 1;
  return count;
}

/** Reads `[1-5, 8-8]`; overlapping ranges are coalesced, as in Mesos. `[]` is empty. */
export function parseRanges(text: string): Checked<Ranges> {
  const inner = /^\[(.*)\]$/s.exec(text)?.[1];
  if (inner === undefined) return refuse(`'${text}' is not a list of ranges, such as [31000-32000]`);
  if (inner.trim() === "") return accept(NO_RANGES);
  const pairs: number[] = [];
  for (const part of inner.split(",")) {
    const match = /^(\d+)\s*-\s*(\d+)$/.exec(part.trim());
    if (match === null) return refuse(`'${part.trim()}' is not a range, such as 31000-32000`);
    const [begin, end] = [Number(match[1]), Number(match[2])];
    const error = rangeError(begin, end);
    if (error !== undefined) return refuse(error);
    pairs.push(begin, end);
  }
  return accept(coalesce(pairs));
}

/** Why a closed range is not acceptable, if so: ends are whole, from 0 to below 2^53, and in order. */
export function rangeError(begin: number, end: number): string | undefined {
  if (!Number.isSafeInteger(begin) || !Number.isSafeInteger(end) || begin < 0 || end < 0) {
    return `range ${begin}-${end} is not within 0 to 2^53 - 1`;
  }
  return begin > end ? `range ${begin}-${end} begins after its end` : undefined;
}

export function rangesText(ranges: Ranges): string {
  const parts: string[] = [];
  everyPair(ranges, (begin, end) => parts.push(`${begin}-${end}`) > 0);
  return `[${parts.join(",")}]`;
}

/** Makes only those pieces anew that lie where the other pairs do, or beside them. */
function changed(ranges: Ranges, other: Pairs, change: (a: Pairs, b: Pairs) => Pairs): Ranges {
  if (other.length === 0) return ranges;
  const from = Math.max(0, firstPiece(ranges, other[0]! - 1) - 1);
  let to = from;
  while (to < ranges.length && ranges[to]![0]! <= other.at(-1)! + 1) to += 1;
  return ranges.toSpliced(from, to - from, ...inPieces(change(pairsOf(ranges.slice(from, to)), other)));
}

function inPieces(pairs: Pairs): Ranges {
  if (pairs.length === 0) return NO_RANGES;
  // The copy lacks the spare capacity that `push` has reserved.
  if (pairs.length <= PIECE) return [pairs.slice()];
  const pieces: Pairs[] = [];
  // Half full, so that the next changes do not have to cut them again.
  for (let i = 0; i < pairs.length; i += PIECE / 2) pieces.push(pairs.slice(i, i + PIECE / 2));
  return pieces;
}

function unionOfPairs(a: Pairs, b: Pairs): Pairs {
  const out: number[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    if (j >= b.length || (i < a.length && a[i]! <= b[j]!)) {
      append(out, a[i]!, a[i + 1]!);
      i += 2;
    } else {
      append(out, b[j]!, b[j + 1]!);
      j += 2;
    }
  }
  return out;
}

function differenceOfPairs(a: Pairs, b: Pairs): Pairs {
  const out: number[] = [];
  let j = 0;
  for (let i = 0; i < a.length; i += 2) {
    let begin = a[i]!;
    const end = a[i + 1]!;
    while (j < b.length && b[j + 1]! < begin) j += 2;
    for (let k = j; k < b.length && b[k]! <= end; k += 2) {
      if (b[k]! > begin) out.push(begin, b[k]! - 1);
      begin = b[k + 1]! + 1;
    }
    if (begin <= end) out.push(begin, end);
  }
  return out;
}

/** The first range that ends at this number or later; one beyond all numbers when none does. */
function endingFrom(ranges: Ranges, number: number): readonly [begin: number, end: number] {
  const pairs = ranges[firstPiece(ranges, number)];
  if (pairs === undefined) return [Infinity, Infinity];
  const at = 2 * lowest(pairs.length / 2, (i) => pairs[2 * i + 1]! >= number);
  return [pairs[at]!, pairs[at + 1]!];
}

/** Index of the first piece that ends at this number or later; their count when none does. */
function firstPiece(ranges: Ranges, number: number): number {
  return lowest(ranges.length, (i) => ranges[i]!.at(-1)! >= number);
}

/** The lowest index from which on it holds. */
function lowest(count: number, holds: (index: number) => boolean): number {
  let low = 0;
  for (let high = count; low < high; ) {
    const middle = (low + high) >> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function everyPair(ranges: Ranges, holds: (begin: number, end: number) => boolean): boolean {
  return ranges.every((pairs) => {
    for (let i = 0; i < pairs.length; i += 2) if (!holds(pairs[i]!, pairs[i + 1]!)) return false;
    return true;
  });
}

/** Adds a range that begins no earlier than those already in `out`. */
function append(out: number[], begin: number, end: number): void {
  const last = out.length - 1;
  if (last > 0 && begin <= out[last]! + 1) {
    if (end > out[last]!) out[last] = end;
  } else {
    out.push(begin, end);
  }
}
