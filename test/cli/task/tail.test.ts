import test from "ava";
import { parseTail, startOf, type Tail } from "../../../src/cli/task/tail.ts";
import type { LogPart } from "../../../src/sdk/operator/logs.ts";

/** What remains of a log from where its end is to begin. */
async function end(log: string, tail: Tail): Promise<string> {
  const bytes = Buffer.from(log);
  async function* read(offset: number): AsyncGenerator<LogPart> {
    const from = offset < 0 ? Math.max(0, bytes.length + offset) : offset;
    for (let at = from; at < bytes.length; at += 50_000) yield { data: bytes.subarray(at, at + 50_000), offset: at, rotated: false };
  }
  const offset = await startOf(tail, read);
  return bytes.subarray(offset < 0 ? Math.max(0, bytes.length + offset) : offset).toString();
}

test("a number is lines, a number with a unit is a size", (t) => {
  t.deepEqual(["100", "4KiB", "4k", "all", "much"].map(parseTail), [{ lines: 100 }, { bytes: 4_096 }, { bytes: 4_096 }, { bytes: 0 }, undefined]);
});

test("the last lines, however long they are", async (t) => {
  t.is(await end("a\nb\nc\n", { lines: 2 }), "b\nc\n");
  t.is(await end("a\nb\nc", { lines: 2 }), "b\nc");
  t.is(await end("a\nb\n", { lines: 9 }), "a\nb\n");
  t.is(await end("\n\n\n", { lines: 1 }), "\n");
  t.is(await end("a\n", { lines: 0 }), "");
  t.is(await end("", { lines: 3 }), "");
  const long = `${"x".repeat(100_000)}\n`;
  t.is(await end(long.repeat(9), { lines: 3 }), long.repeat(3));
  t.is(await end("abcdef", { bytes: 2 }), "ef");
});

test("the search for many lines reads each part once, and stops at the oldest output that is kept", async (t) => {
  const [oldest, end, part] = [1_000_000, 41_000_000, Buffer.from(`${"x".repeat(99)}\n`.repeat(501))];
  let reads: number[] = [];
  async function* read(offset: number): AsyncGenerator<LogPart> {
    reads.push(0);
    for (let at = Math.max(oldest, offset < 0 ? end + offset : offset); at < end; at += 50_000) {
      const data = part.subarray(at % 100).subarray(0, Math.min(50_000, end - at));
      reads[reads.length - 1] += data.length;
      yield { data, offset: at, rotated: false };
    }
  }
  t.is(await startOf({ lines: 300_000 }, read), end - 30_000_000);
  reads = [];
  t.is(await startOf({ lines: 1_000_000 }, read), oldest);
  t.true(Math.max(...reads) < 9_000_000);
  t.true(reads.reduce((sum, bytes) => sum + bytes) < 1.02 * (end - oldest));
});
