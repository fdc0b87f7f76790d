import test from "ava";
import { sameContent } from "../../../src/util/base/same-content.ts";

const same: readonly (readonly [unknown, unknown])[] = [
  [{ a: 1, b: undefined }, { a: 1 }],
  [
    { a: 1, b: 2 },
    { b: 2, a: 1 },
  ],
  [{ a: [{ b: 5n }] }, { a: [{ b: 5n }] }],
  [{ a: Uint8Array.of(1, 2) }, { a: Buffer.from([1, 2]) }],
  [{ a: NaN }, { a: NaN }],
  [{}, Object.create(null)],
  // A decoded message and a constructed one.
  [{ a: { value: "x", _unknownFields: {} } }, { a: { value: "x" } }],
];
const different: readonly (readonly [unknown, unknown])[] = [
  [{ a: 1 }, { a: 1, b: 2 }],
  [
    { a: undefined, b: 1 },
    { c: 1, b: 1 },
  ],
  [{}, { constructor: "x" }],
  [{ a: [1] }, { a: [1, 2] }],
  [{ a: [] }, { a: {} }],
  [{ a: Uint8Array.of(1) }, { a: [1] }],
  [{ a: 0 }, { a: -0 }],
  [{ a: null }, { a: {} }],
  [{ value: "x", _unknownFields: { 9: [Uint8Array.of(1)] } }, { value: "x" }],
];

test("messages are compared by content, symmetrically", (t) => {
  for (const [a, b] of same) t.deepEqual([sameContent(a, b), sameContent(b, a)], [true, true], JSON.stringify([a, b], text));
  for (const [a, b] of different) t.deepEqual([sameContent(a, b), sameContent(b, a)], [false, false], JSON.stringify([a, b], text));
});

function text(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}
