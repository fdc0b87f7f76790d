/** The watchdog beside a monitor, with real processes. No agent acts on the leases here. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtempDisposable, readdir, rename, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { identify, isRunning, type ProcessIdentity } from "../../../../src/agent/containers/host/process-identity.ts";
import { LeaseFiles } from "../../../../src/agent/containers/monitor/lease-files.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const SHELLS = ["/bin/dash", "/bin/bash"].filter((shell) => existsSync(shell));
const LONG_MS = 3_600_000;
/** It ignores TERM, and has a process outside its session. */
const STUBBORN = "trap '' TERM; setsid sleep 600 & echo $$ $!; wait";

async function startStubborn(host: ProcessHost, leases: LeaseFiles): Promise<{ runId: string; processes: ProcessIdentity[] }> {
  await using containers = await host.open();
  const spec = host.shell(STUBBORN);
  await leases.begin(spec.runId, leases.now() + LONG_MS);
  await containers.start(spec);
  await eventually(async () => (await host.output(spec.runId).catch(() => "")).endsWith("\n"), "the task's pids");
  const processes = (await host.output(spec.runId)).split(" ").map((pid) => identify(Number(pid))!);
  return { runId: spec.runId, processes };
}

for (const shell of SHELLS) {
  for (const hasMonitor of [true, false]) {
    test(`the end of a lease kills every process of the task, ${hasMonitor ? "with" : "without"} its monitor in ${shell} (21.6)`, async (t) => {
      await using host = await ProcessHost.make({ shell });
      const leases = new LeaseFiles(host.runs);
      const { runId, processes } = await startStubborn(host, leases);
      if (!hasMonitor) process.kill(await host.monitorPid(runId), "SIGKILL");
      t.true(processes.every(isRunning));
      const until = leases.now() + 1_500;
      await leases.begin(runId, until);
      await eventually(() => !processes.some(isRunning), "the kill");
      t.true(leases.now() >= until);
      t.false(await leases.renew(runId, leases.now() + LONG_MS));
      t.is(await leases.endOf(runId), until);
      await using containers = await host.open();
      t.like(await new ObservedRuns(containers).until(runId, hasMonitor ? "exited" : "lost"), hasMonitor ? { status: 137 } : { kind: "lost" });
    });
  }

  test(`a command whose lease has ended is never executed, in ${shell} (21.6)`, async (t) => {
    await using host = await ProcessHost.make({ shell });
    await using containers = await host.open();
    const [leases, runs, spec] = [new LeaseFiles(host.runs), new ObservedRuns(containers), host.shell("touch ran")];
    await leases.begin(spec.runId, leases.now() - 1);
    await containers.start(spec);
    t.like(await runs.until(spec.runId, "exited"), { status: 137 });
    t.false(existsSync(join(spec.sandbox, "ran")));
  });

  test(`a leased command keeps its exit status and its output, in ${shell} (21.6)`, async (t) => {
    await using host = await ProcessHost.make({ shell });
    await using containers = await host.open();
    const [leases, runs, spec] = [new LeaseFiles(host.runs), new ObservedRuns(containers), host.shell("echo done; exit 3")];
    await leases.begin(spec.runId, leases.now() + LONG_MS);
    await containers.start(spec);
    t.like(await runs.until(spec.runId, "exited"), { status: 3, killed: false });
    t.is(await host.output(spec.runId), "done\n");
  });
}

/** Resolves when the run's watchdog has completed a round that began after this call. It sleeps in a new process after each. */
async function watchdogRound(host: ProcessHost, runId: string): Promise<void> {
  const script = `for pid in $(grep -ls '${runId}' /proc/[0-9]*/cmdline | cut -d/ -f3); do
    for child in $(cat /proc/$pid/task/$pid/children); do ! grep -qsx 1 -z /proc/$child/cmdline || echo $child; done; done`;
  const sleeps = new Set();
  await eventually(() => {
    for (const pid of spawnSync("sh", { input: script, encoding: "utf8" }).stdout.match(/\d+/g) ?? []) sleeps.add(pid);
    return sleeps.size >= 3;
  }, "a round of the watchdog");
}

test("a lease in memory is renewed, and ends its task, although the run's directory cannot be read (21.6, 8.17)", async (t) => {
  await using host = await ProcessHost.make();
  await using memory = await mkdtempDisposable(join(tmpdir(), "mesarch-leases-"));
  const leases = new LeaseFiles(host.runs, memory.path);
  const { runId, processes } = await startStubborn(host, leases);
  const directory = join(host.runs, runId);
  await watchdogRound(host, runId);
  await rename(directory, `${directory}.away`);
  t.true(await leases.renew(runId, leases.now() + 2 * LONG_MS));
  await watchdogRound(host, runId);
  t.true(processes.every(isRunning));
  await writeFile(join(memory.path, runId), "");
  await eventually(() => !processes.some(isRunning), "the kill");
  const next = "1".repeat(32);
  await leases.begin(next, leases.now());
  t.deepEqual(await readdir(memory.path), [next], "the lease of a removed run is forgotten");
  await rename(`${directory}.away`, directory);
});

test("a later agent renews a lease in place, and never shortens it (21.6)", async (t) => {
  await using host = await ProcessHost.make();
  const { runId, processes } = await startStubborn(host, new LeaseFiles(host.runs));
  const leases = new LeaseFiles(host.runs);
  const file = join(host.runs, runId, "lease");
  const [before, until] = [await stat(file), leases.now() + 2 * LONG_MS];
  t.true(await leases.renew(runId, until));
  t.true(await leases.renew(runId, leases.now()));
  t.is(await leases.endOf(runId), until);
  t.like(await stat(file), { ino: before.ino, blocks: before.blocks });
  t.true(processes.every(isRunning));
  t.false(await leases.renew("0".repeat(32), until));
});
