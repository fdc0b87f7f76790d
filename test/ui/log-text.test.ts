import test from "ava";
import * as fc from "fast-check";
import {
  BLOCK_LENGTH,
  LogText,
  matchingLines,
  MAX_BLOCKS,
  visibleName,
  visibleText,
  wholeCharacters,
  withoutColours,
} from "../../src/ui/pages/task/log-text.ts";
import { LineReader } from "../../src/ui/pages/services/merged-log.ts";
import { runs } from "../support/property-runs.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const shown = (log: LogText) => log.blocks.map(({ text, isNote }) => (isNote ? `[${text}]` : text)).join("");

test("escape sequences, control characters and direction overrides are shown as symbols", (t) => {
  t.is(visibleText("\x1b[31mred\x1b]8;;x\x07\0\ta\r\nb\rc\u202e\x9b\x7f"), "^[[31mred^[]8;;x^G^@\ta\nb^Mc<U+202E><U+009B><U+007F>");
  t.is(visibleName("a\nb\tc\u202etxt.exe"), "a^Jb^Ic<U+202E>txt.exe");
  t.is(withoutColours(visibleText("\x1b[1;31mred\x1b[0m \x1b[2J")), "red ^[[2J");
});

test("the text is the same however its bytes are split into chunks, and however those overlap", async (t) => {
  const pieces = fc.array(fc.constantFrom(bytes("é"), bytes("😀"), bytes("\r"), bytes("\n"), bytes("a"), Uint8Array.of(0xff), Uint8Array.of(0xf0)));
  const property = fc.property(pieces, fc.iterator(fc.tuple(fc.nat(4), fc.nat(4)), { minLength: Infinity }), (parts, cuts) => {
    const data = Buffer.concat(parts);
    const log = new LogText();
    for (let at = 0; at < data.length;) {
      const [overlap, length] = cuts.next().value;
      const start = Math.max(0, at - overlap);
      at += length + 1;
      log.append(data.subarray(start, at), start, false);
    }
    log.flush();
    t.is(shown(log), visibleText(new TextDecoder().decode(data).replace(/\r+\n?/g, "\n")));
  });
  await fc.assert(property, runs(200));
});

test("a gap, a rotation and an emptied log are marked", (t) => {
  const log = new LogText();
  log.append(bytes("one\n"), 100, false);
  log.append(bytes("two\n"), 2_152, false);
  log.append(bytes("three\n"), 2_166, true);
  log.append(bytes("new\n"), 0, true);
  t.is(shown(log), "one\n[2 KiB of output was skipped to keep up]two\n[10 B of output no longer exists]three\n[The task emptied its log]new\n");
  t.like(log, { position: 4, isTruncated: true });
});

test("an endless line is split into bounded blocks, of which only the last are kept", (t) => {
  const log = new LogText();
  const chunk = bytes(`x${"😀".repeat(16_000)}`);
  for (let i = 0; i < 40; i++) log.append(chunk, i * chunk.length, false);
  t.is(log.blocks.length, MAX_BLOCKS);
  t.true(log.isTruncated);
  t.true(log.blocks.every(({ text }) => text.length <= BLOCK_LENGTH && text.isWellFormed()));
  t.is(new Set(log.blocks.map(({ id }) => id)).size, MAX_BLOCKS);
});

test("blocks end with whole lines, so that a filter finds each of them", (t) => {
  const log = new LogText();
  log.append(bytes(Array.from({ length: 3_000 }, (_, i) => `Line ${i}\n`).join("")), 0, false);
  t.true(log.blocks.length > 1 && log.blocks.every(({ text }) => text.endsWith("\n")));
  t.is(log.blocks.map(({ text }) => matchingLines(text, "line 2999")).join(""), "Line 2999\n");
});

test("each step of a progress display is a line of a merged log", (t) => {
  const reader = new LineReader();
  t.deepEqual([reader.read(bytes("10%\r20%\r"), 0), reader.read(bytes("\ndone\r\r\n"), 8)], [["10%"], ["20%", "done"]]);
});

test("the parts of a file have whole characters, and lose none, in both directions", (t) => {
  const text = "aé€😀".repeat(4);
  const file = bytes(text);
  const partAt = (offset: number, length: number) => {
    const part = file.subarray(offset, offset + length);
    const { from, to } = wholeCharacters(part, offset === 0, offset + length >= file.length);
    return { start: offset + from, end: offset + to, text: new TextDecoder().decode(part.subarray(from, to)) };
  };
  for (let length = 4; length < 12; length++) {
    let [forwards, backwards] = ["", ""];
    for (let end = 0; end < file.length; end = partAt(end, length).end) forwards += partAt(end, length).text;
    for (let start = file.length; start > 0;) {
      const part = partAt(Math.max(0, start - length), Math.min(start, length));
      [backwards, start] = [part.text + backwards, part.start];
    }
    t.deepEqual([forwards, backwards], [text, text]);
  }
});
