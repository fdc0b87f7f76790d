import { existsSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, rm, rmdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { hierarchyStrategies } from "../../../../src/agent/containers/cgroups/hierarchies.ts";
import { limitsOf, limitsOfAll } from "../../../../src/agent/runs/run-spec.ts";
import { commandTask } from "../../../../src/sdk/index.ts";
import { skip } from "../../../support/prerequisites.ts";
import { ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const PARENT = `mesarch-test-batch-${process.pid}`;
const batch = commandTask({ command: "true", cpus: 1, priority: "batch" });
const normal = commandTask({ command: "true", cpus: 1 });
const V1 = ["cpu/cgroup.procs", "memory/cgroup.procs", "blkio/cgroup.procs"];
const V2 = ["cgroup.controllers"];

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

for (const [kernel, files, expected] of [
  ["version 1", [...V1, "cpu/tasks/cpu.idle", "blkio/tasks/blkio.bfq.weight"], { "cpu.idle": 1, "blkio.bfq.weight": 1 }],
  ["an old version 1", [...V1, "blkio/tasks/blkio.weight"], { "cpu.shares": 2, "blkio.weight": 10 }],
  ["version 2", [...V2, "tasks/cpu.idle", "tasks/io.weight"], { "cpu.idle": 1, "io.weight": 1 }],
  ["an old version 2", V2, { "cpu.weight": 1 }],
]) {
  test(`a batch task gets the lowest weights of ${kernel} of control groups`, async (t) => {
    const root = await mkdtemp(join(tmpdir(), "mesarch-batch-"));
    t.teardown(() => rm(root, { recursive: true }));
    for (const file of files) {
      await mkdir(join(root, file, ".."), { recursive: true });
      await writeFile(join(root, file), "");
    }
    const hierarchies = await hierarchyStrategies(root, "tasks")[0]();
    t.deepEqual(Object.fromEntries(hierarchies.flatMap(({ limitFiles }) => limitFiles({ cpus: 4, isBatch: true }))), expected);
  });
}

test("an executor's group yields only while all of its tasks are batch tasks", async (t) => {
  const groups = await ControlGroups.open(PARENT);
  if (!groups) return skip(t, "writable control groups");
  const [directory] = await groups.create("executor", limitsOf(batch));
  t.teardown(() => groups.remove("executor"));
  const file = ["cpu.shares", "cpu.weight"].map((name) => join(directory, name)).find(existsSync);
  const yields = () => Number(readFileSync(file, "latin1")) <= 3;
  t.true(yields());
  await groups.resize("executor", limitsOfAll([batch, normal]));
  t.false(yields());
  await groups.resize("executor", limitsOfAll([batch, batch]));
  t.true(yields());
});

test("without control groups, a batch task has the highest niceness and OOM score", async (t) => {
  if (process.platform !== "linux") return skip(t, "Linux");
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("nice; cat /proc/self/oom_score_adj", { limits: limitsOf(batch) });
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "19\n1000\n");
});
