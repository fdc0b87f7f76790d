import test from "ava";
import { nextAllocation, nextCut, nextSize } from "../../../src/agent/volumes/image-size.ts";

const GIB = 1024 ** 3;
const GROWING = { reservedBytes: 2 * GIB, ceilingBytes: Infinity };

/** In GiB, on a disk of 200 GiB. */
function factsOf(size: number, used: number, allocated: number, hostFree: number) {
  return { bytes: size * GIB, usedBytes: used * GIB, allocatedBytes: allocated * GIB, hostFreeBytes: hostFree * GIB, hostBytes: 200 * GIB };
}

test("a file system never keeps more room than its host has, and ignores small changes of that (21.11)", (t) => {
  t.is(nextSize(factsOf(2, 0, 2, 100), GROWING), 92 * GIB);
  for (const hostFree of [91, 110]) t.is(nextSize(factsOf(92, 0, 2, hostFree), GROWING), undefined);
  t.is(nextSize(factsOf(92, 0, 2, 80), GROWING), 74 * GIB);
  t.is(nextSize(factsOf(92, 0, 2, -1), GROWING), 2 * GIB);
  t.is(nextSize(factsOf(150, 100, 104, 0), GROWING), 104 * GIB);
});

test("a file system that has exceeded its ceiling is not shrunk below its files (21.11)", (t) => {
  t.is(nextSize(factsOf(92, 10, 13, 80), { ...GROWING, ceilingBytes: 4 * GIB }), undefined);
});

test("an allocation leaves 15 % of the disk free, and prefers the reservation to nothing (21.11)", (t) => {
  t.is(nextAllocation(factsOf(20, 0, 0, 31), GROWING), undefined);
  t.is(nextAllocation(factsOf(20, 1.5, 1.5, 31), GROWING), 2 * GIB);
  t.is(nextAllocation(factsOf(90, 16, 16, 80), GROWING), 22.5 * GIB);
  t.is(nextAllocation(factsOf(90, 17, 22.5, 70), GROWING), undefined);
});

test("a set whose use has halved keeps its blocks, unless its host needs them (21.11)", (t) => {
  t.is(nextCut(factsOf(90, 16, 45, 50), GROWING), undefined);
  t.is(nextCut(factsOf(50, 16, 45, 5), GROWING), 22.5 * GIB);
});
