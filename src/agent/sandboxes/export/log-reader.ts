/** Reads one log of a task as lines with times, a part at a time, across rotations. */
import type { OutputLine } from "../../../telemetry/task-output.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import type { LogSpan } from "../../../wire/gen/mesarch/v1/agent_operator.ts";
import { inTurn } from "../../util/log-parts.ts";
import { type Look, lookAt } from "../sandbox-logs.ts";
import { MAX_LINE_BYTES, splitLines } from "./lines.ts";

export interface LogReaderOptions extends Pick<OutputLine, "resource" | "stream"> {
  readonly path: string;
  /** Undefined stands for the oldest output that is still on disk. */
  readonly position: number | undefined;
  /** Returns the times of the output between these offsets. */
  readonly spans: (begin: number, end: number) => Promise<readonly LogSpan[]>;
}

export interface Portion {
  readonly lines: readonly OutputLine[];
  /** The number of bytes in the lines. */
  readonly bytes: number;
  /** The number of bytes before the lines that a rotation has deleted. */
  readonly lostBytes: number;
  readonly hasMore: boolean;
}

interface Chunk {
  readonly data: Buffer;
  readonly offset: number;
  /** The position at which the log ends. */
  readonly end: number;
  /** The bytes after `data` have been deleted. */
  readonly isCut: boolean;
}

const LINES_PER_PORTION = 500;
const NOTHING: Portion = { lines: [], bytes: 0, lostBytes: 0, hasMore: false };

export class LogReader {
  /** The position after the last line that was read. */
  position: number | undefined;
  readonly #options: LogReaderOptions;
  #latestMs = 0;
  #sequence = 0;

  constructor(options: LogReaderOptions) {
    this.#options = options;
    this.position = options.position;
  }

  /** `hasEnded`: the task writes no more, so its last line needs no line break. Rejects with a system error. */
  async read(hasEnded: boolean): Promise<Portion> {
    const chunk = await this.#readChunk();
    if (chunk === undefined) return NOTHING;
    const { data, offset, end, isCut } = chunk;
    const isAtEnd = offset + data.length >= end;
    const split = splitLines(data, isCut || (hasEnded && isAtEnd), LINES_PER_PORTION);
    const bytes = split.at(-1)?.end ?? 0;
    const spans = bytes === 0 ? [] : await this.#options.spans(offset, offset + bytes);
    let span = 0;
    const lines = split.map((line) => {
      while (span < spans.length - 1 && spans[span]!.end < offset + line.end) span += 1;
      return this.#lineAt(spans[span]!.latestMs, line.text);
    });
    const lostBytes = Math.max(offset - (this.position ?? offset), 0);
    this.position = offset + bytes;
    return { lines, bytes, lostBytes, hasMore: bytes > 0 && (!isAtEnd || lines.length === LINES_PER_PORTION) };
  }

  /** Returns the number of bytes after the position. Never rejects. */
  async unreadBytes(): Promise<number> {
    const look = await this.#look(this.position).catch(() => undefined);
    return look === undefined ? 0 : Math.max(look.end - (this.position ?? look.offset), 0);
  }

  /** A line can begin in a rotated file and end in the next one, so this reads on until it has a whole line. */
  async #readChunk(): Promise<Chunk | undefined> {
    const first = await this.#look(this.position);
    if (first === undefined) return undefined;
    const { offset, end } = first;
    let data = Buffer.from(first.data.buffer, first.data.byteOffset, first.data.length);
    while (offset + data.length < end && data.length <= MAX_LINE_BYTES) {
      const next = await this.#look(offset + data.length);
      if (next === undefined || next.rotated || next.data.length === 0) return { data, offset, end, isCut: true };
      data = Buffer.concat([data, next.data]);
    }
    return { data, offset, end, isCut: false };
  }

  /** A log that the task has replaced with a link or a pipe counts as missing. */
  async #look(position: number | undefined): Promise<Look | undefined> {
    try {
      return await inTurn(() => lookAt(this.#options.path, position ?? 0, position === undefined));
    } catch (error) {
      if (error instanceof MesarchError && error.code === "not_found") return undefined;
      throw error;
    }
  }

  #lineAt(latestMs: number, text: string): OutputLine {
    const { resource, stream } = this.#options;
    const timeMs = Math.floor(latestMs);
    this.#sequence = timeMs === this.#latestMs ? this.#sequence + 1 : 0;
    this.#latestMs = timeMs;
    return { resource, stream, text, timeMs, sequence: this.#sequence };
  }
}
