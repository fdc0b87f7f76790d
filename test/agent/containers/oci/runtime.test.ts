/** Tests containers that use the host's root. Requires root, control groups and runc. */
import test from "ava";
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdir, open, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { ContainerRuntime, toRuntimeJson } from "../../../../src/agent/containers/oci/runtime.ts";
import { missingProgram, Runc } from "../../../support/hosts/host-programs.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { missingUnless, skip } from "../../../support/prerequisites.ts";

const groupName = `mesarch-test-${randomBytes(4).toString("hex")}`;
const controlGroups = await ControlGroups.open(groupName);
const runs = [];
const usual = { runs, hidden: [], maxProcesses: 64 };
const runtime = await ContainerRuntime.open(usual);
const Runtime = { missing: Runc.missing ?? missingUnless(controlGroups !== undefined, "writable control groups") };

test.after.always(async () => {
  for (const name of ["", ...readdirSync("/sys/fs/cgroup")]) await rmdir(join("/sys/fs/cgroup", name, groupName)).catch(() => {});
});

test("an infinite limit is serialized as 2^64 - 1, and strings are left unchanged", (t) => {
  t.is(toRuntimeJson({ soft: 2 ** 64, env: ["N=18446744073709552000"] }), '{"soft":18446744073709551615,"env":["N=18446744073709552000"]}');
});

async function start(t, changes = {}, container = {}, options = {}) {
  const host = await ProcessHost.make({ controlGroups, runtime: await ContainerRuntime.open({ ...usual, ...options }) });
  runs.push(host.runs);
  const containers = await host.open();
  const observed = new ObservedRuns(containers);
  t.teardown(async () => {
    for (const runId of await containers.list()) {
      await containers.kill(runId, 0);
      await observed.until(runId, "exited");
      await containers.remove(runId);
    }
    await containers[Symbol.asyncDispose]();
    await host[Symbol.asyncDispose]();
  });
  const run = (value, more = {}, containerChanges = {}) => {
    const spec = host.shell(value, { ...changes, ...more });
    return { ...spec, container: { sandbox: spec.sandbox, workingDirectory: spec.sandbox, volumes: [], ...container, ...containerChanges } };
  };
  return { host, containers, runs: observed, run };
}

test.skipIf(Runtime.missing)("a container sees only its own processes, and has the status, output and environment of any run", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const spec = run('echo "$$ $GREETING $(ls /proc | grep -c "^[0-9]")"; pwd; echo trouble >&2; exit 7', {
    environment: { GREETING: "hello there", "a.b": "c" },
  });
  await containers.start(spec);
  const { status } = await runs.until(spec.runId, "exited");
  t.is(status, 7, await host.output(spec.runId, "stderr"));
  const [first, directory] = (await host.output(spec.runId)).split("\n");
  t.regex(first, /^1 hello there [2-4]$/);
  t.is(directory, spec.sandbox);
  t.is(await host.output(spec.runId, "stderr"), "trouble\n");
  await containers.remove(spec.runId);
  t.deepEqual(await containers.list(), []);
  const left = readdirSync("/sys/fs/cgroup").filter((name) => existsSync(join("/sys/fs/cgroup", name, groupName, spec.runId)));
  t.deepEqual(left, []);
  t.false(readFileSync("/proc/self/mountinfo", "utf8").includes(host.directory));
});

test.skipIf(Runtime.missing)("a kill signals the container's first process, and kills all processes after the grace period", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const trapsTerm = run("trap 'echo asked' TERM; setsid sleep 600 & touch ready; while :; do wait; done");
  await containers.start(trapsTerm);
  while (!existsSync(join(trapsTerm.sandbox, "ready"))) await new Promise((resolve) => setTimeout(resolve, 5));
  // The handler may take any time on a busy machine, so the grace period is shortened only after it has run.
  await containers.kill(trapsTerm.runId, 3_600_000);
  await eventually(async () => (await host.output(trapsTerm.runId)) !== "", "the output of the handler");
  t.is(await host.output(trapsTerm.runId), "asked\n");
  await containers.kill(trapsTerm.runId, 300);
  const { killed } = await runs.until(trapsTerm.runId, "exited");
  t.true(killed);
  // The second kill may signal the process again.
  t.regex(await host.output(trapsTerm.runId), /^(asked\n){1,2}$/);
  t.deepEqual(await containers.usage([trapsTerm.runId]), new Map());
  await containers.remove(trapsTerm.runId);
});

