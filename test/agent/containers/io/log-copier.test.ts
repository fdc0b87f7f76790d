import test from "ava";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { chmod, mkdtemp, readdir, readFile, rm, stat, unlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../../../src/util/async/clock.ts";
import { SandboxLogs } from "../../../../src/agent/sandboxes/sandbox-logs.ts";
import { isRunning, type ProcessIdentity, signalProcess } from "../../../../src/agent/containers/host/process-identity.ts";
import { processTable } from "../../../../src/agent/containers/host/process-table.ts";
import { pauseCopier, readRecord, repairCopier } from "../../../../src/agent/containers/io/log-copier.ts";
import type { RunSpec } from "../../../../src/core/interfaces/containers.ts";
import { SmallDisk } from "../../../support/hosts/small-disk.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { Root } from "../../../support/prerequisites.ts";

const SHELLS = ["/bin/dash", "/bin/bash"].filter((shell) => existsSync(shell));
const never = new AbortController().signal;
const FREQUENT_ROTATION = { bytes: 4_096, kept: 100, checkMs: 20 };

const numbers = (count: number): string => Array.from({ length: count }, (_, i) => `${i + 1}\n`).join("");
const awaitFile = (name: string): string => `until [ -e ${name} ]; do sleep 0.02; done`;
const createFile = ({ sandbox }: RunSpec, name: string): Promise<void> => writeFile(join(sandbox, name), "");

/** Waits until the task has written "ready", and returns the processes that copy its stdout. */
async function copierOf(host: ProcessHost, { runId, sandbox }: RunSpec): Promise<{ supervisor: ProcessIdentity; copier: ProcessIdentity }> {
  await eventually(async () => (await readFile(join(sandbox, "stdout"), "utf8")).startsWith("ready\n"), "the task's first line");
  return (await readRecord(join(host.runs, runId), "stdout"))!;
}

async function kill(...processes: ProcessIdentity[]): Promise<void> {
  for (const each of processes) signalProcess(each, "SIGKILL");
  await eventually(() => !processes.some(isRunning), "the end of the killed processes");
}

for (const shell of SHELLS) {
  for (const user of Root.missing ? [undefined] : [undefined, "nobody"]) {
    test(`opening a stream by name adds to its log, as ${user ?? "the agent's user"}, under ${shell}`, async (t) => {
      await using host = await ProcessHost.make({ shell });
      await chmod(host.directory, 0o755);
      await using containers = await host.open();
      const runs = new ObservedRuns(containers);
      const lines = [
        "echo 1; echo 2 > /dev/stdout; echo 3 > /proc/self/fd/1; echo 4 | tee /dev/stderr; ln -s /dev/stdout access.log; echo 5 > access.log",
        "echo 6 > /dev/stderr; echo 7 1<> /dev/fd/2; : > /dev/stdout; for fd in 3 4 5 6 7 8 9; do [ ! -e /proc/$$/fd/$fd ] || echo inherited $fd; done",
      ];
      const spec = host.shell(lines.join("\n"), user === undefined ? {} : { user });
      await containers.start(spec);
      t.is((await runs.until(spec.runId, "exited")).status, 0);
      t.is(await host.output(spec.runId), "1\n2\n3\n4\n5\n");
      t.is(await host.output(spec.runId, "stderr"), "4\n6\n7\n");
    });
  }

  test(`the exit is recorded only after all output is in the log, and then no copier remains, under ${shell}`, async (t) => {
    // A check of the logs would resume the copier.
    await using host = await ProcessHost.make({ shell, logs: { bytes: 2 ** 30, kept: 1, checkMs: 3_600_000 } });
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell(`echo ready; ${awaitFile("go")}; seq 1000`);
    await containers.start(spec);
    const { supervisor, copier } = await copierOf(host, spec);
    {
      using _ = await pauseCopier(join(host.runs, spec.runId), "stdout");
      await createFile(spec, "go");
      const { child } = await host.ledger(spec.runId);
      await eventually(() => typeof child === "object" && !isRunning(child), "the end of the command");
      t.is((await containers.inspect(spec.runId)).kind, "running");
      t.is(await host.output(spec.runId), "ready\n");
    }
    await runs.until(spec.runId, "exited");
    t.is(await host.output(spec.runId), `ready\n${numbers(1000)}`);
    await eventually(() => !isRunning(supervisor) && !isRunning(copier), "the end of the copier");
  });

  test(`output that killed copiers left in the pipe is logged before the exit, without an agent, under ${shell}`, async (t) => {
    await using host = await ProcessHost.make({ shell });
    await using containers = await host.open();
    const spec = host.shell(`echo ready; ${awaitFile("go")}; seq 1000`);
    await containers.start(spec);
    const { supervisor, copier } = await copierOf(host, spec);
    await kill(supervisor, copier);
    await createFile(spec, "go");
    await eventually(async () => (await host.ledger(spec.runId)).exit !== undefined, "the exit");
    t.is(await host.output(spec.runId), `ready\n${numbers(1000)}`);
  });
}

test.skipIf(Root.missing)(
  "the log of another user is written without root's exemption from quotas, and the task cannot signal the copier",
  async (t) => {
    await using host = await ProcessHost.make();
    await chmod(host.directory, 0o755);
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell(`echo ready; ${awaitFile("go")}; kill -s STOP "$(cat copier)" || echo denied`, { user: "nobody" });
    await containers.start(spec);
    const { copier } = await copierOf(host, spec);
    const status = await readFile(`/proc/${copier.pid}/status`, "utf8");
    t.regex(status, /^Uid:\t0\t65535\t65535\t65535$/m);
    t.regex(status, /^CapEff:\t0+$/m);
    await writeFile(join(spec.sandbox, "copier"), String(copier.pid));
    await createFile(spec, "go");
    await runs.until(spec.runId, "exited");
    t.is(await host.output(spec.runId), "ready\ndenied\n");
  },
);

test.skipIf(Root.missing)("the log of another user is written even if setpriv cannot change the effective uid", async (t) => {
  const tools = await mkdtemp(join(tmpdir(), "mesarch-setpriv-"));
  t.teardown(() => rm(tools, { recursive: true }));
  const setpriv = '#!/bin/sh\ncase $1 in --euid*) exit 1 ;; esac\nPATH=${PATH#*:} exec setpriv "$@"\n';
  await writeFile(join(tools, "setpriv"), setpriv, { mode: 0o755 });
  await writeFile(join(tools, "shell"), `#!/bin/sh\nPATH="${tools}:$PATH" exec /bin/sh "$@"\n`, { mode: 0o755 });
  await using host = await ProcessHost.make({ shell: join(tools, "shell") });
  await chmod(host.directory, 0o755);
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("echo written", { user: "nobody" });
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "written\n");
});

