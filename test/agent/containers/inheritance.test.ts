/** Changes this very process, so it has a file of its own. */
import test from "ava";
import { readFileSync, writeFileSync } from "node:fs";
import { getPriority, setPriority, totalmem } from "node:os";
import { ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";

test("Mesos 8.4 a task has umask, open files, niceness and standing with the memory killer of its own, not the agent's", async (t) => {
  const isRoot = process.getuid?.() === 0;
  process.umask(0o077);
  writeFileSync("/proc/self/oom_score_adj", "300");
  if (isRoot) setPriority(getPriority() + 5);
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("umask; ulimit -S -n; cat /proc/self/oom_score_adj; cut -d' ' -f19 /proc/self/stat");
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  const hardLimit = Number(/Max open files\s+\S+\s+(\S+)/.exec(readFileSync("/proc/self/limits", "latin1"))![1]);
  const [umask, files, standing, niceness] = (await host.output(spec.runId)).trim().split("\n").map(Number);
  t.deepEqual([umask, files, standing], [22, Math.min(1024, hardLimit), 0]);
  t.is(niceness, isRoot ? 0 : getPriority());

  // Half of the host's memory, and more if there is some.
  const bursting = host.shell("cat /proc/self/oom_score_adj", { limits: { keptMemoryBytes: totalmem() / 2, memoryBytes: totalmem() } });
  await containers.start(bursting);
  await runs.until(bursting.runId, "exited");
  t.is(await host.output(bursting.runId), "500\n");
});
