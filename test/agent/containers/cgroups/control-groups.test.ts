import test from "ava";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, rmdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ControlGroups, numbersIn } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { groupPath, openBelowOwnGroup, hierarchyStrategies } from "../../../../src/agent/containers/cgroups/hierarchies.ts";
import { identify } from "../../../../src/agent/containers/host/process-identity.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { skip } from "../../../support/prerequisites.ts";

const PARENT = `mesarch-test-${process.pid}`;

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "devices", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

test("with cgroups: a task runs in its group, and a process that leaves the session is killed with it", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const escape = "setsid sleep 1000 & echo child $!; cat /proc/self/cgroup";
  const spec = host.shell(escape, { limits: { cpus: 0.5, memoryBytes: 64 * 1024 * 1024 } });
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  const output = await host.output(spec.runId);
  t.true(output.includes(`/${PARENT}/${spec.runId}`));
  const child = Number(/child (\d+)/.exec(output)?.[1]);
  await eventually(() => identify(child) === undefined, "the escaped process has exited");
  await containers.remove(spec.runId);
});

test("8.16 with cgroups: a nested run counts towards its parent's limits and ends with it", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const outer = host.spec();
  await containers.start(outer);
  await runs.until(outer.runId, "running");
  const inner = host.shell("cat /proc/self/cgroup; exec sleep 1000", { within: outer.runId });
  await containers.start(inner);
  await eventually(async () => (await host.output(inner.runId).catch(() => "")).includes(`/${PARENT}/${outer.runId}`), "the nested run is in its parent's group");
  await eventually(async () => (await containers.usage([inner.runId])).get(inner.runId)?.processes === 1, "the nested run reports one process");
  await host.finish(outer.runId, 0);
  await runs.until(outer.runId, "exited");
  t.is((await runs.until(inner.runId, "exited")).status, 137);
  for (const { runId } of [inner, outer]) await containers.remove(runId);
});

test("with cgroups: a task is throttled at its CPU limit", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  // Print the throttling statistics from the cgroup v2 or v1 file.
  const statistics = `for group in $(cut -d: -f3 /proc/self/cgroup | grep ${PARENT}); do cat /sys/fs/cgroup$group/cpu.stat /sys/fs/cgroup/cpu$group/cpu.stat 2> /dev/null; done`;
  // On a busy machine, the task may get less than its limit for a while.
  const spec = host.shell(`until ${statistics} | grep '^nr_throttled [1-9]'; do :; done`, { limits: { cpuLimit: 0.05 } });
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.regex(await host.output(spec.runId), /^nr_throttled [1-9]/m);
  await containers.remove(spec.runId);
});

test("with cgroups: a task's usage includes processes that have left its session", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("setsid sleep 1000 & touch begun; until [ -e end ]; do sleep 0.05; done");
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const used = async () => (await containers.usage([spec.runId, "0".repeat(32)])).get(spec.runId);
  await eventually(async () => ((await used())?.processes ?? 0) >= 2, "both processes are counted");
  const { cpusUserTimeSecs = -1, memTotalBytes = 0n, memRssBytes = 0n } = (await used())!;
  t.true(cpusUserTimeSecs >= 0 && memTotalBytes > 0n && memRssBytes > 0n);
  await writeFile(join(spec.sandbox, "end"), "");
  await runs.until(spec.runId, "exited");
  t.is(await used(), undefined);
  await containers.remove(spec.runId);
});

test("without cgroups, a CPU limit is refused", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const problem = { name: "MesarchError", code: "refused", message: /CPU limit cannot be enforced/ };
  await t.throwsAsync(containers.start(host.shell("true", { limits: { cpus: 1, cpuLimit: 1 } })), problem);
});

test("with cgroups: TERM reaches each process once, including those outside the task's process group", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const trapsTerm = (name: string): string => `trap "echo ${name}" TERM; echo ready; until [ -e end ]; do sleep 0.05; done`;
  const spec = host.shell(`setsid sh -c '${trapsTerm("stray")}' & ${trapsTerm("leader")}; wait`);
  await containers.start(spec);
  const output = async (): Promise<string> => host.output(spec.runId).catch(() => "");
  await eventually(async () => (await output()) === "ready\nready\n", "both processes are ready");
  await containers.kill(spec.runId, 60_000);
  await eventually(async () => (await output()).split("\n").length > 4, "both processes have received TERM");
  await writeFile(join(spec.sandbox, "end"), "");
  await runs.until(spec.runId, "exited");
  t.deepEqual((await output()).trim().split("\n").sort(), ["leader", "ready", "ready", "stray"]);
  await containers.remove(spec.runId);
});

