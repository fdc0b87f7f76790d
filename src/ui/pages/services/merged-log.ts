/** Merges several logs by whole lines. Logs have no times, so the order is that in which their chunks arrive. */
import { LogText, withLineFeeds } from "../task/log-text.ts";

/** A longer line is shown in parts. */
const MAX_LINE_LENGTH = 4_096;

export class MergedLog {
  readonly text: LogText = new LogText();

  /** Each line gets a prefix in a colour of its own, which also ends the colour of the line before. */
  write(prefix: string, colour: number, lines: readonly string[]): void {
    const text = lines.map((line) => `\x1b[0;${32 + (colour % 5)}m${prefix} |\x1b[0m ${line}\n`).join("");
    this.text.append(new TextEncoder().encode(text), this.text.position ?? 0, false);
  }
}

/** Splits the chunks of one log into lines. */
export class LineReader {
  /** The offset of the next byte. Undefined before the first chunk. */
  position: number | undefined;
  readonly #decoder = new TextDecoder();
  #rest = "";

  /** Returns the lines that the chunk completes. */
  read(data: Uint8Array, offset: number): string[] {
    const hasGap = offset !== (this.position ?? 0);
    const before = hasGap ? this.flush() : [];
    this.position = offset + data.length;
    const lines = withLineFeeds(`${hasGap ? "[…] " : this.#rest}${this.#decoder.decode(data, { stream: true })}`).split("\n");
    this.#rest = lines.at(-1)!.length > MAX_LINE_LENGTH ? "" : lines.pop()!;
    return [...before, ...lines];
  }

  /** Returns the incomplete last line, if there is one. */
  flush(): string[] {
    const rest = this.#rest + this.#decoder.decode();
    this.#rest = "";
    return rest === "" ? [] : [rest];
  }
}
