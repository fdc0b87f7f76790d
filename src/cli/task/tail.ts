/** Where the end of a task's output begins, as `--tail` asks for it. */
import { parseBytes } from "../../util/base/units.ts";
import type { LogPart } from "../../sdk/operator/logs.ts";
import { text } from "../config/declare.ts";

/** A number of lines, as with docker and kubectl, or a size. */
export type Tail = { readonly lines: number } | { readonly bytes: number };

/** Of "100", "4KiB" or "all"; undefined for anything else. */
export function parseTail(given: string): Tail | undefined {
  if (/^\d+$/.test(given)) return { lines: Number(given) };
  const bytes = given.toLowerCase() === "all" ? 0 : parseBytes(given);
  return bytes === undefined ? undefined : { bytes };
}

/** The `--tail` option of the commands that print logs. */
export const tailOption = {
  tail: text({
    doc: "Only the last part of each task's output: a number of lines, or a size such as 4KiB",
    placeholder: "lines|size",
    check: (tail) => (parseTail(tail) === undefined ? `"${tail}" must be a number of lines or a size, for example 4KiB` : undefined),
  }),
};

/** The first window has the last lines of most logs. Only one window is in memory at a time. */
const FIRST_WINDOW_BYTES = 64 * 1024;
const MAX_WINDOW_BYTES = 8 * 1024 * 1024;
const NEWLINE = 0x0a;

/** Gives the output from an offset on, which counts from the end when it is negative. */
type Read = (offset: number) => AsyncIterable<LogPart>;

/** Returns the offset at which the tail begins. It counts lines backward from the end of the log. A last line may lack its newline. */
export async function startOf(tail: Tail, read: Read): Promise<number> {
  if ("bytes" in tail) return -tail.bytes;
  let size = FIRST_WINDOW_BYTES;
  let { begin, data } = await readWindow(read, -size);
  if (tail.lines === 0) return begin + data.length;
  let missing = tail.lines + (data.at(-1) === NEWLINE ? 1 : 0);
  for (;;) {
    for (let at = data.length; at > 0 && (at = data.lastIndexOf(NEWLINE, at - 1)) >= 0;) {
      if (--missing === 0) return begin + at + 1;
    }
    if (data.length < size || begin === 0) return begin;
    size = Math.min(size * 4, MAX_WINDOW_BYTES);
    ({ begin, data } = await readWindow(read, Math.max(0, begin - size), begin));
  }
}

/** The window begins after `offset` if rotation has deleted that part. A task that keeps writing cannot make it grow without a bound. */
async function readWindow(read: Read, offset: number, end: number = Infinity): Promise<{ begin: number; data: Buffer }> {
  const parts: Uint8Array[] = [];
  let begin: number | undefined;
  for await (const part of read(offset)) {
    begin ??= part.offset;
    parts.push(part.data.subarray(0, Math.max(0, end - part.offset)));
    if (part.offset + part.data.length >= Math.min(end, begin + MAX_WINDOW_BYTES)) break;
  }
  return { begin: begin ?? 0, data: Buffer.concat(parts) };
}
