/**
 * Chooses the key ranges in which the registry is read (3.21). To count the keys of a range, etcd visits all of them, whatever
 * the limit of the request, and version 3.4 blocks writes meanwhile. So no range should hold many more keys than a page.
 */
import { keyBetween, type KeyRange, type KeySpace, STORE_ENTRIES, TASKS } from "./keys.ts";

/** A range with more pages than this is divided. */
const MAX_UNDIVIDED_PAGES = 4;
const MAX_PIECES = 16;
/** Launch ids are random hexadecimal strings. The tasks are divided by their first four digits. */
const ID_PREFIXES = 0x1_0000;
/** The tasks below this prefix are read first. Their number gives an estimate of the rest. */
const SAMPLE_END = 0x0100;
const PAGES_PER_TASK_RANGE = 2;

/** The part of etcd's response that the plan needs. */
export interface PageSummary {
  readonly keys: readonly Buffer[];
  /** The number of keys in the whole range that was requested. */
  readonly count: number;
}

export class LoadPlan {
  readonly #keys: KeySpace;
  /** The ranges that remain, the last one first. */
  readonly #pending: KeyRange[];

  constructor(keys: KeySpace) {
    const [entries, tasks] = [keys.below(STORE_ENTRIES), keys.below(TASKS)];
    this.#keys = keys;
    this.#pending = keys.rows.flatMap((range) => cut(range, [entries.start, entries.end, tasks.start, this.#taskKey(SAMPLE_END)])).toReversed();
  }

  /** The next range to read, in key order. Undefined when everything has been read. */
  get next(): KeyRange | undefined {
    return this.#pending.at(-1);
  }

  /** Records the response for `next`. `pageRows` is the number of rows that the following pages are expected to hold. */
  advance({ keys, count }: PageSummary, pageRows: number): void {
    const range = this.#pending.pop()!;
    if (range.start.equals(this.#keys.key(TASKS))) this.#divideTasks(count, pageRows);
    const [first, last] = [keys[0], keys.at(-1)];
    if (first === undefined || last === undefined || count <= keys.length) return;
    const rest = { start: Buffer.concat([last, Buffer.of(0)]), end: range.end };
    const pages = Math.ceil((count - keys.length) / pageRows);
    this.#push(rest, pages <= MAX_UNDIVIDED_PAGES ? [] : (prefixEnds(rest, first, last) ?? evenSteps(rest, Math.min(MAX_PIECES, pages))));
  }

  /** Divides the range that follows the sample. */
  #divideTasks(sampled: number, pageRows: number): void {
    const width = Math.ceil((SAMPLE_END * PAGES_PER_TASK_RANGE * pageRows) / sampled);
    const bounds: Buffer[] = [];
    for (let prefix = SAMPLE_END + width; prefix < ID_PREFIXES; prefix += width) bounds.push(this.#taskKey(prefix));
    this.#push(this.#pending.pop()!, bounds);
  }

  #taskKey(prefix: number): Buffer {
    return this.#keys.key(TASKS + prefix.toString(16).padStart(4, "0"));
  }

  #push(range: KeyRange, bounds: readonly Buffer[]): void {
    for (const piece of cut(range, bounds).toReversed()) this.#pending.push(piece);
  }
}

/** Cuts a range at those of the ascending `bounds` that lie inside it. The pieces cover it exactly. */
function cut(range: KeyRange, bounds: readonly Buffer[]): KeyRange[] {
  const starts = [range.start];
  for (const bound of bounds) if (bound.compare(starts.at(-1)!) > 0 && bound.compare(range.end) < 0) starts.push(bound);
  return starts.map((start, index) => ({ start, end: starts[index + 1] ?? range.end }));
}

function evenSteps(range: KeyRange, pieces: number): Buffer[] {
  return Array.from({ length: pieces - 1 }, (_, index) => keyBetween(range, index + 1, pieces));
}

/**
 * If the keys of a page share a much longer prefix than the ends of the range do, even steps would leave nearly all keys in the first
 * piece. This returns the ends of ever shorter prefixes instead, and otherwise undefined.
 */
function prefixEnds(range: KeyRange, first: Buffer, last: Buffer): Buffer[] | undefined {
  const [shortest, longest] = [sharedLength(range.start, range.end) + 1, sharedLength(first, last)];
  if (longest <= shortest + 1) return undefined;
  const step = Math.ceil((longest - shortest) / MAX_PIECES);
  const bounds: Buffer[] = [];
  // No key of the registry contains the byte 0xff, because keys are UTF-8.
  for (let length = longest; length >= shortest; length -= step) bounds.push(Buffer.concat([last.subarray(0, length), Buffer.of(0xff)]));
  return bounds;
}

function sharedLength(a: Buffer, b: Buffer): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
