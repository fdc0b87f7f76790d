import test from "ava";
import { MAX_LINE_BYTES, splitLines } from "../../../../src/agent/sandboxes/export/lines.ts";

const texts = (data, isComplete, maxLines = 100) => splitLines(Buffer.from(data), isComplete, maxLines).map(({ text }) => text);

test("a line without a line break waits until the output is complete", (t) => {
  t.deepEqual(texts("a\r\n\nb", false), ["a", ""]);
  t.deepEqual(texts("a\r\n\nb", true), ["a", "", "b"]);
  t.deepEqual(splitLines(Buffer.from("a\r\nb\nc\n"), true, 2).at(-1), { text: "b", end: 5 });
});

test("a long line is split between two characters, and loses nothing", (t) => {
  const line = "€".repeat(MAX_LINE_BYTES);
  const parts = texts(`${line}\n`, false);
  t.is(parts.join(""), line);
  t.true(parts.every((part) => Buffer.byteLength(part) <= MAX_LINE_BYTES));
});

test("bytes that are not UTF-8 become valid text, because a collector would refuse the whole batch", (t) => {
  const parts = texts(Buffer.alloc(MAX_LINE_BYTES + 1, 0x80), true);
  t.is(parts.join(""), "\ufffd".repeat(MAX_LINE_BYTES + 1));
});
