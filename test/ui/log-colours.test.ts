import test from "ava";
import { LineReader } from "../../src/ui/pages/services/merged-log.ts";
import { MAX_SPANS, spansOf } from "../../src/ui/pages/task/log-colours.ts";
import { matchingLines, visibleText } from "../../src/ui/pages/task/log-text.ts";

const styled = (log: string) => spansOf(visibleText(log)).map(({ text, classes }) => `${text}:${classes}`);

test("basic, indexed and true colours map to the palette", (t) => {
  t.deepEqual(styled("a\x1b[1;31m\x1b[Kb\x1b[39mc\x1b[md"), ["a:", "b:log-red log-bold", "c:log-bold", "d:"]);
  t.deepEqual(styled("\x1b[92ma\x1b[38;5;196mb\x1b[38;2;0;200;220mc\x1b[38:2::0:0:255md"), ["a:log-green", "b:log-red", "c:log-cyan", "d:log-blue"]);
});

test("backgrounds, hidden text and links have no effect", (t) => {
  t.deepEqual(styled("\x1b[8;48;5;31ma\x1b]8;;x\x07"), ["a^[]8;;x^G:"]);
});

test("a log with too many colours keeps its text", (t) => {
  const spans = spansOf(visibleText("\x1b[31mx".repeat(3 * MAX_SPANS)));
  t.deepEqual([spans.length, spans.map(({ text }) => text).join("")], [MAX_SPANS + 1, "x".repeat(3 * MAX_SPANS)]);
});

test("a filter ignores colours", (t) => {
  const line = visibleText("\x1b[31mERROR\x1b[0m disk\n");
  t.deepEqual([matchingLines(line, "error disk"), matchingLines(line, "31")], [line, ""]);
});

test("logs are merged by whole lines, and gaps are marked", (t) => {
  const [reader, data] = [new LineReader(), Buffer.from("a\né\nb")];
  t.deepEqual(reader.read(data.subarray(0, 3), 0), ["a"]);
  t.deepEqual(reader.read(data.subarray(3), 3), ["é"]);
  t.deepEqual(reader.read(Buffer.from("c\n"), 100), ["b", "[…] c"]);
});
