/** Reads one log of a task as lines with times, a portion at a time. It returns the same lines until they are confirmed. */
import type { OutputLine } from "../../../telemetry/task-output.ts";
import type { LogSpan } from "../../../wire/gen/mesarch/v1/agent_operator.ts";
import { MAX_LINE_BYTES, splitLines } from "./lines.ts";
import type { Chunk, LogFiles } from "./log-files.ts";

export interface LogReaderOptions extends Pick<OutputLine, "resource" | "stream"> {
  readonly files: LogFiles;
  readonly position: number;
  /** Returns the times of the output between these offsets. */
  readonly spans: (begin: number, end: number) => Promise<readonly LogSpan[]>;
}

export interface Portion {
  readonly lines: readonly OutputLine[];
  /** The number of bytes in the lines. */
  readonly bytes: number;
  /** The number of bytes before the lines that have been deleted. Only one portion reports them. */
  readonly lostBytes: number;
  readonly hasMore: boolean;
  /** A hole was skipped, and no lines were read. */
  readonly followsHole: boolean;
}

const NOTHING: Portion = { lines: [], bytes: 0, lostBytes: 0, hasMore: false, followsHole: false };

export class LogReader {
  /** The position after the last confirmed line. */
  position: number;
  readonly #options: LogReaderOptions;
  #last: Pick<OutputLine, "timeMs" | "sequence"> = { timeMs: 0, sequence: 0 };

  constructor(options: LogReaderOptions) {
    this.#options = options;
    this.position = options.position;
  }

  /** `hasEnded`: the task writes no more, so its last line needs no line break. Rejects as `LogFiles.read` does. */
  async read(hasEnded: boolean, maxLines: number): Promise<Portion> {
    const chunk = await this.#readLine();
    if (chunk === undefined) return NOTHING;
    const { data, offset, end, lostBytes, isCut } = chunk;
    const isAtEnd = offset + data.length >= end;
    const split = splitLines(data, isCut || (hasEnded && isAtEnd), maxLines);
    const bytes = split.at(-1)?.end ?? 0;
    const spans = bytes === 0 ? [] : await this.#options.spans(offset, offset + bytes);
    const { resource, stream } = this.#options;
    let [span, previous] = [0, this.#last];
    const lines = split.map(({ text, end: lineEnd }) => {
      while (span < spans.length - 1 && spans[span]!.end < offset + lineEnd) span += 1;
      const timeMs = Math.floor(spans[span]!.latestMs);
      const line = { resource, stream, text, timeMs, sequence: timeMs === previous.timeMs ? previous.sequence + 1 : 0 };
      previous = line;
      return line;
    });
    const hasAdvanced = offset + bytes !== this.position;
    const hasMore = hasAdvanced && (!isAtEnd || lines.length === maxLines);
    this.#moveTo(offset);
    return { lines, bytes, lostBytes, hasMore, followsHole: hasMore && data.length === 0 };
  }

  /** Call it with the latest portion, when its lines must not be sent again. */
  confirm({ lines, bytes }: Portion): void {
    const { timeMs, sequence } = lines.at(-1) ?? this.#last;
    this.#last = { timeMs, sequence };
    this.#moveTo(this.position + bytes);
  }

  /** A line can begin in a rotated file and end in the next one, so this reads on until it has a whole line. `isCut`: a gap follows. */
  async #readLine(): Promise<(Chunk & { readonly isCut: boolean }) | undefined> {
    const { files } = this.#options;
    const first = await files.read(this.position);
    if (first === undefined) return undefined;
    let { data } = first;
    while (data.length > 0 && data.length <= MAX_LINE_BYTES && first.offset + data.length < first.end) {
      const next = await files.read(first.offset + data.length);
      if (next?.offset !== first.offset + data.length || next.data.length === 0) return { ...first, data, isCut: true };
      data = Buffer.concat([data, next.data]);
    }
    return { ...first, data, isCut: false };
  }

  #moveTo(position: number): void {
    this.position = position;
    this.#options.files.forgetBefore(position);
  }
}
