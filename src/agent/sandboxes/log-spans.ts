/**
 * The index of one log: a file of spans, ordered by their ends. Each is three little-endian doubles, in the order of `LogSpan`.
 * It is not synced, so after a power loss its tail may be missing or consist of zeros. Readers stop there, and the next write replaces it.
 */
import { type FileHandle, open, readFile, rename, writeFile } from "node:fs/promises";
import type { LogSpan } from "../../wire/gen/mesarch/v1/agent_operator.ts";

const SPAN_BYTES = 24;
/** 768 KiB: nine hours of a log that grows every second. */
export const MAX_SPANS = 32_768;
const SPANS_PER_READ = 512;

export class SpanFile implements AsyncDisposable {
  readonly #file: FileHandle;

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Returns undefined if there is no such file. Rejects with a system error, as all methods do. */
  static async open(path: string): Promise<SpanFile | undefined> {
    try {
      return new SpanFile(await open(path, "r"));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Returns the number of the first span that matches, or the count of spans. All spans after a matching one must match too. */
  async search(matches: (span: LogSpan) => boolean): Promise<number> {
    let low = 0;
    let high = Math.floor((await this.#file.stat()).size / SPAN_BYTES);
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const [span] = await this.read(middle, 1);
      if (span === undefined || matches(span)) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Returns the span before the one with this number. */
  async before(number: number): Promise<LogSpan | undefined> {
    return number === 0 ? undefined : (await this.read(number - 1, 1))[0];
  }

  /** Returns the spans from the one that contains offset `begin`, at least up to offset `end` if the file has them. */
  async covering(begin: number, end: number): Promise<LogSpan[]> {
    const first = await this.search((span) => span.end > begin);
    const spans: LogSpan[] = [];
    for (;;) {
      const next = await this.read(first + spans.length, SPANS_PER_READ);
      spans.push(...next);
      if (next.length < SPANS_PER_READ || next.at(-1)!.end >= end) return spans;
    }
  }

  async read(first: number, count: number): Promise<LogSpan[]> {
    const { buffer, bytesRead } = await this.#file.read(Buffer.alloc(count * SPAN_BYTES), 0, count * SPAN_BYTES, first * SPAN_BYTES);
    return decode(buffer.subarray(0, bytesRead));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close();
  }
}

/** Keeps the first `count` spans of the file, and writes `spans` after them. */
export async function writeSpans(path: string, count: number, spans: readonly LogSpan[]): Promise<void> {
  await using file = await open(path, count === 0 ? "w" : "r+", 0o600);
  const data = encode(spans);
  const { bytesWritten } = await file.write(data, 0, data.length, count * SPAN_BYTES);
  if (bytesWritten < data.length) throw new Error(`the disk has no room for ${path}`);
}

/** Replaces the file with a smaller one, by way of `temporaryPath`. The log begins at offset `oldest`. Returns the new count. */
export async function compactSpans(path: string, temporaryPath: string, oldest: number): Promise<number> {
  const spans = coarsen(decode(await readFile(path)).filter(({ end }) => end > oldest));
  await writeFile(temporaryPath, encode(spans), { mode: 0o600 });
  await rename(temporaryPath, path);
  return spans.length;
}

/**
 * Returns at most three quarters of `MAX_SPANS`. The newest quarter stays as it is. Older spans are joined if they end in the same
 * interval, whose length doubles until they fit: with 4 s, those that end at 8 s, 9 s and 11 s become one, and 12 s begins the next.
 */
function coarsen(spans: readonly LogSpan[]): LogSpan[] {
  let older = spans.slice(0, -MAX_SPANS / 4);
  for (let intervalMs = 2_000; older.length > MAX_SPANS / 2; intervalMs *= 2) {
    const joined: LogSpan[] = [];
    for (const span of older) {
      const previous = joined.at(-1);
      if (previous === undefined || Math.floor(previous.latestMs / intervalMs) !== Math.floor(span.latestMs / intervalMs)) joined.push(span);
      else joined[joined.length - 1] = { end: span.end, earliestMs: previous.earliestMs, latestMs: span.latestMs };
    }
    older = joined;
  }
  return [...older, ...spans.slice(-MAX_SPANS / 4)];
}

function encode(spans: readonly LogSpan[]): Buffer {
  const data = Buffer.alloc(spans.length * SPAN_BYTES);
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  for (const [i, { end, earliestMs, latestMs }] of spans.entries()) {
    view.setFloat64(i * SPAN_BYTES, end, true);
    view.setFloat64(i * SPAN_BYTES + 8, earliestMs, true);
    view.setFloat64(i * SPAN_BYTES + 16, latestMs, true);
  }
  return data;
}

function decode(data: Buffer): LogSpan[] {
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  const spans: LogSpan[] = [];
  for (let at = 0; at + SPAN_BYTES <= data.length; at += SPAN_BYTES) {
    const span = { end: view.getFloat64(at, true), earliestMs: view.getFloat64(at + 8, true), latestMs: view.getFloat64(at + 16, true) };
    if (!(span.end > 0 && span.latestMs > 0 && span.latestMs < Infinity)) break;
    spans.push(span);
  }
  return spans;
}