test.skipIf(Runtime.missing)("memory and processes are bounded", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const greedy = run("head -c 200000000 /dev/zero | tail -c 150000000 | wc -c", { limits: { memoryBytes: 64 * 1024 * 1024 } });
  await containers.start(greedy);
  const end = await runs.until(greedy.runId, "exited");
  t.is(end.memoryLimit, 64 * 1024 * 1024);
  t.is(end.returned, undefined, "the kernel ended it");
  const many = run("for i in $(seq 200); do sleep 600 & done; echo no end");
  await containers.start(many);
  await runs.until(many.runId, "exited");
  t.is(await host.output(many.runId), "");
});

test.skipIf(Runtime.missing)("a container's memory limit can be raised while it is being created, with swap disabled", async (t) => {
  const { host, containers, runs, run } = await start(t, {}, {}, { swaps: false });
  const spec = run("until [ -e more ]; do sleep 0.05; done; head -c 100000000 /dev/zero | tail -c 80000000 | wc -c", {
    limits: { memoryBytes: 64 * 1024 * 1024 },
  });
  await containers.start(spec);
  await containers.resize(spec.runId, { memoryBytes: 256 * 1024 * 1024 });
  writeFileSync(join(spec.sandbox, "more"), "");
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "80000000\n");
});

test.skipIf(Runtime.missing)("a container with its own network reports its traffic", async (t) => {
  const { containers, runs, run } = await start(t);
  const holder = spawn("unshare", ["--net", "sh", "-c", "echo ready; read -r end"], { stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => holder.stdin.end());
  await once(holder.stdout, "data");
  const network = { namespace: `/proc/${holder.pid}/ns/net`, addresses: [], nameServers: [] };
  const spec = run("touch ready; exec sleep 1000", {}, { network });
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  await eventually(() => existsSync(join(spec.sandbox, "ready")), "the command has started");
  t.like((await containers.usage([spec.runId])).get(spec.runId), { netRxBytes: 0n, netTxBytes: 0n });
});

test.skipIf(Runtime.missing)("a secret is an in-memory file that only its user can read, and leaves no copy on disk", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const secrets = [{ target: "keys/token", data: Buffer.from("hunter2\n"), isReadOnly: true }];
  const value = "cat keys/token; stat -c '%a %u' keys/token; stat -f -c %T keys/token; ! echo more >> keys/token";
  const spec = run(value, { user: "nobody" }, { secrets });
  await containers.start(spec);
  const { status } = await runs.until(spec.runId, "exited");
  const nobody = Number(spawnSync("id", ["-u", "nobody"], { encoding: "utf8" }).stdout);
  t.is(await host.output(spec.runId), `hunter2\n400 ${nobody}\nramfs\n`, await host.output(spec.runId, "stderr"));
  t.is(status, 0);
  const left = spawnSync("grep", ["-r", "-l", "hunter2", host.directory], { encoding: "utf8" }).stdout;
  t.deepEqual(left.trim().split("\n"), [join(spec.sandbox, "stdout")]);
});

test.skipIf(Runtime.missing)("by default a container cannot mount, create user namespaces, set the clock or change the kernel", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const spec = run(
    "mount -t tmpfs none /mnt || echo no mount; unshare --user true || echo no namespace; date -s @0 > clock || echo no clock; echo 1 > /proc/sys/vm/drop_caches || echo no kernel",
  );
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "no mount\nno namespace\nno clock\nno kernel\n");
});

