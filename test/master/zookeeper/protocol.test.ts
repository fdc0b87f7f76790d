import test from "ava";
import * as fc from "fast-check";
import { framed, Frames, JuteReader, JuteWriter, Malformed, MAX_FRAME_BYTES } from "../../../src/master/zookeeper/jute.ts";
import {
  type Call,
  create,
  getChildren,
  getNode,
  readReply,
  readConnectResponse,
  remove,
  ZooKeeperRefusal,
} from "../../../src/master/zookeeper/protocol.ts";
import { runs } from "../../support/property-runs.ts";

const bytes = (maxLength: number) => fc.uint8Array({ maxLength, size: "max" }).map((array) => Buffer.from(array));

test("messages are recovered from a stream regardless of chunk boundaries", async (t) => {
  const property = fc.property(
    fc.array(bytes(60), { maxLength: 12 }),
    fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 }),
    (messages, cuts) => {
      const stream = Buffer.concat(messages.map(framed));
      const frames = new Frames();
      const found: Buffer[] = [];
      for (let at = 0, turn = 0; at < stream.length; turn += 1) {
        const length = cuts[turn % cuts.length]!;
        for (const frame of frames.push(stream.subarray(at, at + length))) found.push(Buffer.from(frame));
        at += length;
      }
      return Buffer.concat(found.map(framed)).equals(stream);
    },
  );
  await t.notThrowsAsync(fc.assert(property, runs(100)));
});

test("invalid message lengths are rejected before the body is buffered", (t) => {
  for (const length of [-1, MAX_FRAME_BYTES + 1, 0x48545450])
    t.throws(() => [...new Frames().push(new JuteWriter().int(length).end())], { instanceOf: Malformed });
});

test("values survive a round trip through the writer and the reader", async (t) => {
  const values = fc.record({
    int: fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }),
    long: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    text: fc.string({ unit: fc.constantFrom("a", "\0", "ß", "€", "😀") }),
    bool: fc.boolean(),
  });
  const property = fc.property(values, ({ int, long, text, bool }) => {
    const reader = new JuteReader(new JuteWriter().int(int).long(long).text(text).bool(bool).end());
    return reader.int() === int && reader.long() === long && reader.text() === text && reader.bool() === bool && reader.remaining === 0;
  });
  await t.notThrowsAsync(fc.assert(property, runs(100)));
});

const calls: readonly Call<unknown>[] = [getChildren("/a"), getNode("/a"), create("member", "/a/b_", "{}", "open"), remove(["/a", "/b"])];

/** Sequences of small integers resemble real replies more closely than random bytes do. */
const plausible = fc
  .array(fc.oneof(fc.integer({ min: -3, max: 9 }), fc.integer()), { maxLength: 40 })
  .map((ints) => ints.reduce((writer, int) => writer.int(int | 0), new JuteWriter()).end());

test("any reply is either decoded or rejected with a protocol error, without reading past its end", async (t) => {
  const property = fc.property(fc.oneof(bytes(200), plausible), (message) => {
    for (const read of [
      readConnectResponse,
      readReply,
      ...calls.map(
        ({ read }) =>
          (body: Buffer) =>
            read(new JuteReader(body)),
      ),
    ]) {
      try {
        read(message);
      } catch (error) {
        if (!(error instanceof Malformed || error instanceof ZooKeeperRefusal)) throw error;
      }
    }
  });
  await t.notThrowsAsync(fc.assert(property, runs(3_000)));
});

test("an empty list with a huge declared length is rejected immediately", (t) => {
  t.throws(() => getChildren("/a").read(new JuteReader(new JuteWriter().int(2 ** 31 - 1).end())), { instanceOf: Malformed });
});
