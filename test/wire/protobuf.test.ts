/** Tests the limits of the readers, and the generated code across versions of a schema. */
import assert from "node:assert/strict";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import test from "ava";
import * as fc from "fast-check";
import { CountingReader, TooManyWords } from "../../src/wire/counting-reader.ts";
import { PeerHeartbeat } from "../../src/wire/gen/mesarch/v1/peers.ts";
import { ContainerID, TaskID, TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Reader } from "../../src/wire/protobuf/reader.ts";
import { runs } from "../support/property-runs.ts";
import { anyMessage, codecs } from "./json/any-message.ts";

test("groups may be nested 100 levels deep, and must end with their own field number", (t) => {
  const nested = (depth: number): Uint8Array => Uint8Array.of(...Array(depth - 1).fill(0x0b), ...Array(depth).fill(0x0c));
  for (const open of [(bytes) => new Reader(bytes), (bytes) => new CountingReader(bytes, Infinity)]) {
    t.is(open(nested(100)).skip(3).length, 199);
    t.throws(() => open(nested(101)).skip(3), { message: /recursion depth/ });
    t.throws(() => open(Uint8Array.of(0x0b, 0x14, 0x0c)).skip(3), { message: /end group/ });
  }
});

test("13.4 a counting reader counts the elements of known fields and of unknown groups", (t) => {
  const resources = Array.from({ length: 100 }, () => ({ name: "cpus" }));
  const group = Uint8Array.of(0x0b, ...Array(200).fill(0x08), 0x0c);
  for (const bytes of [TaskInfo.encode(TaskInfo.fromPartial({ resources })).finish(), group]) {
    t.throws(() => TaskInfo.decode(new CountingReader(bytes, 50)), { instanceOf: TooManyWords });
    t.notThrows(() => TaskInfo.decode(new CountingReader(bytes, 1_000)));
  }
});

test("a string keeps its byte order mark, and invalid UTF-8 is replaced", (t) => {
  t.is(TaskID.decode(TaskID.encode({ value: "\ufeffa" }).finish()).value, "\ufeffa");
  t.is(TaskID.decode(Uint8Array.of(0x0a, 2, 0x61, 0xff)).value, "a\ufffd");
});

test("every message encodes to the same bytes after it was decoded", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...codecs.filter(({ $type }) => !$type.endsWith("Entry"))), fc.gen(), (type, draw) => {
      const message = anyMessage(type.$type, draw);
      const bytes = type.encode(message).finish();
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
