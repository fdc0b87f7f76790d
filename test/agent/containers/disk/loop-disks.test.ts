import test from "ava";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { SmallDisk } from "../../../support/hosts/small-disk.ts";

test.skipIf(SmallDisk.missingExt4)(
  "a sandbox's own file system enforces its size, survives restarts and reboots, and is removed without touching other mounts",
  async (t) => {
    const { stdout } = await promisify(execFile)("unshare", ["-m", process.execPath, join(import.meta.dirname, "own-disks-main.ts")]);
    const { rooms, grown, covered, busy, ...results } = JSON.parse(stdout);
    t.true(grown === true || /Permission denied|not permitted/.test(grown));
    for (const [at, wanted] of [4, 512].entries()) t.true(rooms[at] >= wanted && rooms[at] <= wanted * 1.02 + 8, `${rooms[at]} MiB`);
    t.regex(covered, /was not removed, because .* is mounted/);
    t.regex(busy, /busy/);
    t.deepEqual(results, {
      isTaken: true,
      isEmpty: true,
      filled: true,
      isGivenBack: true,
      afterAgent: true,
      unmounted: true,
      afterHost: true,
      emptied: true,
      precious: true,
      left: [],
      preciousAfter: true,
    });
  },
);
