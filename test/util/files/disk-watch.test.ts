import { statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { DiskWatch, measureOf } from "../../../src/util/files/disk-watch.ts";

test("directories on one file system give one disk, which is named after its mount point", async (t) => {
  const here = import.meta.dirname;
  using watch = new DiskWatch([here, dirname(here), join(tmpdir(), "mesarch-no-such-directory"), undefined]);
  await watch.ready;
  const [{ path, freeBytes }, ...others] = watch.disks;
  t.deepEqual(others, []);
  t.is(statSync(path).dev, statSync(here).dev);
  t.true(path === "/" || statSync(dirname(path)).dev !== statSync(here).dev);
  t.true(freeBytes > 0);
  t.like(watch.measureNow(), { length: 1, 0: { path } });
});

test("the blocks that are reserved for root count neither as used nor as free", (t) => {
  const disk = { blocks: 100, bfree: 28, bavail: 8, bsize: 10, files: 0, ffree: 0 };
  t.deepEqual(measureOf("/", disk), { path: "/", freeBytes: 80, usedPercent: 90, inodesPercent: 0 });
  t.like(measureOf("/", { ...disk, bavail: 0, files: 10, ffree: 1 }), { usedPercent: 100, inodesPercent: 90 });
});
