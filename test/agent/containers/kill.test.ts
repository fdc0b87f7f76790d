import test from "ava";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { isRunning, identify } from "../../../src/agent/containers/host/process-identity.ts";
import { eventually, ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";
import { skip } from "../../support/prerequisites.ts";

/** Ready when "ready" was written to standard output. */
async function ready(host: ProcessHost, runId: string, words = "ready"): Promise<void> {
  await eventually(async () => (await host.output(runId).catch(() => "")).includes(words), `${words} from ${runId}`);
}

test("TERM gives a task its grace", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("trap 'echo bye; exit 4' TERM; echo ready; while :; do sleep 0.05; done");
  await containers.start(spec);
  await ready(host, spec.runId);
  await containers.kill(spec.runId, 60_000);
  t.like(await runs.until(spec.runId, "exited"), { status: 4, killed: true });
  t.is(await host.output(spec.runId), "ready\nbye\n");
});

test("what ignores TERM gets KILL, and so do its children", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("trap '' TERM; sleep 1000 & echo child $! ready; while :; do sleep 0.05; done");
  await containers.start(spec);
  await ready(host, spec.runId);
  const child = identify(Number((await host.output(spec.runId)).split(" ")[1]));
  t.truthy(child);
  await containers.kill(spec.runId, 50);
  t.like(await runs.until(spec.runId, "exited"), { status: 137, killed: true });
  await eventually(() => !child || !isRunning(child), "end of the child");
});

test("what a task leaves in its group ends with it", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("sleep 1000 & echo child $!");
  await containers.start(spec);
  t.like(await runs.until(spec.runId, "exited"), { status: 0, killed: false });
  const left = Number((await host.output(spec.runId)).split(" ")[1]);
  await eventually(() => identify(left) === undefined, "end of the child");
});

test("another kill only brings the end forward", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("trap '' TERM; echo ready; while :; do sleep 0.05; done");
  await containers.start(spec);
  await ready(host, spec.runId);
  await containers.kill(spec.runId, 60_000);
  await containers.kill(spec.runId, 90_000);
  t.is((await host.ledger(spec.runId)).graceSeconds, 60);
  await containers.kill(spec.runId, 50);
  t.like(await runs.until(spec.runId, "exited"), { status: 137, killed: true });
});

for (const shell of ["/bin/sh", "/bin/bash"]) {
  test(`a kill at any moment of a start ends the run, with ${shell}`, async (t) => {
    if (!existsSync(shell)) return skip(t, shell);
    await using host = await ProcessHost.make({ shell });
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const ends: Promise<{ kind: string }>[] = [];
    for (let round = 0; round < 60; round += 1) {
      const spec = host.shell("exec sleep 1000");
      const started = containers.start(spec);
      if (round % 3 === 1) await started;
      if (round % 3 === 2) await runs.until(spec.runId, "running");
      await Promise.all([started, containers.kill(spec.runId, 20_000)]);
      // The end of a run that never started may take a second to be noticed, so the next round does not wait for it.
      ends.push(runs.until(spec.runId, ["exited", "neverRan"]));
    }
    const outcomes = new Set((await Promise.all(ends)).map(({ kind }) => kind));
    t.log([...outcomes]);
    t.true(outcomes.has("exited"));
  });
}

test("a monitor takes no notice of TERM, HUP, INT and QUIT", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.spec();
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const monitor = await host.monitorPid(spec.runId);
  for (const signal of ["SIGTERM", "SIGHUP", "SIGINT", "SIGQUIT", "SIGUSR1"] as const) process.kill(monitor, signal);
  t.like(await containers.inspect(spec.runId), { kind: "running", monitored: true });
  await host.finish(spec.runId, 9);
  t.like(await runs.until(spec.runId, "exited"), { status: 9, killed: false });
});

test("a kill asked for while no agent was there is obeyed", async (t) => {
  await using host = await ProcessHost.make();
  const spec = host.spec();
  const first = await host.open();
  const before = new ObservedRuns(first);
  await first.start(spec);
  await before.until(spec.runId, "running");
  await first[Symbol.asyncDispose]();
  await host.leave(spec.runId, "kill 3600.000");
  await using second = await host.open();
  t.like(await new ObservedRuns(second).until(spec.runId, "exited"), { status: 143, killed: true });
});

test("without a control group, what has left the task's process group is found below its first process", async (t) => {
  const proc = await mkdtemp(join(tmpdir(), "mesarch-proc-"));
  t.teardown(() => rm(proc, { recursive: true }));
  // Pid, group, and children by thread.
  for (const [pid, group, ...children] of [[10, 10, "11 12 ", "13 "], [11, 10, "14 "], [12, 12, ""], [13, 10, ""], [14, 14, ""], [15, 15, ""]] as const) {
    for (const [thread, list] of children.entries()) {
      await mkdir(join(proc, `${pid}/task/${pid + thread}`), { recursive: true });
      await writeFile(join(proc, `${pid}/task/${pid + thread}/children`), list);
    }
    await writeFile(join(proc, `${pid}/stat`), `${pid} (a) b) S 1 ${group} 10 0\n`);
  }
  const monitor = await readFile(new URL("../../../src/agent/containers/monitor/monitor.sh", import.meta.url), "utf8");
  const script = monitor.replace(/\nmain "\$@"[^]*$/, "\nchild=10 cgroups=\nfind_strays\necho $strays\n").replaceAll("/proc/", `${proc}/`);
  t.is((await promisify(execFile)("/bin/sh", ["-c", script])).stdout, "12 14\n");
});

for (const shell of ["/bin/sh", "/bin/bash"].filter((path) => existsSync(path))) {
  test(`a server keeps its grace period when the shell that started it dies of TERM, with ${shell}`, async (t) => {
    await using host = await ProcessHost.make({ shell });
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell(`sh -c 'trap "sleep 0.3; echo drained; exit" TERM; echo ready; while :; do sleep 0.05; done'; echo continued`);
    await containers.start(spec);
    await ready(host, spec.runId);
    await containers.kill(spec.runId, 3_600_000);
    t.like(await runs.until(spec.runId, "exited"), { status: 143, killed: true });
    t.is(await host.output(spec.runId), "ready\ndrained\n");
  });
}

for (const [name, trap, graceMs, status] of [
  ["ends on TERM", "exit 0", 60_000, 0],
  ["ignores TERM", "", 50, 137],
] as const) {
  test(`8.23 a task that ${name} is killed without its ledger, and its exit counts as a kill`, async (t) => {
    await using host = await ProcessHost.make();
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell(`trap '${trap}' TERM; echo ready; while :; do sleep 0.05; done`);
    await containers.start(spec);
    await runs.until(spec.runId, "running");
    await ready(host, spec.runId);
    await new Promise<void>((resolve) => containers.killWithoutDisk(spec.runId, graceMs, resolve));
    t.like(await runs.until(spec.runId, "exited"), { status, killed: true });
    t.is((await host.ledger(spec.runId)).graceSeconds, undefined);
  });
}
