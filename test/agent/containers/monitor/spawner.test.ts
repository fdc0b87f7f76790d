import test from "ava";
import { existsSync } from "node:fs";
import { mkdtemp, open, readFile, rename, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SYSTEM_PATH } from "../../../../src/util/programs/environment.ts";
import { identify, isRunning } from "../../../../src/agent/containers/host/process-identity.ts";
import { hasProcfs } from "../../../../src/agent/containers/host/process-table.ts";
import { createLedger, readLedger } from "../../../../src/agent/containers/monitor/ledger.ts";
import { spawnMonitor } from "../../../../src/agent/containers/monitor/spawn-monitor.ts";
import { Spawner } from "../../../../src/agent/containers/monitor/spawner.ts";
import { probeTools } from "../../../../src/agent/containers/host/host-tools.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { eventually } from "../observed-runs.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

const Procfs = { missing: missingUnless(hasProcfs, "/proc") };

async function setUp(t, clock?) {
  const cwd = await mkdtemp(join(tmpdir(), "mesarch-spawner-"));
  t.teardown(() => rm(cwd, { recursive: true }));
  const log = await open(join(cwd, "stdout"), "a");
  t.teardown(() => log.close());
  const spawner = new Spawner({ PATH: SYSTEM_PATH }, clock);
  t.teardown(() => spawner[Symbol.dispose]());
  const request = (script, ...args) => ({ argv: ["sh", "-c", script, ...args], cwd, groups: [cwd], stdout: log.fd, stderr: log.fd });
  const output = () => readFile(`/proc/self/fd/${log.fd}`, "utf8");
  /** Identifies the shell that forks the next process. */
  const currentShell = async () => {
    await log.truncate(0);
    t.is(await spawner.spawn(request("echo $PPID"), () => {}), "started");
    await eventually(async () => (await output()).endsWith("\n"), "the pid of the shell");
    return identify(Number(await output()));
  };
  return { cwd, log, spawner, request, output, currentShell };
}

test.skipIf(Procfs.missing)("a spawned process writes to the files that the agent opened, whatever their paths name now", async (t) => {
  const { cwd, spawner, request, output } = await setUp(t);
  await rename(join(cwd, "stdout"), join(cwd, "log"));
  await symlink("other", join(cwd, "stdout"));
  const text = "it's $HOME; }\n`x` \\ *";
  let hasExited = false;
  const script = 'printf %s "$0"; [ -e log ] && [ ! -e /proc/$$/fd/3 ] && echo " done" >&2';
  t.is(await spawner.spawn(request(script, text), () => (hasExited = true)), "started");
  await eventually(() => hasExited, "the exit");
  t.is(await output(), `${text} done\n`);
  t.false(existsSync(join(cwd, "other")));
  t.is(await readFile(join(cwd, "cgroup.procs"), "utf8"), "0\n", "the process has joined its group");
});

test.skipIf(Procfs.missing)("a spawn in a missing directory fails", async (t) => {
  const { cwd, spawner, request } = await setUp(t, new ManualClock());
  t.is(await spawner.spawn({ ...request("true"), cwd: join(cwd, "missing") }, () => t.fail()), "failed");
});

for (const fate of ["dies", "stalls"]) {
  test.skipIf(Procfs.missing)(`a shell that ${fate} leaves its request unknown, and is replaced`, async (t) => {
    const clock = new ManualClock();
    const { spawner, request, currentShell } = await setUp(t, clock);
    const first = await currentShell();
    process.kill(first.pid, "SIGSTOP");
    const pending = spawner.spawn(request("true"), () => t.fail());
    if (fate === "dies") process.kill(first.pid, "SIGKILL");
    else clock.advance(11_000);
    t.is(await pending, "unknown");
    const second = await currentShell();
    t.notDeepEqual(second, first);
    spawner[Symbol.dispose]();
    await eventually(() => !isRunning(first) && !isRunning(second), "the end of both shells");
  });
}

test.skipIf(Procfs.missing)("if the spawner's result is unknown and the agent cannot fork, the start mark decides", async (t) => {
  const { cwd, log } = await setUp(t);
  const tools = await probeTools(SYSTEM_PATH);
  const start = async (entries, onExit) => {
    const runDirectory = await mkdtemp(join(cwd, "run-"));
    await createLedger(runDirectory, entries);
    const files = { stdout: log.fd, stderr: log.fd };
    const spec = { shell: join(cwd, "missing"), runDirectory, sandbox: cwd, controlGroups: [], joined: [], tools, files };
    const error = await spawnMonitor(spec, { spawn: async () => "unknown" }, onExit).catch((thrown) => thrown);
    return [error?.code, (await readLedger(runDirectory)).start];
  };
  t.deepEqual(await start([], () => t.fail()), ["ENOENT", "cancelled"]);
  let inspections = 0;
  t.deepEqual(await start(["start boot 1 2"], () => (inspections += 1)), [undefined, { boot: "boot", pid: 1, startTime: "2" }]);
  t.is(inspections, 1);
});
