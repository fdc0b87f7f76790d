import test from "ava";
import { freeFraction } from "../../../src/agent/util/free-space.ts";

test("the free fraction of a disk is the lower of its free blocks and free inodes", async (t) => {
  const plenty = { bavail: 90, blocks: 100, ffree: 80, files: 100 };
  t.is(freeFraction(plenty), 0.8);
  t.is(freeFraction({ ...plenty, bavail: 5 }), 0.05);
  t.is(freeFraction({ ...plenty, ffree: 3 }), 0.03);
  t.is(freeFraction({ ...plenty, ffree: 0, files: 0 }), 0.9, "the number of inodes is not fixed");
  t.is(freeFraction({ bavail: 0, blocks: 0, ffree: 0, files: 0 }), 1);
});
