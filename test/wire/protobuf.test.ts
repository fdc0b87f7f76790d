/** Compares the reader and the writer with `@bufbuild/protobuf`, and the generated code with itself across versions of a schema. */
import assert from "node:assert/strict";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import test from "ava";
import * as fc from "fast-check";
import { PeerHeartbeat } from "../../src/wire/gen/mesarch/v1/peers.ts";
import { ContainerID, TaskID, TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Reader } from "../../src/wire/protobuf/reader.ts";
import { Writer } from "../../src/wire/protobuf/writer.ts";
import { runs } from "../support/property-runs.ts";
import { anyMessage, codecs } from "./json/any-message.ts";

function outcome(action: () => unknown): unknown {
  try {
    return action();
  } catch {
    return "rejected";
  }
}

/** Integers next to a power of two, where an encoding gains a byte or a type ends. */
const edges = fc.tuple(fc.bigInt(0n, 65n), fc.bigInt(-1n, 1n), fc.constantFrom(1n, -1n)).map(([bits, near, sign]) => sign * 2n ** bits + near);
const bigints = fc.oneof(edges, fc.bigInt(-(2n ** 63n), 2n ** 64n));
const numbers = fc.oneof(bigints.map(Number), fc.integer(), fc.double());
const codeUnits = fc.oneof(fc.nat(0x7f), fc.nat(0xffff), fc.integer({ min: 0xd800, max: 0xdfff }), fc.constant(0xfeff));
const strings = fc.oneof(
  fc.string({ maxLength: 140, size: "max" }),
  fc.array(codeUnits, { maxLength: 80, size: "max" }).map((codes) => String.fromCharCode(...codes)),
);
const lengths = fc.constantFrom(0, 1, 63, 64, 65, 125, 126, 127, 128, 1_023, 16_380, 16_381, 16_384, 2 ** 21);

const { writes } = fc.letrec((tie) => ({
  writes: fc.array(
    fc.oneof(
      { maxDepth: 3 },
      fc.tuple(fc.constantFrom("uint32", "int32"), fc.oneof(fc.nat(), numbers, fc.integer().map(String))),
      fc.tuple(fc.constantFrom("uint64", "int64"), fc.oneof(numbers, bigints, bigints.map(String))),
      fc.tuple(fc.constant("double"), fc.double()),
      fc.tuple(fc.constant("bool"), fc.boolean()),
      fc.tuple(fc.constant("string"), strings),
      fc.tuple(
        fc.constantFrom("bytes", "raw"),
        fc.oneof(
          fc.uint8Array(),
          lengths.map((length) => new Uint8Array(length).fill(7)),
        ),
      ),
      fc.tuple(fc.constant("nested"), tie("writes")),
    ),
    { maxLength: 4 },
  ),
}));

function write(writer, steps) {
  for (const [method, value] of steps) {
    if (method === "nested") write(writer.fork(), value).join();
    else writer[method](value);
  }
  return writer;
}

test("the writer produces the same bytes as an independent one, and rejects the same values", async (t) => {
  await fc.assert(
    fc.property(writes, (steps) => {
      const [own, other] = [new Writer(), new BinaryWriter()].map((writer) => outcome(() => write(writer, steps).finish()));
      assert.deepEqual(own, other);
    }),
    runs(1_000),
  );
  t.pass();
});

test("writers that are open at the same time do not share a buffer", (t) => {
  new Writer().string("leaves a spare buffer").finish();
  const [first, second] = [new Writer().string("a"), new Writer().string("b")];
  const firstBytes = first.finish();
  const third = new Writer().string("c");
  first.string("d");
  t.deepEqual([firstBytes, second.finish(), third.finish(), first.finish()].map(String), ["1,97", "1,98", "1,99", "1,100"]);
});

const wireBytes = fc.oneof(fc.nat(255), fc.nat(20), fc.constantFrom(0x80, 0xff, 0x0b, 0x0c, 0xef, 0xbb, 0xbf, 0xed, 0xa0, 0xf0));
const inputs = fc.oneof(
  fc.array(wireBytes, { maxLength: 40, size: "max" }).map((bytes) => Uint8Array.from(bytes)),
  fc.array(wireBytes, { maxLength: 40, size: "max" }).map((bytes) => Uint8Array.of(bytes.length, ...bytes)),
  fc.tuple(fc.nat(12), fc.nat(0x7f)).map(([count, last]) => Uint8Array.of(...Array(count).fill(0xff), last)),
  bigints.map((value) => new BinaryWriter().uint64(BigInt.asUintN(64, value)).finish()),
  strings.map((value) => new BinaryWriter().string(value).finish()),
);

function safe(value: bigint): number {
  assert.ok(Number.isSafeInteger(Number(value)));
  return Number(value);
}