test.skipIf(Runtime.missing)("an auxiliary command shares the container's environment and processes, and can be aborted", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const spec = run("exec sleep 600", { environment: { GREETING: "hello" } });
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const auxiliary = (value) => ({
    runId: spec.runId,
    name: "check",
    sandbox: spec.sandbox,
    environment: { ANSWER: "42" },
    command: { shell: true, value },
  });
  const none = new AbortController().signal;
  t.deepEqual(
    await containers.execute(auxiliary('[ "$GREETING $ANSWER" = "hello 42" ] && [ "$(cat /proc/1/comm)" = sleep ] && exit 9'), none),
    { status: 9, signal: undefined },
    await host.output(spec.runId, "stderr"),
  );
  const controller = new AbortController();
  const hanging = containers.execute(auxiliary("touch hanging; exec sleep 601"), controller.signal);
  while (!existsSync(join(spec.sandbox, "hanging"))) await new Promise((resolve) => setTimeout(resolve, 5));
  controller.abort(new Error("enough"));
  await t.throwsAsync(hanging, { message: "enough" });
  // The runtime leaves this file if the abort meets it at the wrong moment.
  writeFileSync(join(host.directory, "runs", spec.runId, ".runtime-check.pid"), "");
  const isGone = auxiliary("! grep -l '[6]01' /proc/[0-9]*/cmdline");
  t.is((await containers.execute(isGone, none)).status, 0);
  t.is((await containers.execute(auxiliary("setsid sleep 601 > /dev/null 2>&1 & sleep 0.1"), none)).status, 0);
  t.is((await containers.execute(isGone, none)).status, 0, "a command that exits leaves no processes");
});

test.skipIf(Runtime.missing)("a container has a terminal of the requested size", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const spec = run("tty; stty size; exit 5", { terminal: { rows: 30, columns: 90 } });
  await containers.start(spec);
  t.is((await runs.until(spec.runId, "exited")).status, 5);
  t.regex(await host.output(spec.runId), /^\/dev\/pts\/0\r\n30 90\r\n$/);
});

test.skipIf(Runtime.missing)("a command in a container runs as the container's user by default, and leaves no files", async (t) => {
  const { host, containers, runs, run } = await start(t);
  const spec = run("exec sleep 600", { user: "nobody" });
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const { runId, sandbox } = spec;
  const isUser = (name) => ({ environment: {}, command: { shell: true, value: `[ "$(id -un)" = ${name} ] && exit 9` } });
  // `user` is the task's user on the host, which need not exist in the image.
  const check = { ...isUser("nobody"), runId, sandbox, name: "check", user: "somebody-of-the-host" };
  t.is((await containers.execute(check, new AbortController().signal)).status, 9, await host.output(runId, "stderr"));
  for (const [name, more] of [
    ["nobody", {}],
    ["root", { userInside: "root" }],
  ]) {
    const session = { ...isUser(name), ...more, runId: host.spec().runId, sandbox, within: runId, attended: true, user: "somebody-of-the-host" };
    await containers.start(session);
    t.is((await runs.until(session.runId, "exited")).status, 9);
    await containers.remove(session.runId);
  }
  t.deepEqual(readdirSync(join(host.runs, runId, "container")).sort(), ["config.json", "root", "state", "users.json"]);
});

test.skipIf(Runtime.missing)("preparing a container again does not disturb a runtime that is reading its configuration", async (t) => {
  const { host, run } = await start(t);
  const directory = join(host.directory, "prepared");
  const prepare = (value) =>
    runtime.prepare(
      directory,
      run("true", { environment: { value } }),
      { uid: 0, gid: 0, groups: [] },
      { path: "/x", directory: "/x", own: [], isUnified: false },
    );
  await prepare("first");
  await using read = await open(join(directory, "container/config.json"));
  await prepare("second");
  t.true(JSON.parse(await read.readFile("utf8")).process.env.includes("value=first"));
});

test.skipIf(Runtime.missing)("a container's CPU share applies relative to other runs", async (t) => {
  const { containers, runs, run } = await start(t);
  const spec = run("exec sleep 600", { limits: { cpus: 2 } });
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const [group] = controlGroups.directoriesOf(spec.runId);
  const share = () =>
    ["cpu.shares", "cpu.weight"].filter((file) => existsSync(join(group, file))).map((file) => Number(readFileSync(join(group, file))));
  t.true([2048, 200].includes(share()[0]));
  await containers.resize(spec.runId, { cpus: 3 });
  t.true([3072, 300].includes(share()[0]));
});

