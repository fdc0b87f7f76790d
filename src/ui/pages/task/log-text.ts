/** Turns the bytes of logs and files into text that is safe and cheap to display. */
import { formatSize } from "../../format.ts";

/** Control characters except tabs and line ends, and the characters that change the direction of writing. */
const INVISIBLE = /(?![\n\t])[\p{Cc}\u061c\u200e\u200f\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** Replaces each invisible character with a notation, as less(1) does: an escape sequence reads "^[[31m". */
export function visibleText(text: string): string {
  return text.replace(/\r\n/g, "\n").replace(INVISIBLE, symbolOf);
}

/** Like `visibleText`, for a name, in which line ends and tabs are shown too. */
export function visibleName(name: string): string {
  return name.replace(/[\n\t]/g, symbolOf).replace(INVISIBLE, symbolOf);
}

function symbolOf(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x20 ? `^${String.fromCharCode(0x40 + code)}` : `<U+${code.toString(16).toUpperCase().padStart(4, "0")}>`;
}

/**
 * Ends a line at each carriage return, so that every step of a progress display has its own line, and none hides another.
 * A final one stays, because the next chunk may begin with its line feed.
 */
export function withLineFeeds(text: string): string {
  return text.replace(/\r+/g, "\r").replace(/\r(?!$)\n?/g, "\n");
}

/** Returns the bounds of a part of a file without the pieces of characters at its ends, which belong to the neighbouring parts. */
export function wholeCharacters(bytes: Uint8Array, isFirst: boolean, isLast: boolean): { readonly from: number; readonly to: number } {
  const continues = (at: number): boolean => (bytes[at] ?? 0) >> 6 === 0b10;
  const from = isFirst ? 0 : ([0, 1, 2, 3].find((at) => !continues(at)) ?? 0);
  const lastLength = [1, 2, 3].find((length) => !continues(bytes.length - length)) ?? 0;
  // The first byte of a character begins with as many set bits as the character has bytes.
  const wantedLength = Math.clz32(~((bytes[bytes.length - lastLength] ?? 0) << 24));
  return { from, to: bytes.length - (!isLast && wantedLength > lastLength ? lastLength : 0) };
}

/** Removes the sequences that set colours from visible text. */
export function withoutColours(text: string): string {
  return text.replace(/\^\[\[[\d;:]*m/g, "");
}

/** Only the last block of a log changes, so the browser lays out little for each new line, and a huge line is split. */
export interface LogBlock {
  readonly id: number;
  readonly text: string;
  /** The text is a remark of the UI, and not the task's output. */
  readonly isNote: boolean;
}

export const BLOCK_LENGTH = 8_192;
export const MAX_BLOCKS = 64;

/** The end of one log. Chunks may overlap or leave gaps, because a reader reconnects. */
export class LogText {
  #blocks: LogBlock[] = [];
  #decoder = new TextDecoder();
  #nextId = 0;
  /** A final carriage return waits for the next chunk, which may begin with its line feed. */
  #pending = "";
  #position: number | undefined;
  #isTruncated = false;

  get blocks(): readonly LogBlock[] {
    return this.#blocks;
  }

  /** The offset of the next byte. Undefined before the first chunk. */
  get position(): number | undefined {
    return this.#position;
  }

  /** Whether the task wrote more than is shown before the first block. */
  get isTruncated(): boolean {
    return this.#isTruncated;
  }

  append(data: Uint8Array, offset: number, rotated: boolean): void {
    const expected = this.#position ?? offset;
    if (this.#position === undefined) this.#isTruncated = offset > 0;
    if (offset > expected) this.#note(`${formatSize(offset - expected)} of output ${rotated ? "no longer exists" : "was skipped to keep up"}`);
    else if (rotated && offset < expected) this.#note("The task emptied its log");
    const known = rotated ? 0 : Math.max(0, expected - offset);
    if (known >= data.length) return;
    this.#position = offset + data.length;
    const text = withLineFeeds(this.#pending + this.#decoder.decode(data.subarray(known), { stream: true }));
    this.#pending = text.endsWith("\r") ? "\r" : "";
    this.#write(visibleText(text.slice(0, text.length - this.#pending.length)));
  }

  /** Shows what is left of an incomplete character or line end. */
  flush(): void {
    this.#write(visibleText(this.#pending.replace("\r", "\n") + this.#decoder.decode()));
    this.#pending = "";
  }

  #note(text: string): void {
    this.flush();
    this.#push({ id: this.#nextId++, text, isNote: true });
  }

  #write(text: string): void {
    if (text === "") return;
    const last = this.#blocks.at(-1)?.isNote === false ? this.#blocks.pop() : undefined;
    let id = last?.id;
    for (let rest = (last?.text ?? "") + text; rest !== ""; id = undefined) {
      const end = blockEnd(rest);
      this.#push({ id: id ?? this.#nextId++, text: rest.slice(0, end), isNote: false });
      rest = rest.slice(end);
    }
  }

  #push(block: LogBlock): void {
    if (this.#blocks.push(block) <= MAX_BLOCKS) return;
    this.#blocks.shift();
    this.#isTruncated = true;
  }
}

/** A block ends with a line if it can, and never between the halves of a surrogate pair. */
function blockEnd(text: string): number {
  if (text.length <= BLOCK_LENGTH) return text.length;
  const lineEnd = text.lastIndexOf("\n", BLOCK_LENGTH - 1) + 1;
  return lineEnd > 0 ? lineEnd : text.codePointAt(BLOCK_LENGTH - 1)! > 0xffff ? BLOCK_LENGTH - 1 : BLOCK_LENGTH;
}

/** Returns the lines that contain `search`, ignoring case and colours. */
export function matchingLines(text: string, search: string): string {
  const wanted = search.toLowerCase();
  return text
    .split(/(?<=\n)/)
    .filter((line) => withoutColours(line).toLowerCase().includes(wanted))
    .join("");
}

export function matchingBlocks(blocks: readonly LogBlock[], search: string): LogBlock[] {
  const filtered = blocks.map((block) => (search === "" || block.isNote ? block : { ...block, text: matchingLines(block.text, search) }));
  return filtered.filter(({ text }) => text !== "");
}
