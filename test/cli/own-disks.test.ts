import test from "ava";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { TaskStatus_Reason as Reason } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { SmallDisk } from "../support/hosts/small-disk.ts";

test.skipIf(SmallDisk.missingExt4)(
  "a task with its own file system can fill it, survives an agent restart, and is killed when full if the limit is enforced",
  async (t) => {
    const { stdout } = await promisify(execFile)("unshare", ["-m", process.execPath, join(import.meta.dirname, "own-disks-main.ts")]);
    const { limits, full, ...results } = JSON.parse(stdout);
    t.regex(limits, /; disk of sandboxes: enforced by a file system for each sandbox; disk of .* images: counted, not enforced;/);
    t.regex(full, /status 7/);
    t.deepEqual(results, { goesOn: "running", greedy: Reason.REASON_CONTAINER_LIMITATION_DISK, patient: ["stderr", "stdout"] });
  },
);
