/**
 * Text from the cluster may hold anything. Nothing of it may move the cursor, colour what follows, turn the direction of
 * writing or break a line: each such character is shown as "?" (13.13).
 */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\u061c\u200e\u200f\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu;
/** The same without line breaks and tabs, which are for those who lay text out. */
const UNPRINTABLE_IN_LINES = /(?![\n\t])[\p{Cc}\p{Cs}\u061c\u200e\u200f\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu;

/** One word or one line of somebody else's. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, "?");
}

/** A text of several lines. */
export function printableLines(text: string): string {
  return text.replace(UNPRINTABLE_IN_LINES, "?");
}

export function isPrintable(text: string): boolean {
  return text.search(UNPRINTABLE) === -1;
}

/** The same within a document of JSON or quoted YAML, where programs get back what it was. */
export function escapeUnprintable(text: string): string {
  return text.replace(UNPRINTABLE_IN_LINES, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
