import { visibleText } from "./clean-text.ts";

export interface ValueLine {
  /** Counted from 1. */
  readonly number: number;
  readonly text: string;
}

/** The trimmed lines of a plain text file, without blank lines and lines that begin with `#`, `//` or `;`. */
export function valueLines(text: string): ValueLine[] {
  const lines = text.split(/\r\n?|\n/).map((line, index) => ({ number: index + 1, text: line.trim() }));
  return lines.filter((line) => !/^(?:$|#|\/\/|;)/.test(visibleText(line.text).trim()));
}
