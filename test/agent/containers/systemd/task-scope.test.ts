/** The scope's groups, in a directory that stands for /sys/fs/cgroup. test/guest has the tests that need systemd. */
import test from "ava";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { TaskScope } from "../../../../src/agent/containers/systemd/task-scope.ts";
import { ProcessHost } from "../process-host.ts";

test("with cgroup v1, monitors join no hierarchy that only a container runtime has added to the scope", async (t) => {
  await using host = await ProcessHost.make();
  const root = join(host.directory, "cgroup");
  const scope = new TaskScope({ workDirectory: host.directory }, root);
  const prepared = ["systemd", "cpu", "memory"].map((name) => join(root, name, scope.path, "monitors"));
  for (const group of prepared) await mkdir(group, { recursive: true });
  t.deepEqual(scope.monitorGroups, prepared);

  for (const name of ["devices", "blkio"]) await mkdir(join(root, name, scope.path, "mesarch", "first-run", "container"), { recursive: true });
  t.deepEqual(scope.monitorGroups, prepared);
});
