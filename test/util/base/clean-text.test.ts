import test from "ava";
import { cleanText } from "../../../src/util/base/clean-text.ts";

for (const [given, clean] of [
  [" web1\r\n", "web1"],
  ["\ufeffweb1", "web1"],
  ["\u00a0web\u200b1\u00a0", "web1"],
  ["a\u00a0b", "a b"],
  ['"rack:r1;zone:a"', "rack:r1;zone:a"],
  ["'web' ", "web"],
  ["“web”", "web"],
  ['" "', ""],
  ['""', ""],
  // Quotes that are no pair around the whole belong to the text.
  ['"a" or "b"', '"a" or "b"'],
  ['["a"]', '["a"]'],
  ['"a', '"a'],
  ["'a\"", "'a\""],
] as const) {
  test(`clean text of ${JSON.stringify(given)}`, (t) => t.is(cleanText(given), clean));
}
