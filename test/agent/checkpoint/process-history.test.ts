import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { FileDiskProbe } from "../../../src/agent/checkpoint/file-disk-probe.ts";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { readHistory } from "../../../src/agent/checkpoint/process-history.ts";

test("8.22 each disk check stores the latest processes with its count, and a damaged block has no history", async (t) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-history-"));
  const { diskCheck } = workPaths(directory.path);
  t.deepEqual(await readHistory(diskCheck), []);

  const earlier = Array.from({ length: 500 }, (_, i) => ({ starts: 2 ** 40 + i, nonce: "f".repeat(16), diskChecks: 2 ** 40 }));
  const probe = new FileDiskProbe(directory.path, (diskChecks) => [...earlier, { starts: 1, nonce: "own", diskChecks }]);
  await probe.write(directory.path);
  await probe.write(directory.path);
  t.is(probe.diskChecks, 2);
  t.like((await readHistory(diskCheck)).slice(-2), [earlier.at(-1), { nonce: "own", diskChecks: 2 }]);

  for (const block of [readFileSync(diskCheck).fill(0, 512), Buffer.alloc(4096)]) {
    writeFileSync(diskCheck, block);
    t.deepEqual(await readHistory(diskCheck), []);
  }
});
