/** Large messages are decoded incrementally, with the same results as from the generated code. */
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import * as fc from "fast-check";
import { CountingReader } from "../../src/wire/counting-reader.ts";
import { Call } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { messages } from "../../src/wire/gen/mesos/v1/schema.ts";
import { decodeInSteps, SteppedReader } from "../../src/wire/protobuf-steps.ts";
import { runs } from "../support/property-runs.ts";
import { anyMessage, codecs } from "./json/any-message.ts";

const MAX_ELEMENTS = 2 ** 20;
const types = codecs.filter(({ $type }) => $type in messages);

/** Returns undefined if decoding fails. */
function outcome(read: () => unknown): unknown {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });

test("13.8 the incremental decoder accepts and rejects the same input as the generated code", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...types), fc.gen(), damage, (type, draw, changes) => {
      const bytes = type.encode(anyMessage(type.$type, draw)).finish();
      for (const [position, byte] of changes) bytes[position % (bytes.length || 1)] = byte;
      const inSteps = outcome(() => decodeInSteps(type, new SteppedReader(bytes, MAX_ELEMENTS)).next().value);
      return isDeepStrictEqual(
        inSteps,
        outcome(() => type.decode(new CountingReader(bytes, MAX_ELEMENTS))),
      );
    }),
    runs(1_000),
  );
  t.pass();
});

const MANY = 50_000;
const many = <T>(each: T): T[] => Array.from({ length: MANY }, () => each);
const framework = { user: "u", name: "n" };
const shapes = {
  texts: { revive: { roles: many("") } },
  messages: { decline: { offerIds: many({ value: "o" }) } },
  "deeply nested messages": { subscribe: { frameworkInfo: { ...framework, labels: { labels: many({ key: "k" }) } } } },
  "entries of a map": {
    subscribe: { frameworkInfo: { ...framework, offerFilters: Object.fromEntries(many({}).map((value, i) => [i, value])) } },
  },
};

for (const [name, call] of Object.entries(shapes)) {
  test(`13.8 each step decodes at most a few thousand elements: ${name}`, (t) => {
    const bytes = Call.encode(Call.fromPartial(call)).finish();
    const counter = new CountingReader(bytes, MAX_ELEMENTS);
    const expected = Call.decode(counter);
    const steps = decodeInSteps(Call, new SteppedReader(bytes, MAX_ELEMENTS));
    let count = 1;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) count += 1;
    t.true(count >= (MAX_ELEMENTS - counter.left) / 4_200, `${count} steps`);
    t.true(isDeepStrictEqual(step.value, expected));
  });
}

test("13.8 a large bytes value is copied in several steps", (t) => {
  const data = Buffer.alloc(20 * 1024 * 1024, "data");
  const steps = [...decodeInSteps(Call, new SteppedReader(Call.encode(Call.fromPartial({ message: { data } })).finish(), MAX_ELEMENTS))];
  t.true(steps.length >= 19, `${steps.length} steps`);
});

test("13.8 the nesting depth and the number of elements are limited", (t) => {
  const nested = (depth: number): Uint8Array => {
    let bytes = Buffer.alloc(0);
    // Each ContainerID is the parent of the next.
    for (let i = 0; i < depth; i++) bytes = Buffer.concat([Buffer.from([18, (bytes.length & 127) | 128, bytes.length >> 7]), bytes]);
    return bytes;
  };
  const ContainerID = codecs.find(({ $type }) => $type === "mesos.v1.ContainerID")!;
  t.notThrows(() => decodeInSteps(ContainerID, new SteppedReader(nested(99), MAX_ELEMENTS)).next());
  t.throws(() => decodeInSteps(ContainerID, new SteppedReader(nested(100), MAX_ELEMENTS)).next(), {
    message: "messages are nested more than 100 levels deep",
  });
  t.throws(() => [...decodeInSteps(Call, new SteppedReader(Call.encode(Call.fromPartial(shapes.texts)).finish(), MANY))], {
    message: `more than ${MANY} elements in a message`,
  });
});
