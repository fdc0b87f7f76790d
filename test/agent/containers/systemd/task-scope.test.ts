/** The scope's groups, in a directory that stands for /sys/fs/cgroup. test/guest has the tests that need systemd. */
import test from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { TaskScope } from "../../../../src/agent/containers/systemd/task-scope.ts";
import { systemClock } from "../../../../src/util/async/clock.ts";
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

test("a stopping agent moves each helper into the scope, and then its descendants", async (t) => {
  await using host = await ProcessHost.make();
  const helper = spawn("sh", ["-c", "sh -c 'sleep 600 & echo $$ $!; wait' & wait"], { detached: true });
  t.teardown(() => process.kill(-helper.pid!, "SIGKILL"));
  const [line] = await once(helper.stdout, "data");
  const scope = new TaskScope({ workDirectory: host.directory }, join(host.directory, "cgroup"));
  const adopted = [];
  scope.adopt = async (pid) => void adopted.push(pid);

  const stopped = new Error("the agent stops");
  await t.throwsAsync(
    scope.supervise(async () => [helper.pid], systemClock, AbortSignal.abort(stopped)),
    { is: stopped },
  );
  t.deepEqual(adopted, [helper.pid, ...String(line).trim().split(" ").map(Number)]);
});
