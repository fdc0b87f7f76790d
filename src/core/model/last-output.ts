/** Chooses the lines of a task's output that are most likely to explain its failure. */
import { printable } from "../../util/base/printable.ts";

export type OutputStream = "stdout" | "stderr";

export interface OutputExcerpt {
  readonly stream: OutputStream;
  readonly lines: readonly string[];
}

/** Read this much from the end of each stream. */
export const LAST_OUTPUT_BYTES = 16 * 1024;

const DEFAULT_LINES = 15;
/** Standard output gets this share of the lines if there is standard error too. */
const STDOUT_SHARE = 1 / 3;
const MAX_LINE_LENGTH = 400;
const COLOUR = /\p{Cc}\[[\d;]{0,32}[mK]/gu;

/** Leaves out empty streams. Standard output is included because many servers log their errors there. */
export function excerptsOf(texts: Readonly<Record<OutputStream, string>>, maxLines: number = DEFAULT_LINES): OutputExcerpt[] {
  const stderr = lastLines(texts.stderr, maxLines);
  const stdout = lastLines(texts.stdout, stderr.length === 0 ? maxLines : Math.ceil(maxLines * STDOUT_SHARE));
  const excerpts: OutputExcerpt[] = [
    { stream: "stdout", lines: stdout },
    { stream: "stderr", lines: stderr },
  ];
  return excerpts.filter(({ lines }) => lines.length > 0);
}

/** Keeps only the first frame of each stack trace, because the message comes before the frames. */
function lastLines(text: string, count: number): string[] {
  const all = text.replace(COLOUR, "").split(/[\r\n]/);
  const lines = all.filter((line) => line.trim() !== "");
  return lines
    .filter((line, index) => !isStackFrame(line) || !isStackFrame(lines[index - 1] ?? ""))
    .slice(-count)
    .map((line) => (line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}…` : line))
    .map((line) => printable(line.replaceAll("\t", "    ")));
}

function isStackFrame(line: string): boolean {
  return !line.startsWith("at ") && line.trimStart().startsWith("at ");
}
