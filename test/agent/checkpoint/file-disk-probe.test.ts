import { mkdir, mkdtempDisposable, readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { FileDiskProbe } from "../../../src/agent/checkpoint/file-disk-probe.ts";

test("8.17 the check leaves one file in the work directory, and none among volumes", async (t) => {
  await using work = await mkdtempDisposable(join(tmpdir(), "mesarch-probe-"));
  await mkdir(join(work.path, "volumes"));
  const probe = new FileDiskProbe(work.path);
  for (const directory of [work.path, join(work.path, "volumes"), work.path]) await probe.write(directory);
  t.deepEqual((await readdir(work.path, { recursive: true })).sort(), ["disk-check", "volumes"]);
  await t.throwsAsync(probe.write(join(work.path, "missing")), { code: "ENOENT" });
});