test("the copier of a run that has exited, or is being removed, is not repaired", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const spec = host.shell(`echo ready; ${awaitFile("go")}`);
  await containers.start(spec);
  const before = await copierOf(host, spec);
  await createFile(spec, "go");
  await eventually(() => !isRunning(before.supervisor) && !isRunning(before.copier), "the end of the copier");
  const runDirectory = join(host.runs, spec.runId);
  // A repair would create the log again.
  await unlink(join(spec.sandbox, "stdout"));
  await repairCopier(runDirectory, "stdout");
  t.false(existsSync(join(spec.sandbox, "stdout")));
  await unlink(join(runDirectory, "ledger"));
  await unlink(join(runDirectory, "sandbox"));
  await repairCopier(runDirectory, "stdout");
  await host.leave(spec.runId, "exit 0 0");
  t.deepEqual(await readRecord(runDirectory, "stdout"), before);
});

test.skipIf(Root.missing)("a task that changes its user can still open its streams", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("echo first; setpriv --reuid=1234 --regid=1234 --clear-groups sh -c 'echo second > /dev/stdout'");
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "first\nsecond\n");
});

test("a check that opens /dev/stderr adds to the task's log", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell(`echo task >&2; echo ready; ${awaitFile("go")}`);
  await containers.start(spec);
  await copierOf(host, spec);
  await containers.execute({ ...spec, name: "check", command: { shell: true, value: "echo check > /dev/stderr" } }, never);
  await createFile(spec, "go");
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId, "stderr"), "task\ncheck\n");
});

for (const [activity, command] of Object.entries({ "is silent": "sleep 1000", "keeps writing": "yes" })) {
  test(`a task ends although an escaped process holds its output and ${activity}`, async (t) => {
    await using host = await ProcessHost.make();
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell(`mkfifo escaped; setsid sh -c 'echo $$ > escaped; exec ${command}' & cat escaped >&2; echo last`);
    await containers.start(spec);
    await runs.until(spec.runId, "exited");
    t.true(process.kill(Number(await host.output(spec.runId, "stderr")), "SIGKILL"));
    t.true((await readFile(join(spec.sandbox, "stdout"))).includes("last\n"));
  });
}

