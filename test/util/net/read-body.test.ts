import { PassThrough, Readable } from "node:stream";
import test from "ava";
import { readBody } from "../../../src/util/net/read-body.ts";

const streamOf = (...chunks: string[]): Readable => Readable.from(chunks.map((chunk) => Buffer.from(chunk)));

test("a body up to the limit is complete, and one more byte truncates it", async (t) => {
  t.deepEqual(await readBody(streamOf(), 4), { bytes: Buffer.alloc(0), isTruncated: false });
  t.deepEqual(await readBody(streamOf("ab", "cd"), 4), { bytes: Buffer.from("abcd"), isTruncated: false });
  t.deepEqual(await readBody(streamOf("ab", "cd", "e"), 4), { bytes: Buffer.from("abcd"), isTruncated: true });
});

test("a body that exceeds the limit is closed without waiting for its end", async (t) => {
  const body = new PassThrough();
  body.write("abcdef");
  t.deepEqual(await readBody(body, 4), { bytes: Buffer.from("abcd"), isTruncated: true });
  t.true(body.destroyed);
});

test("a body that breaks off is an error", async (t) => {
  const body = new PassThrough();
  body.write("ab");
  const reading = readBody(body, 4);
  body.destroy(new Error("reset"));
  await t.throwsAsync(reading, { message: "reset" });
});