const equivalents = {
  uint64Number: (reader) => safe(reader.uint64()),
  int64Number: (reader) => safe(reader.int64()),
  int64Text: (reader) => String(reader.int64()),
};

test("the reader returns the same values as an independent one, and rejects the same input", async (t) => {
  const methods = ["uint32", "int32", "bool", "uint64", "int64", "double", "bytes", "string", ...Object.keys(equivalents)];
  const reads = [...methods.map((method) => [method]), ...[0, 1, 2, 3, 4, 5, 6, 7].map((wireType) => ["skip", wireType])];
  await fc.assert(
    fc.property(inputs, (bytes) => {
      // The input is a view, so a read beyond its ends would find other bytes.
      const view = Uint8Array.of(1, ...bytes, 1, 1, 1, 1, 1, 1, 1, 1).subarray(1, 1 + bytes.length);
      for (const [method, ...args] of reads) {
        const [own, other] = [new Reader(view), new BinaryReader(view)];
        const expected = outcome(() => [equivalents[method]?.(other) ?? other[method](...args), other.pos]);
        assert.deepEqual(
          outcome(() => [own[method](...args), own.pos]),
          expected,
          `${method} ${args}`,
        );
      }
    }),
    runs(1_000),
  );
  t.pass();
});

test("groups may be nested 100 levels deep, and must end with their own field number", (t) => {
  const nested = (depth: number): Uint8Array => Uint8Array.of(...Array(depth - 1).fill(0x0b), ...Array(depth).fill(0x0c));
  t.is(new Reader(nested(100)).skip(3).length, 199);
  t.throws(() => new Reader(nested(101)).skip(3), { message: /nested more than 100/ });
  t.throws(() => new Reader(Uint8Array.of(0x0b, 0x14, 0x0c)).skip(3), { message: /end of a group/ });
});

test("every message encodes to the same bytes with either writer, and decodes to its value", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...codecs.filter(({ $type }) => !$type.endsWith("Entry"))), fc.gen(), (type, draw) => {
      const message = anyMessage(type.$type, draw);
      const bytes = type.encode(message).finish();
      assert.deepEqual(bytes, type.encode(message, new BinaryWriter()).finish());
      assert.deepEqual(type.encode(type.decode(bytes)).finish(), bytes);
    }),
    runs(500),
  );
  t.pass();
});

test("unknown fields survive a round trip, and a message without any has no property for them", (t) => {
  const known = TaskID.encode({ value: "t" }).finish();
  const newer = new BinaryWriter().raw(known);
  newer.tag(20, 0).uint64(2n ** 63n);
  newer.tag(21, 2).string("first").tag(21, 2).string("second");
  newer.tag(22, 1).double(0.5).tag(23, 5).fixed32(7).tag(24, 3).tag(1, 0).bool(true).tag(24, 4);
  const bytes = newer.finish();
  t.deepEqual(TaskID.encode(TaskID.decode(bytes)).finish(), bytes);
  t.deepEqual(TaskID.decode(known), { value: "t" });
  t.deepEqual(TaskID.fromPartial({ value: "t" }), { value: "t" });
});

test("decoded lists keep their items in order, and are not shared between messages", (t) => {
  for (const count of [0, 1, 2, 3, 4, 5]) {
    const resources = Array.from({ length: count }, (_, index) => ({ name: `r${index}`, type: 0 }));
    const bytes = TaskInfo.encode(TaskInfo.fromPartial({ name: "n", resources })).finish();
    TaskInfo.decode(bytes).resources.push({ name: "added" });
    t.deepEqual(
      TaskInfo.decode(bytes).resources.map(({ name }) => name),
      resources.map(({ name }) => name),
    );
  }
});

test("messages may be nested 100 levels deep, and a reader is usable after a deeper one was rejected", (t) => {
  const chain = (depth: number) => ({ value: "c", parent: depth > 1 ? chain(depth - 1) : undefined });
  const [deep, allowed] = [101, 100].map((depth) => ContainerID.encode(chain(depth)).finish());
  const reader = new Reader(Buffer.concat([deep, allowed]));
  t.throws(() => ContainerID.decode(reader, deep.length), { message: /recursion limit/ });
  reader.pos = deep.length;
  t.deepEqual(ContainerID.decode(reader, allowed.length), chain(100));
});

test("a 64-bit field that is a number rejects values beyond 2^53", (t) => {
  const withRevision = (value: bigint): Uint8Array => new BinaryWriter().tag(4, 0).uint64(value).finish();
  t.is(PeerHeartbeat.decode(withRevision(2n ** 53n - 1n)).candidateRevision, Number.MAX_SAFE_INTEGER);
  t.throws(() => PeerHeartbeat.decode(withRevision(2n ** 53n)), { message: /MAX_SAFE_INTEGER/ });
});