for (const victims of [["copier"], ["supervisor"], ["monitor"], ["monitor", "supervisor", "copier"]] as const) {
  test(`a task keeps logging after these were killed: ${victims.join(", ")}`, async (t) => {
    await using host = await ProcessHost.make({ logs: { bytes: 2 ** 30, kept: 1, checkMs: 20 } });
    await using containers = await host.open();
    const spec = host.shell(`echo ready; ${awaitFile("go")}; seq 100000`);
    await containers.start(spec);
    const processes = { ...(await copierOf(host, spec)), monitor: (await host.ledger(spec.runId)).start as ProcessIdentity };
    await kill(...victims.map((name) => processes[name]));
    await createFile(spec, "go");
    // An agent is only needed if all of them are gone.
    await using next = await host.open();
    if (victims.length > 1) next.watch(() => {});
    await eventually(async () => (await host.output(spec.runId)).endsWith("\n100000\n"), "the last line");
    t.true((await host.output(spec.runId)) === `ready\n${numbers(100_000)}`);
  });
}

test("a copier resumes when the agent dies during a rotation", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const spec = host.shell(`echo ready; ${awaitFile("go")}; echo resumed; sleep 1000`);
  await containers.start(spec);
  const { copier } = await copierOf(host, spec);
  const module = new URL("../../../../src/agent/containers/io/log-copier.ts", import.meta.url).href;
  const program = `await (await import("${module}")).pauseCopier(process.argv[1], "stdout"); console.log("paused"); process.stdin.resume();`;
  const agent = spawn(process.execPath, ["--input-type=module", "-e", program, join(host.runs, spec.runId)]);
  await once(agent.stdout, "data");
  t.is(processTable.fieldsOf(copier.pid).state, "T");
  agent.kill("SIGKILL");
  await createFile(spec, "go");
  await eventually(async () => (await host.output(spec.runId)) === "ready\nresumed\n", "the next line");
});

test.skipIf(SmallDisk.missing)("on a full disk a task neither blocks nor fails, and it logs again when there is room", async (t) => {
  await using disk = await SmallDisk.mount(1);
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const step = (name: string): string => join(host.directory, name);
  const command = `echo ready; ${awaitFile(step("full"))}; seq 500000 && : > ${step("written")}; ${awaitFile(step("free"))}; echo last`;
  const spec = host.shell(command, { sandbox: join(disk.directory, "sandbox") });
  await containers.start(spec);
  await copierOf(host, spec);
  await disk.fill();
  await writeFile(step("full"), "");
  await eventually(() => existsSync(step("written")), "the end of the task's writes");
  await disk.makeRoom();
  await writeFile(step("free"), "");
  t.is((await runs.until(spec.runId, "exited")).status, 0);
  t.true((await readFile(join(spec.sandbox, "stdout"), "utf8")).endsWith("last\n"));
});

test.skipIf(SmallDisk.missingExt4)("the output of another user's task does not take the blocks that are reserved for root", async (t) => {
  await using disk = await SmallDisk.mount(16, "ext4");
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("head -c 20000000 /dev/zero", { user: "nobody", sandbox: join(disk.directory, "sandbox") });
  await containers.start(spec);
  t.is((await runs.until(spec.runId, "exited")).status, 0);
  t.true((await stat(join(spec.sandbox, "stdout"))).size > 8_000_000);
  await t.notThrowsAsync(writeFile(join(disk.directory, "journal"), Buffer.alloc(400_000, 1)));
});

test.serial("a continuous writer loses nothing in rotations, neither in the files nor for readers that follow it", async (t) => {
  await using host = await ProcessHost.make({ logs: FREQUENT_ROTATION });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell(`${awaitFile("go")}; n=0; until [ -e stdout.5 ]; do echo $((n += 1)); done; echo $n >&2`);
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const logs = new SandboxLogs({ sandbox: () => spec.sandbox, mayStillWrite: (id) => !runs.kinds(id).includes("exited"), clock: systemClock });
  const followed = Array.fromAsync(logs.read({ launchId: spec.runId, stream: "stdout", offset: 0, follow: true }, never));
  const attached = Array.fromAsync(containers.streams.output(spec.runId, never));
  await createFile(spec, "go");
  const texts = (await Promise.all([followed, attached])).map((chunks) => Buffer.concat(chunks.map(({ data }) => data)).toString());
  await containers[Symbol.asyncDispose]();
  const expected = numbers(Number(await host.output(spec.runId, "stderr")));
  const parts = (await readdir(spec.sandbox)).filter((name) => name.startsWith("stdout")).sort((a, b) => Number(b.slice(7)) - Number(a.slice(7)));
  const { stdout: stored } = await promisify(execFile)("cat", parts, { cwd: spec.sandbox, maxBuffer: Infinity });
  t.true(stored === expected, "in the files");
  t.true(texts[0] === expected, "followed");
  t.true(texts[1] === expected, "attached");
});