test("with cgroups: TERM reaches the container runtime in its child group", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const { runId } = host.spec();
  const inner = join(controlGroups.directoriesOf(runId)[0]!, "runtime");
  const runtimeScript = `mkdir ${inner} && echo 0 > ${inner}/cgroup.procs && trap "touch asked" TERM && touch ready && while :; do sleep 0.05; done`;
  const spec = host.shell(`trap : TERM; setsid sh -c '${runtimeScript}' & until [ -e asked ]; do sleep 0.05; done; exit 0`, { runId, sandbox: host.sandbox(runId) });
  await containers.start(spec);
  await eventually(() => existsSync(join(spec.sandbox, "ready")), "the process in the child group is ready");
  await containers.kill(runId, 10_000);
  t.like(await runs.until(runId, "exited"), { status: 0, killed: true });
  await containers.remove(runId);
});

test("with cgroups: an OOM kill of a task or its child is reported, and the monitor survives", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  // The clock stands still, so the agent cannot end the run before a slow shell has exited by itself.
  await using host = await ProcessHost.make({ controlGroups, clock: new ManualClock() });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const hungry = `${process.execPath} -e 'const kept = []; for (;;) kept.push(Buffer.alloc(1 << 20, 1))'`;
  const memoryLimit = 64 * 1024 * 1024;
  for (const [command, status] of [[`exec ${hungry}`, 137], [`${hungry}; exit 3`, 3]] as const) {
    const spec = host.shell(command, { limits: { memoryBytes: memoryLimit } });
    await containers.start(spec);
    t.like(await runs.until(spec.runId, "exited"), { status, killed: false, memoryLimit });
    t.like(await containers.inspect(spec.runId), { status, memoryLimit });
    await containers.remove(spec.runId);
  }
});

test("with cgroups: a task that keeps forking cannot exceed its process limit", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, { processes: 12, swaps: false });
  if (controlGroups?.enforces.includes("processes") !== true) return skip(t, "control groups that count processes");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell('fork() { sleep 1000 & fork; }; (fork); [ -e end ] || sleep 1000', { limits: { memoryBytes: 2 ** 27 } });
  await containers.start(spec);
  const used = async () => (await containers.usage([spec.runId])).get(spec.runId)?.processes ?? 0;
  await eventually(async () => (await used()) >= 11, "the task reaches its process limit");
  t.true((await used()) <= 12);
  // Other runs can still start.
  const other = host.shell("exit 4");
  await containers.start(other);
  t.is((await runs.until(other.runId, "exited")).status, 4);
  await containers.kill(spec.runId, 0);
  await runs.until(spec.runId, "exited");
  for (const { runId } of [spec, other]) await containers.remove(runId);
});

test("a run started by an older agent may lack a group in some hierarchies", async (t) => {
  t.false((await ControlGroups.open(PARENT))?.enforces.includes("processes") ?? false);
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, { processes: 1000 });
  if (controlGroups?.enforces.includes("processes") !== true) return skip(t, "control groups that count processes");
  const runId = "f".repeat(32);
  const directories = await controlGroups.create(runId, {});
  if (directories.length > 1) await rmdir(directories.pop()!);
  t.is((await controlGroups.createInner(runId, "check")).length, directories.length);
  await controlGroups.remove(runId);
  t.false(controlGroups.has(runId));
});

test("removing a run's group removes its child groups, including those left by an interrupted removal", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  const runId = "e".repeat(32);
  const [directory] = await controlGroups.create(runId, {});
  await mkdir(join(directory!, "container", "of a container"), { recursive: true });
  await controlGroups.remove(runId);
  t.false(controlGroups.has(runId));
  // In cgroup v1, a runtime creates groups in every hierarchy.
  const other = "/sys/fs/cgroup/devices";
  if (!existsSync(other)) return;
  await mkdir(join(other, PARENT, runId, "container"), { recursive: true });
  await controlGroups.remove(runId);
  t.false(existsSync(join(other, PARENT, runId)));
});

