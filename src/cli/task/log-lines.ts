/** Turns logs into lines with times, merges them, and formats them. Text is Latin-1, which maps each byte to one character and back. */
import type { LogPart } from "../../sdk/operator/logs.ts";
import type { LogSpan } from "../../wire/gen/mesarch/v1/agent_operator.ts";

/** Consecutive lines whose ends were written at the same time. */
export interface Lines {
  readonly lines: readonly string[];
  /** Undefined if the agent reports no times. */
  readonly span: LogSpan | undefined;
  /** The offset after the last line. */
  readonly end: number;
  /** The output before these lines was deleted by rotation. */
  readonly followsGap: boolean;
}

/** A longer line is printed in parts. */
const MAX_LINE_BYTES = 64 * 1024;
/** The agent checks a log every second, or a little later on a busy host. */
const EXACT_WITHIN_MS = 5_000;

/** With `holdsLastLine`, a last line without a newline is left out, because a later read will complete it. */
export async function* splitLines(parts: AsyncIterable<LogPart>, holdsLastLine: boolean): AsyncGenerator<Lines, void> {
  let rest = "";
  let last: Pick<Lines, "span" | "end"> = { span: undefined, end: 0 };
  let followsGap = false;
  for await (const { data, offset, rotated, spans } of parts) {
    followsGap ||= rotated;
    const text = Buffer.from(data).toString("latin1");
    let begin = 0;
    for (const span of spans ?? [undefined]) {
      const end = Math.min((span?.end ?? Infinity) - offset, text.length);
      const lines = (rest + text.slice(begin, end)).split("\n");
      rest = lines.at(-1)!.length > MAX_LINE_BYTES ? "" : lines.pop()!;
      begin = end;
      last = { span, end: offset + end };
      if (lines.length === 0) continue;
      yield { lines, span, end: last.end - rest.length, followsGap };
      followsGap = false;
    }
  }
  if (rest !== "" && !holdsLastLine) yield { ...last, lines: [rest], followsGap };
}

/** Merges ordered sources by time. Items without a time come first, and of equal times that of the earlier source. */
export async function* mergeByTime<T extends Pick<Lines, "span">>(sources: readonly AsyncIterator<T, void>[]): AsyncGenerator<T, void> {
  const timeOf = ({ span }: T): number => span?.latestMs ?? 0;
  const firsts = await Promise.all(sources.map((source) => source.next()));
  const heads = firsts.flatMap((first, i) => (first.done === true ? [] : [{ source: sources[i]!, item: first.value }]));
  while (heads.length > 0) {
    const oldest = heads.reduce((a, b) => (timeOf(b.item) < timeOf(a.item) ? b : a));
    yield oldest.item;
    const next = await oldest.source.next();
    if (next.done === true) heads.splice(heads.indexOf(oldest), 1);
    else oldest.item = next.value;
  }
}

export function isApproximate({ earliestMs, latestMs }: LogSpan): boolean {
  return latestMs - earliestMs > EXACT_WITHIN_MS;
}

/** One word, so that scripts can split it off. */
export function timestampOf(span: LogSpan | undefined): string {
  if (span === undefined) return "unknown";
  return `${isApproximate(span) ? "~" : ""}${new Date(span.latestMs).toISOString()}`;
}
