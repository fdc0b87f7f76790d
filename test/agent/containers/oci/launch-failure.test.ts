/** Programs that cannot be started. Needs root, control groups, runc and BusyBox. */
import test from "ava";
import { parseRuntimeLog } from "../../../../src/agent/containers/oci/launch-failure.ts";
import { ContainerRig, Containers, program, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);

/** The header of an ELF program for a machine that does not exist. */
const FOREIGN = Buffer.concat([Buffer.from("7f454c460201010000000000000000000200feca01000000", "hex"), Buffer.alloc(200)]);
const FILES = { "bin/script": "#!/no/interpreter\n", "bin/foreign": FOREIGN };
const PROGRAMS = [
  ["/no/such", 127, /\/no\/such/],
  ["missing", 127, /missing/],
  ["/proc/version", 126, /\/proc\/version.*permission denied/i],
  ["script", 127, /script.*interpreter/],
  ["/bin/foreign", 126, /foreign.*another architecture/],
] as const;

for (const [kind, init] of Object.entries({ with: "required", without: undefined } as const)) {
  test.serial.skipIf(Containers.missing)(`a program that cannot be executed is reported with the cause, ${kind} init`, async (t) => {
    const rig = await ContainerRig.open(t);
    const image = await rig.image(["sh"], FILES);
    for (const [name, status, cause] of PROGRAMS) {
      const end = await rig.exited(await rig.start(program(name), { ...image, init }));
      t.is(end.status, status, name);
      t.regex(end.launchError ?? "", cause);
    }
  });

  test.serial.skipIf(Containers.missing)(`a program that ran and failed is not a launch failure, ${kind} init`, async (t) => {
    const rig = await ContainerRig.open(t);
    const statuses = { "echo 'exec other: no such file or directory' >&2; exit 1": 1, "/no/such": 127, "/proc/version": 126 };
    for (const [line, status] of Object.entries(statuses))
      t.like(await rig.exited(await rig.start(line, { init })), { status, launchError: undefined });
  });
}

test.serial.skipIf(Containers.missing)("a bad working directory or a failed mount is reported with the cause, also in stderr", async (t) => {
  const rig = await ContainerRig.open(t);
  const image = await rig.image(["sh"]);
  const causes = [
    [{ ...image, workingDirectory: "/bin/busybox" }, /busybox.*not a directory/],
    [{ ...image, volumes: [{ source: "/usr", target: "/bin/busybox", isReadOnly: true }] }, /mount.*\/usr/],
    [{ ...image, root: { layers: [], mounts: [{ type: "bind", source: "/no/layer", options: ["rbind"] }] } }, /mount.*\/no\/layer/],
  ] as const;
  for (const [container, cause] of causes) {
    const spec = await rig.start("true", container);
    const { status, launchError = "" } = await rig.exited(spec);
    t.is(status, 125);
    t.regex(launchError, cause);
    t.regex(await rig.host.output(spec.runId, "stderr"), cause);
  }
});

test.serial.skipIf(Containers.missing)("nested containers, sessions and checks that cannot start end with 127 or 126", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await rig.start("echo ready; exec sleep 1000", await rig.image(["sh", "sleep"], FILES));
  await rig.printed(parent, "ready");
  const { runId, sandbox } = parent;
  for (const [name, status, cause] of PROGRAMS) {
    const end = await rig.exited(await rig.start(program(name), undefined, { within: runId }));
    t.is(end.status, status, name);
    t.regex(end.launchError ?? "", cause);
  }
  for (const [name, status, cause] of PROGRAMS.slice(0, 3)) {
    const session = await rig.exec(parent, program(name));
    t.is(session.status, status, name);
    t.regex(session.output, cause);
    const check = { runId, sandbox, name: "check", environment: {}, command: program(name) };
    t.is((await rig.containers.execute(check, new AbortController().signal)).status, status);
  }
});

test("the runtime's last error is the cause, and warnings are ignored", (t) => {
  const warning = '{"level":"warning","msg":"unknown capability"}\n';
  const hook = "runc run failed: error running hook #0: exit status 1, stderr: chown: no such file or directory";
  t.is(parseRuntimeLog(warning), undefined);
  t.deepEqual(parseRuntimeLog(`noise\n${JSON.stringify({ level: "error", msg: hook })}\n${warning}`), { status: 125, cause: hook });
});
