/** What of a store's quota counts as gone. */
import test from "ava";
import { countedBytes } from "../../../src/master/etcd/size.ts";

const MIB = 2 ** 20;

test("13.3 what compaction freed counts as room, until the file itself reaches the quota", (t) => {
  const quota = 100 * MIB;
  t.is(countedBytes({ fileBytes: 90 * MIB, inUseBytes: 30 * MIB }, quota), 30 * MIB);
  // etcd refuses by the size of its file, and only defragmentation makes that smaller.
  t.is(countedBytes({ fileBytes: 99 * MIB, inUseBytes: 30 * MIB }, quota), 99 * MIB);
  t.is(countedBytes({ fileBytes: 99 * MIB, inUseBytes: 30 * MIB }, 0), 30 * MIB, "of a quota that is not told nobody knows");
});