test("8.15 if groups cannot be created, open returns undefined and reports the error", async (t) => {
  const problems: unknown[] = [];
  t.is(await ControlGroups.open(PARENT, "/no/such/directory", (problem) => problems.push(problem)), undefined);
  t.like(problems, [{ code: "ENOENT" }]);
});

test("8.15 groups that can be created but not joined are not used", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(root, { recursive: true }));
  // The group already exists, as if root had left it to an agent that runs as another user.
  for (const controller of ["cpu", "memory"]) {
    await mkdir(join(root, controller, PARENT), { recursive: true });
    await writeFile(join(root, controller, "cgroup.procs"), "");
    await mkdir(join(root, controller, PARENT, "cgroup.procs"));
  }
  t.is(await ControlGroups.open(PARENT, root), undefined);
});

test("version 2: the processes of the agent's own group move to a leaf, so that limits can be set below it", async (t) => {
  const own = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(own, { recursive: true }));
  await writeFile(join(own, "cgroup.procs"), "17\n0\n");
  const [hierarchy] = await openBelowOwnGroup(own, "tasks", true);
  t.is(await readFile(join(own, "tasks-agent/cgroup.procs"), "utf8"), "17");
  t.is(await readFile(join(own, "cgroup.subtree_control"), "utf8"), "+cpu +memory +pids");
  t.is(hierarchy!.parent, join(own, "tasks"));
  const limits = { cpus: 2, cpuLimit: 1.5, memoryBytes: 8192, keptMemoryBytes: 4096, processes: 10, swaps: false };
  const files = [["cpu.weight", 200], ["cpu.max", "150000 100000"], ["memory.max", 8192], ["memory.low", 4096], ["pids.max", 10]] as const;
  t.deepEqual(hierarchy!.limitFiles(limits), files);
  t.deepEqual(hierarchy!.limitFiles({ cpuLimit: Infinity }), [["cpu.max", "max 100000"]]);
  // The next agent starts in the leaf that this one has moved to.
  await writeFile(join(own, "tasks/memory.swap.max"), "max");
  const [next] = await openBelowOwnGroup(join(own, "tasks-agent"), "tasks", false);
  t.is(next!.parent, join(own, "tasks"));
  t.deepEqual(next!.limitFiles(limits), [...files.slice(0, 4), ["memory.swap.max", 0]]);
});

test("version 2: memory usage is reported under the Mesos field names, with the stall time", async (t) => {
  const own = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(own, { recursive: true }));
  const [hierarchy] = await openBelowOwnGroup(own, "tasks", true);
  const files = {
    "memory.current": "5242880\n",
    "memory.swap.current": "1048576\n",
    "memory.stat": "anon 4096000\nfile 811008\nkernel 245760\nsock 8192\n",
    "memory.pressure": "some avg10=0.00 avg60=0.12 avg300=0.05 total=2500000\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=1250000\n",
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(own, name), text);
  t.like(hierarchy!.usage((file) => numbersIn(join(own, file))), {
    memTotalBytes: 5242880n,
    memTotalMemswBytes: 6291456n,
    memKmemUsageBytes: 245760n,
    memKmemTcpUsageBytes: 8192n,
    memSwapBytes: 1048576n,
    memStalledTimeSecs: 2.5,
  });
});

test("version 2: the I/O weight is proportional to the requested CPUs", async (t) => {
  const own = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(own, { recursive: true }));
  await mkdir(join(own, "tasks"));
  for (const file of ["io.weight", "io.bfq.weight"]) await writeFile(join(own, "tasks", file), "default 100\n");
  const [hierarchy] = await openBelowOwnGroup(own, "tasks", true);
  t.deepEqual(hierarchy!.limitFiles({ cpus: 2 }), [["cpu.weight", 200], ["io.weight", 200], ["io.bfq.weight", 200]]);
  t.deepEqual(hierarchy!.limitFiles({ cpus: 0.01 }).slice(1, 2), [["io.weight", 10]]);
});

