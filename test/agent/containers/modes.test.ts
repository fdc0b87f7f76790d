import test from "ava";
import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SYSTEM_PATH } from "../../../src/util/programs/environment.ts";
import { probeTools } from "../../../src/agent/containers/host/host-tools.ts";
import { prepareRun } from "../../../src/agent/containers/monitor/prepare-run.ts";
import { SpareDirectories } from "../../../src/agent/containers/monitor/spare-directories.ts";

test("13.10 no umask makes a run or a sandbox writable for others", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-modes-"));
  const before = process.umask(0);
  t.teardown(async () => {
    process.umask(before);
    await rm(root, { recursive: true });
  });
  const paths = ["runs", "runs/1", "runs/1/launch", "runs/1/ledger", "sandboxes", "sandboxes/1"];
  const spec = { runId: "1", sandbox: join(root, "sandboxes/1"), environment: {}, command: { shell: true, value: "true" } as const };
  await prepareRun(join(root, "runs/1"), spec, undefined, await probeTools(SYSTEM_PATH));
  t.is((await stat(spec.sandbox)).mode & 0o777, 0o700, "a sandbox is its user's alone");
  for (const path of paths) t.is((await stat(join(root, path))).mode & 0o022, 0, path);

  // So many starts begin a batch, and disposing waits for it.
  const spares = new SpareDirectories(join(root, "runs"));
  for (let start = 0; start < 8; start += 1) await spares.moveTo(join(root, "runs/1"));
  await spares[Symbol.asyncDispose]();
  for (const run of ["runs/1", "runs/2"]) await spares.moveTo(join(root, run));
  t.false((await readdir(join(root, "runs/1"))).includes("stdout.pipe"), "a run that has files keeps its directory");
  t.is((await stat(join(root, "runs/2"))).mode & 0o777, 0o700);
  for (const pipe of ["stdout.pipe", "stderr.pipe"]) t.like(await stat(join(root, "runs/2", pipe)), { mode: 0o10666 });
});
