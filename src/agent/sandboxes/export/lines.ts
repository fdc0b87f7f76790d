/** Splits a task's output into lines. It neither parses nor joins them. */

export interface Line {
  readonly text: string;
  /** The offset after the line and its line break. */
  readonly end: number;
}

/** A longer line is split. Collectors and stores limit the size of a record. */
export const MAX_LINE_BYTES = 32 * 1024;
const [LINE_FEED, CARRIAGE_RETURN] = [10, 13];

/** Returns the first `maxLines` lines. An unterminated last line is omitted, unless the data `isComplete`. */
export function splitLines(data: Buffer, isComplete: boolean, maxLines: number): Line[] {
  const lines: Line[] = [];
  for (let begin = 0; begin < data.length && lines.length < maxLines;) {
    const line = nextLine(data, begin, isComplete);
    if (line === undefined) break;
    lines.push(line);
    begin = line.end;
  }
  return lines;
}

function nextLine(data: Buffer, begin: number, isComplete: boolean): Line | undefined {
  const lineFeed = data.indexOf(LINE_FEED, begin);
  const line = (textEnd: number, end: number): Line => ({ text: data.toString("utf8", begin, textEnd), end });
  if ((lineFeed < 0 ? data.length : lineFeed) - begin > MAX_LINE_BYTES) {
    const end = characterStart(data, begin + MAX_LINE_BYTES);
    return line(end, end);
  }
  if (lineFeed >= 0) return line(data[lineFeed - 1] === CARRIAGE_RETURN ? lineFeed - 1 : lineFeed, lineFeed + 1);
  return isComplete ? line(data.length, data.length) : undefined;
}

/** A character of UTF-8 has up to three continuation bytes. */
function characterStart(data: Buffer, offset: number): number {
  return [0, 1, 2, 3].map((back) => offset - back).find((start) => (data[start]! & 0xc0) !== 0x80) ?? offset;
}