test("version 1: the I/O weight is written to whichever weight file the host has, if any", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(root, { recursive: true }));
  for (const controller of ["cpu", "memory", "blkio"]) {
    await mkdir(join(root, controller, PARENT), { recursive: true });
    await writeFile(join(root, controller, "cgroup.procs"), "");
  }
  const files = async () => (await hierarchyStrategies(root, PARENT)[0]!()).flatMap(({ limitFiles }) => limitFiles({ cpus: 50 }));
  t.deepEqual(await files(), [["cpu.shares", 51200]]);
  for (const file of ["blkio.weight", "blkio.bfq.weight"]) {
    await writeFile(join(root, "blkio", PARENT, file), "100\n");
    t.deepEqual(await files(), [["cpu.shares", 51200], [file, 1000]]);
  }
  t.is(hierarchyStrategies(root, PARENT).length, 2);
});

test("version 1: a task's memory request becomes its soft limit, which is reported as enforced only if the kernel supports it", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, {}, { keptMemoryBytes: 2 ** 30 });
  const soft = join("/sys/fs/cgroup/memory", PARENT, "memory.soft_limit_in_bytes");
  if (!controlGroups || !existsSync(soft)) return skip(t, "control groups of version 1");
  const runId = "d".repeat(32);
  const [, directory] = await controlGroups.create(runId, { memoryBytes: 2 ** 27, keptMemoryBytes: 2 ** 26 });
  const files = [soft, join(directory!, "memory.soft_limit_in_bytes"), join(directory!, "memory.limit_in_bytes")];
  const [ofAll, ofTask, hard] = files.map((file) => numbersIn(file).get(""));
  await writeFile(files[1]!, String(2 ** 25)).catch(() => {});
  const kernelHasThem = numbersIn(files[1]!).get("") === 2 ** 25;
  await controlGroups.remove(runId);
  t.is(hard, 2 ** 27);
  t.is(controlGroups.enforces.includes("soft memory limits"), kernelHasThem);
  if (kernelHasThem) t.deepEqual([ofAll, ofTask], [2 ** 30, 2 ** 26]);
});

test("version 1: soft limits are written only if the kernel stores them, and the probe preserves an existing one", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(root, { recursive: true }));
  for (const controller of ["cpu", "memory"]) {
    await mkdir(join(root, controller, PARENT), { recursive: true });
    await writeFile(join(root, controller, "cgroup.procs"), "");
  }
  const soft = join(root, "memory", PARENT, "memory.soft_limit_in_bytes");
  const written = async () => (await hierarchyStrategies(root, PARENT)[0]!())[1]!.limitFiles({ keptMemoryBytes: 4096 });
  t.deepEqual(await written(), []);
  for (const before of ["9223372036854771712\n", "8192\n"]) {
    await writeFile(soft, before);
    t.deepEqual(await written(), [["memory.soft_limit_in_bytes", 4096]]);
  }
  t.is(await readFile(soft, "latin1"), "8192");
});

test("an OOM kill counts as exceeding the limit only if the group reached its limit", async (t) => {
  const own = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(own, { recursive: true }));
  const [hierarchy] = await openBelowOwnGroup(own, "tasks", true);
  const isExceeded = (oom: number, killed: number): boolean =>
    hierarchy!.memory!.isExceeded(() => new Map([["max", 9], ["oom", oom], ["oom_kill", killed]]));
  t.deepEqual([isExceeded(1, 1), isExceeded(0, 1), isExceeded(1, 0)], [true, false, false]);
});

test("a group is found by its controller, even if several controllers share a hierarchy", (t) => {
  const text = "12:cpu,cpuacct:/a:b\n4:cpuset:/c\n0::/d\n";
  t.deepEqual(["cpu", "cpuset", "", "memory"].map((controller) => groupPath(text, controller)), ["/a:b", "/c", "/d", undefined]);
});

test("version 2: the group of a systemd service itself is left alone, because limits below it would block its restart", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-cgroup-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const service = join(directory, "agent.service");
  await mkdir(join(service, "mesarch-agent"), { recursive: true });
  await t.throwsAsync(openBelowOwnGroup(service, "mesarch", true), { code: "refused", message: /would keep systemd from restarting/ });
  t.false(existsSync(join(service, "cgroup.subtree_control")));
  const [hierarchy] = await openBelowOwnGroup(join(service, "mesarch-agent"), "mesarch", true);
  t.is(hierarchy.parent, join(service, "mesarch"));
});