test.skipIf(Runtime.missing)("32-bit programs run as on the host", async (t) => {
  const { containers, runs, run } = await start(t);
  // A minimal 32-bit ELF executable that calls exit(9).
  const program = Buffer.from(
    "7f454c4601010100000000000000000002000300010000005480040834000000000000000000000034002000010000000000000001000000000000000080040800" +
      "80040860000000600000000500000000100000b801000000bb09000000cd80",
    "hex",
  );
  const host = run("true");
  await mkdir(host.sandbox, { recursive: true });
  await writeFile(join(host.sandbox, "small"), program, { mode: 0o755 });
  if (spawnSync(join(host.sandbox, "small")).status !== 9) return skip(t, "a kernel that runs 32-bit programs");
  await containers.start(run(`exec ${join(host.sandbox, "small")}`, { runId: host.runId, sandbox: host.sandbox }));
  t.is((await runs.until(host.runId, "exited")).status, 9);
});

async function outputOf(t, value, container, options) {
  const { host, containers, runs, run } = await start(t, {}, container, options);
  const spec = run(value);
  await containers.start(spec);
  t.is((await runs.until(spec.runId, "exited")).status, 0, await host.output(spec.runId, "stderr"));
  return (await host.output(spec.runId)).trim();
}

for (const [kernel, options] of [
  ["this kernel", {}],
  ["a kernel without rro", { hasRecursiveReadOnly: false }],
]) {
  test.skipIf(Runtime.missing)(`a mount below a read-only volume is read-only on ${kernel}`, async (t) => {
    const name = `mesarch-test-${randomBytes(4).toString("hex")}`;
    t.teardown(() => rmSync(join("/dev/shm", name), { force: true }));
    const volume = (target, isReadOnly) => ({ source: "/dev", target, isReadOnly });
    const value = `touch writable/shm/${name} && [ -e protected/shm/${name} ] && { rm protected/shm/${name} 2>&1 | grep -o Read-only; }`;
    t.is(await outputOf(t, value, { volumes: [volume("protected", true), volume("writable", false)] }, options), "Read-only");
  });
}

/** The numbers of system calls below are those of x86-64. */
const Calls = { missing: Runtime.missing ?? missingUnless(process.arch === "x64", "an x86-64 processor") ?? missingProgram("perl") };

test.skipIf(Calls.missing)("system calls and socket families are allowed by a list, which follows the capabilities", async (t) => {
  const calls = {
    ioUring: "425, 1, 0",
    vsock: "41, 40, 1, 0",
    alg: "41, 38, 5, 0",
    vsockWithHighBits: "41, 2**32 + 40, 1, 0",
    inet: "41, 2, 1, 0",
    readClock: '159, $buffer = "\\0" x 256',
    newUserNamespace: "56, 0x10000000 | 0x200, 0, 0, 0, 0",
    bpf: "321, 1000, 0, 0",
    unlisted: "139, 3",
  };
  const script = Object.entries(calls).map(([name, call]) => `print "${name}=", syscall(${call}) < 0 ? $! + 0 : "ok", " ";`);
  const common = "ioUring=1 vsock=97 alg=97 vsockWithHighBits=38 inet=ok readClock=ok newUserNamespace=1";
  t.is(await outputOf(t, `perl -e '${script.join(" ")}'`), `${common} bpf=1 unlisted=38`);
  // EINVAL comes from the kernel, so the filter has let the call pass.
  t.is(await outputOf(t, `perl -e '${script.join(" ")}'`, { addedCapabilities: ["CAP_BPF"] }), `${common} bpf=22 unlisted=38`);
});

test.skipIf(Runtime.missing)("a program with threads and child processes runs under the filter", async (t) => {
  const script = `new worker_threads.Worker("console.log(require(\\"child_process\\").execSync(\\"echo child\\").toString())", { eval: true })`;
  t.is(await outputOf(t, `${process.execPath} -e '${script}'`), "child");
});

test.skipIf(Runtime.missing)("a CPU share that a parameter sets applies among the runs of the host", async (t) => {
  const { containers, runs, run } = await start(t, { limits: { cpus: 2 } }, { resources: { cpuShares: 512 } });
  const spec = run("exec sleep 600");
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  const [group] = controlGroups.directoriesOf(spec.runId);
  const [file, expected] = existsSync(join(group, "cpu.shares")) ? ["cpu.shares", 512] : ["cpu.weight", 50];
  t.is(Number(readFileSync(join(group, file))), expected);
});
