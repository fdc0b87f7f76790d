import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { hostPaths } from "../../../src/cli/host/layout.ts";
import { lockHost } from "../../../src/cli/host/preflight.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

const Flock = { missing: missingProgram("flock") };

test.skipIf(Flock.missing)("one command at a time changes a host, and other users cannot take its lock (needs flock)", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "mesarch-host-lock-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const paths = hostPaths(root);
  for (let round = 0; round < 2; round++) {
    await using _lock = await lockHost(paths);
    t.is(statSync(paths.lock).mode & 0o777, 0o600);
    await t.throwsAsync(lockHost(paths), { code: "conflict" });
  }
});
