/** Random corruption of strings. */
import * as fc from "fast-check";
import { anyString } from "../../support/any-string.ts";

/** Random edits, each of which replaces up to two characters with one other character. */
export const edits = fc.array(
  fc.tuple(fc.nat(), fc.nat(2), fc.oneof(fc.constantFrom(...'{}[]",:\\0-.eE u\n'.split("")), anyString({ minLength: 1, maxLength: 1 }))),
  { minLength: 1, maxLength: 4 },
);

export function edited(text: string, changes: readonly (readonly [number, number, string])[]): string {
  for (const [position, length, replacement] of changes) {
    const at = position % (text.length + 1);
    text = text.slice(0, at) + replacement + text.slice(at + length);
  }
  return text.toWellFormed();
}
