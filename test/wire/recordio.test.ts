/** RecordIO: round trips with arbitrary chunk boundaries, and size limits. */
import test from "ava";
import * as fc from "fast-check";
import { encodeRecord, RecordDecoder, RecordError } from "../../src/wire/recordio.ts";
import { runs } from "../support/property-runs.ts";

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("a record is its length, a line feed and its bytes", (t) => {
  t.is(text(encodeRecord("hello world")), "11\nhello world");
  t.is(text(encodeRecord("é")), "2\né");
  t.is(text(encodeRecord(Buffer.from("ab"))), "2\nab");
  t.is(text(encodeRecord("")), "0\n");
});

test("records survive a round trip with any chunk boundaries", async (t) => {
  const bodies = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 });
  const sizes = fc.iterator(fc.integer({ min: 1, max: 12 }), { minLength: Infinity });
  await fc.assert(
    fc.property(bodies, sizes, (records, chunks) => {
      const bytes = Buffer.concat(records.map(encodeRecord));
      const decoder = new RecordDecoder(40);
      const seen: Uint8Array[] = [];
      for (let at = 0; at < bytes.length;) {
        const size = chunks.next().value;
        seen.push(...decoder.push(bytes.subarray(at, (at += size))));
      }
      decoder.end();
      t.deepEqual(seen.map(hex), records.map(hex));
    }),
    runs(300),
  );
});

for (const [what, bytes, message] of [
  ["a letter", "1x\n", "the length of a record has the byte 0x78, which is not a digit"],
  ["a sign", "-1\n", "the length of a record has the byte 0x2d, which is not a digit"],
  ["a carriage return", "1\r\na", "the length of a record has the byte 0x0d, which is not a digit"],
  ["a space", " 1\na", "the length of a record has the byte 0x20, which is not a digit"],
  ["nothing", "\n", "a record without a length"],
  ["more than the bound", "1\na11\n", "a record of more than 10 bytes"],
  ["more digits than any number", "9".repeat(400), "a record of more than 10 bytes"],
  ["too many leading zeros", "0".repeat(17), "the length of a record has more than 16 digits"],
] as const) {
  test(`an invalid record length is rejected: ${what}`, (t) => {
    const decoder = new RecordDecoder(10);
    t.throws(() => decoder.push(Buffer.from(bytes)), { instanceOf: RecordError, message });
    t.throws(() => decoder.push(Buffer.from("1\na")), { message }, "nothing is read after an error");
    t.throws(() => decoder.end(), { message });
  });
}

test("a stream may end between records, but not inside one", (t) => {
  for (const [bytes, message] of [
    ["1", "the stream ended within the length of a record"],
    ["5\n", "the stream ended after 0 of a record's 5 bytes"],
    ["1\na5\nabc", "the stream ended after 3 of a record's 5 bytes"],
  ] as const) {
    const decoder = new RecordDecoder(10);
    decoder.push(Buffer.from(bytes));
    t.throws(() => decoder.end(), { instanceOf: RecordError, message });
  }
  const decoder = new RecordDecoder(10);
  decoder.end();
  decoder.push(Buffer.from("0\n1\na"));
  t.notThrows(() => decoder.end());
});

test("a record is reassembled from many small chunks, and its announced length is not allocated in advance", (t) => {
  const size = 4 * 1024 * 1024;
  const decoder = new RecordDecoder(size);
  const before = process.memoryUsage().arrayBuffers;
  t.deepEqual(decoder.push(Buffer.from(`${size}\na`)), []);
  t.true(process.memoryUsage().arrayBuffers - before < size / 2);
  const piece = Buffer.alloc(64, "b");
  let seen: Uint8Array[] = [];
  for (let left = size - 1; left > 0; left -= piece.length) seen = decoder.push(piece.subarray(0, left));
  t.is(seen[0]?.length, size);
});
