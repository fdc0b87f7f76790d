/** The table that scripts/interop prints. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";

const root = join(import.meta.dirname, "../..");

test("an example whose toolchain is missing is reported as skipped, with the remedy", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-interop-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [results, config] = [join(directory, "results"), join(directory, "ava.config.mjs")];
  writeFileSync(
    config,
    `export default { ...(await import(${JSON.stringify(join(root, "interop.config.js"))})).default, files: ["test/examples/missing-toolchain.ts"] };`,
  );
  const options = { cwd: root, env: { PATH: process.env["PATH"], INTEROP_RESULTS: results }, encoding: "utf8" } as const;

  const { status, stdout, stderr } = spawnSync(process.execPath, ["scripts/runner/main.ts", "--config", config], options);
  t.is(status, 0, stdout + stderr);
  t.regex(stdout, /^0 passed, 0 failed, 2 skipped$/m);
  t.regex(stdout + stderr, /2 skipped: needs Absent; to include it: install no-such-program; examples\/deploy --fetch-only absent/);
  t.deepEqual(spawnSync(process.execPath, ["scripts/runner/interop-table.ts", results], options).stdout.split("\n"), [
    "system  version  what ran  without faults  with faults",
    "Absent  1.0      nothing   skipped         skipped",
    "",
  ]);
});
