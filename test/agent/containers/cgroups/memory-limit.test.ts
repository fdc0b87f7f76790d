import test from "ava";
import { existsSync } from "node:fs";
import { rm, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { monitorScriptPath } from "../../../../src/agent/containers/monitor/monitor-script.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

const PARENT = `mesarch-test-memory-${process.pid}`;
const controlGroups = await ControlGroups.open(PARENT);
const Groups = { missing: missingUnless(controlGroups !== undefined, "writable control groups") };
/** In version 2 the kernel ends the whole group. */
const VersionOne = { missing: Groups.missing ?? missingUnless(!existsSync("/sys/fs/cgroup/cgroup.controllers"), "control groups of version 1") };
const memoryLimit = 32 * 1024 * 1024;
const limits = { memoryBytes: memoryLimit };
const GREEDY = "dd if=/dev/zero of=/dev/null bs=100M count=1";
/** Delays the OOM kill until the agent that started the run is closed, and cannot end the run for it. */
const AWAIT_START = "until [ -e start ]; do sleep 0.05; done";
const AWAIT_FINISH = "until [ -e finish ]; do sleep 0.05; done; read -r status < finish; exit $status";

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "devices", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

test.skipIf(Groups.missing)("a run ends when its child is killed for memory, and other runs continue", async (t) => {
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const [greedy, modest] = [host.shell(`trap '' TERM; ${GREEDY}; sleep 1000`, { limits }), host.spec({ limits })];
  for (const spec of [modest, greedy]) await containers.start(spec);
  t.like(await runs.until(greedy.runId, "exited"), { status: 137, memoryLimit });
  await host.finish(modest.runId, 1);
  t.like(await runs.until(modest.runId, "exited"), { status: 1, killed: false, memoryLimit: undefined });
  for (const { runId } of [greedy, modest]) await containers.remove(runId);
});

test.skipIf(Groups.missing)("an OOM kill while the agent is down ends the run when the agent returns, at the latest", async (t) => {
  await using host = await ProcessHost.make({ controlGroups });
  const spec = host.shell(`${AWAIT_START}; ${GREEDY}; sleep 1000`, { limits });
  {
    await using first = await host.open();
    await first.start(spec);
  }
  await writeFile(join(spec.sandbox, "start"), "");
  await eventually(() => controlGroups.oomKills(spec.runId) > 0, "the OOM kill");
  await using containers = await host.open();
  t.like(await new ObservedRuns(containers).until(spec.runId, "exited"), { memoryLimit });
  await containers.remove(spec.runId);
});

test.skipIf(VersionOne.missing)("a run of an earlier release is ended only by OOM kills after the upgrade", async (t) => {
  await using host = await ProcessHost.make({ controlGroups });
  const survivor = host.shell(`${AWAIT_START}; ${GREEDY}; ${AWAIT_FINISH}`, { limits });
  const repeater = host.shell(`${AWAIT_START}; ${GREEDY}; until [ -e again ]; do sleep 0.05; done; ${GREEDY}; sleep 1000`, { limits });
  for (const spec of [survivor, repeater]) {
    {
      await using earlier = await host.open();
      await earlier.start(spec);
    }
    await writeFile(join(spec.sandbox, "start"), "");
    await eventually(() => controlGroups.oomKills(spec.runId) > 0, "the OOM kill");
    await rm(monitorScriptPath(join(host.runs, spec.runId)));
  }
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  await writeFile(join(repeater.sandbox, "again"), "");
  t.like(await runs.until(repeater.runId, "exited"), { memoryLimit });
  await host.finish(survivor.runId, 1);
  t.like(await runs.until(survivor.runId, "exited"), { status: 1, killed: false, memoryLimit: undefined });
  for (const { runId } of [survivor, repeater]) await containers.remove(runId);
});
