/** The init process of containers. Needs root, control groups, runc and BusyBox. */
import test from "ava";
import { ContainerRig, Containers, LONG_GRACE_MS, program, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);

const init = "required";

test.serial.skipIf(Containers.missing)("orphans are reaped while the program reaps nothing", async (t) => {
  const rig = await ContainerRig.open(t);
  for (const root of [{}, await rig.image(["sh", "sleep"])]) {
    const spec = await rig.start("echo ready; exec sleep 1000", { ...root, init });
    await rig.printed(spec, "ready");
    // A zombie keeps its entry in /proc.
    const orphan = "pid=$(sleep 0.1 > /dev/null & echo $!); while [ -d /proc/$pid ]; do sleep 0.02; done; echo reaped";
    t.deepEqual(await rig.exec(spec, orphan), { status: 0, output: "reaped\n" });
  }
});

test.serial.skipIf(Containers.missing)("an image needs no shell and no libraries, for any user", async (t) => {
  const rig = await ContainerRig.open(t);
  const spec = await rig.start(
    program("grep", "PPid", "/proc/self/status"),
    { ...(await rig.image(["grep"])), init, isReadOnly: true },
    { user: "1234" },
  );
  t.is((await rig.exited(spec)).status, 0, await rig.host.output(spec.runId, "stderr"));
  t.is(await rig.host.output(spec.runId), "PPid:\t1\n");
});

test.serial.skipIf(Containers.missing)("the program and its sessions get their environment unchanged", async (t) => {
  const rig = await ContainerRig.open(t);
  const image = await rig.image(["env", "sleep"]);
  const usual = { LD_PRELOAD: "/no/such.so", LC_ALL: "xx_XX", IFS: ":", program: "a 'b'\n$c", status: "", MESARCH_INIT_0: "x=y" };
  for (const environment of [usual, { ...usual, "a.b": "c d", UID: "7" }]) {
    const expected = Object.entries(environment).map(([name, value]) => `\n${name}=${value}\n`);
    const missingIn = (output: string): string[] => expected.filter((line) => !`\n${output}`.includes(line));
    const spec = await rig.start(program("env"), { ...image, init }, { environment });
    await rig.exited(spec);
    const output = await rig.host.output(spec.runId);
    t.deepEqual(missingIn(output), []);
    t.deepEqual(output.match(/^MESARCH_INIT.*/gm), ["MESARCH_INIT_0=x=y"]);
    t.is(await rig.host.output(spec.runId, "stderr"), "");
    const parent = await rig.start(program("sleep", "1000"), { ...image, init }, { environment });
    t.deepEqual(missingIn((await rig.exec(parent, program("env"))).output), []);
  }
});

test.serial.skipIf(Containers.missing)("init reports the status of the program, and adds nothing to its output", async (t) => {
  const rig = await ContainerRig.open(t);
  const statuses = { "exit 7": 7, "sleep 1000 & exit 0": 0, "kill -KILL $$": 137, "kill -INT -$$; sleep 1000": 130, "kill 1; sleep 1000": 143 };
  for (const [line, status] of Object.entries(statuses)) {
    const spec = await rig.start(line, { init });
    t.like(await rig.exited(spec), { status, killed: false, launchError: undefined }, line);
    // Where /bin/sh is bash, init reports a SIGKILL.
    if (status !== 137) t.is(await rig.host.output(spec.runId, "stderr"), "");
  }
});

test.serial.skipIf(Containers.missing)("init has the rights and the root of the task, and its files cannot be changed", async (t) => {
  const rig = await ContainerRig.open(t);
  const line = `rights() { grep -E '^(Uid|Gid|Cap|Seccomp|NoNewPrivs)' /proc/$1/status; }
    [ "$(rights 1)" = "$(rights $$)" ] && echo same rights
    [ /proc/1/root/ -ef / ] && echo same root
    grep ' /.mesarch-init/' /proc/mounts | grep -v ' ro,' || echo read-only
    echo same output > /proc/1/fd/1`;
  const spec = await rig.start(line, { ...(await rig.image(["sh", "grep"])), init });
  await rig.exited(spec);
  t.is(await rig.host.output(spec.runId), "same rights\nsame root\nread-only\nsame output\n");
});

test.serial.skipIf(Containers.missing)("init goes on reaping during the grace period", async (t) => {
  const rig = await ContainerRig.open(t);
  const server = `sh -c 'daemon=$(sleep 1000 > /dev/null & echo $!)
    trap "while [ -d /proc/$daemon ]; do sleep 0.02; done; echo stopped; exit" TERM; echo ready; while :; do sleep 0.05; done'`;
  const spec = await rig.start(`${server}; true`, { init });
  await rig.printed(spec, "ready");
  await rig.containers.kill(spec.runId, LONG_GRACE_MS);
  await rig.exited(spec);
  t.is(await rig.host.output(spec.runId), "ready\nstopped\n");
});

test.serial.skipIf(Containers.missing)("the program reads its terminal, and gets Ctrl-C once", async (t) => {
  const rig = await ContainerRig.open(t);
  const line = `read -r word; trap 'echo interrupted; sleep 0.2; exit 6' INT; echo "got $word"; while :; do sleep 0.05; done`;
  const spec = await rig.start(`echo ready; ${line}`, { init }, { terminal: { rows: 24, columns: 80 } });
  await rig.printed(spec, "ready");
  using input = (await rig.containers.streams.input(spec.runId))!;
  await input.write(Buffer.from("hello\n"));
  await rig.printed(spec, "got hello");
  await input.write(Buffer.from([3]));
  t.is((await rig.exited(spec)).status, 6);
  t.deepEqual((await rig.host.output(spec.runId)).match(/interrupted/g), ["interrupted"]);
});
