import test from "ava";
import { existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { ControlGroups, numbersIn } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { ProcessContainers } from "../../../../src/agent/containers/process-containers.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

const PARENT = `mesarch-test-shared-${process.pid}`;
const controlGroups = await ControlGroups.open(PARENT);
const Groups = { missing: missingUnless(controlGroups !== undefined, "writable control groups") };
const MIB = 1024 * 1024;

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "devices", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

/** Reads the first of these files that the run's group has, in any hierarchy. */
function limitOf(groups: ControlGroups, runId: string, ...files: string[]): number | undefined {
  const paths = groups.directoriesOf(runId).flatMap((directory) => files.map((file) => join(directory, file)));
  return numbersIn(paths.find((path) => existsSync(path))).get("");
}

test.skipIf(Groups.missing)("runs in a shared group may each use the sum, but not more together", async (t) => {
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  containers.shareLimits(() => ({ memoryBytes: 128 * MIB }));
  const runs = new ObservedRuns(containers);
  const member = { sharedGroup: "a".repeat(32), limits: { memoryBytes: 32 * MIB } };
  const hold = "dd if=/dev/zero bs=80M count=1 | { head -c 1 > /dev/null; echo holding; sleep 1000; }";
  const [first, second] = [host.shell(hold, member), host.shell(hold, member)];
  await containers.start(first);
  await eventually(async () => (await host.output(first.runId)) === "holding\n", "more than its own limit");
  await containers.start(second);
  t.like(await Promise.race([first, second].map(({ runId }) => runs.until(runId, "exited"))), { memoryLimit: 128 * MIB });
  const shared = dirname(controlGroups.directoriesOf(first.runId)[0]);
  for (const { runId } of [first, second]) {
    t.true(existsSync(shared));
    await containers.kill(runId, 0);
    await runs.until(runId, "exited");
    await containers.remove(runId);
  }
  t.false(existsSync(shared));
});

test.skipIf(Groups.missing)("the next agent finds a shared group, whose memory limit only grows while its CPU limit follows its runs", async (t) => {
  await using host = await ProcessHost.make({ controlGroups });
  const member = { sharedGroup: "b".repeat(32) };
  const [first, second] = [host.spec(member), host.spec(member)];
  let limits = { memoryBytes: 64 * MIB, cpuLimit: 0.5 };
  {
    await using earlier = await host.open();
    earlier.shareLimits(() => limits);
    await earlier.start(first);
  }
  const groups = await ControlGroups.open(PARENT);
  await using containers = await ProcessContainers.open({ directory: host.runs, controlGroups: groups });
  containers.shareLimits(() => limits);
  const runs = new ObservedRuns(containers);
  const isUnified = existsSync("/sys/fs/cgroup/cgroup.controllers");
  const expectLimits = (mebibytes: number, quota: number): void => {
    t.is(limitOf(groups, first.runId, "memory.max", "memory.limit_in_bytes"), mebibytes * MIB);
    const [directory] = groups.directoriesOf(first.runId);
    for (const group of [directory, dirname(directory)]) {
      if (isUnified) t.true(numbersIn(join(group, "cpu.max")).has(String(quota)));
      else t.is(numbersIn(join(group, "cpu.cfs_quota_us")).get(""), quota);
    }
  };
  const finish = async ({ runId }): Promise<void> => {
    await host.finish(runId, 0);
    await runs.until(runId, "exited");
    await containers.remove(runId);
  };
  expectLimits(64, 50_000);
  limits = { memoryBytes: 96 * MIB, cpuLimit: 1 };
  await containers.start(second);
  expectLimits(96, 100_000);
  limits = { memoryBytes: 64 * MIB, cpuLimit: 0.5 };
  await finish(second);
  expectLimits(96, 50_000);
  await finish(first);
});
