/** Containers whose host paths or runtime hang. Needs root, control groups, runc, BusyBox and FUSE. */
import test from "ava";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { hostPathsOf } from "../../../../src/agent/containers/oci/host-paths-of.ts";
import { ProgramStarts } from "../../../../src/agent/containers/oci/program-starts.ts";
import { ContainerRuntime } from "../../../../src/agent/containers/oci/runtime.ts";
import { RuntimeTrial } from "../../../../src/agent/containers/oci/runtime-trial.ts";
import { hasExecuted, identify } from "../../../../src/agent/containers/host/process-identity.ts";
import { Fuse, hungShare } from "../../../support/hosts/hung-share.ts";
import { eventually } from "../observed-runs.ts";
import { ContainerRig, Containers, controlGroups, LONG_GRACE_MS, program, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);
const Shares = { missing: Containers.missing ?? Fuse.missing };

/** The agent does not access the source of such a volume, so the runtime is the first to wait for it. */
async function startOnShare(t, rig) {
  const volumes = [{ source: await hungShare(t), target: "/data", isReadOnly: false }];
  return rig.start(program("sleep", "1000"), { ...(await rig.image(["sleep"])), volumes });
}

const hasProgram = (state) => state.kind === "running" && state.inRuntime !== true;

test.serial.skipIf(Containers.missing)("8.19 a container counts as running when its program has started", async (t) => {
  const rig = await ContainerRig.open(t);
  const { runId } = await rig.start(program("sleep", "1000"), await rig.image(["sleep"]));
  await rig.runs.until(runId, "running", hasProgram);
  const first = Number(await readFile(`${rig.host.runs}/${runId}/runtime.pid`, "latin1"));
  t.true(hasExecuted(first));
  await rig.restartAgent();
  t.true(hasProgram(await rig.runs.until(runId, "running")));
});

test.serial.skipIf(Containers.missing)("8.19 a program cannot pass for the runtime by its name", async (t) => {
  const rig = await ContainerRig.open(t);
  const spec = await rig.start("printf 'runc:[2:INIT]' > /proc/self/comm; echo renamed; while :; do sleep 1; done", await rig.image(["sh", "sleep"]));
  await rig.printed(spec, "renamed");
  await rig.restartAgent();
  t.true(hasProgram(await rig.runs.until(spec.runId, "running", hasProgram)));
});

test("8.19 a stall of the agent's disk does not count against a start", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-start-"));
  t.teardown(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, "program.json"), JSON.stringify({ kind: "container" }));
  let [writes, writesAtEnd] = [0, 0];
  using starts = new ProgramStarts({
    directoryOf: () => directory,
    cpuSecondsOf: () => 0,
    stallMs: 50,
    write: async () => void ((writes += 1) === 1 && (await pause(1_100))),
    onStarted: () => undefined,
    onSlow: () => {},
    onStalled: async () => void (writesAtEnd = writes),
    onProblem: () => {},
  });
  starts.follow("run", false);
  await eventually(() => writesAtEnd > 0, "the end of the start");
  t.true(writesAtEnd >= 2);
});

test.serial.skipIf(Shares.missing)("8.19 a runtime that hangs is killed, and its launch fails with the cause", async (t) => {
  let suspicions = 0;
  const rig = await ContainerRig.open(t, { runtimeStallMs: 500, onSlowRuntime: () => (suspicions += 1) });
  const spec = await startOnShare(t, rig);
  const end = await rig.exited(spec);
  t.like(end, { status: 125, killed: false, inRuntime: true });
  t.regex(end.launchError, /^the container runtime hung, and had not started the program after \d+ s\. Check /);
  t.false(rig.runs.told(spec.runId).some(hasProgram));
  t.is(suspicions, 1);
  const { child } = await rig.host.ledger(spec.runId);
  await eventually(() => identify(child.pid) === undefined, "the end of the runtime");
});

test.serial.skipIf(Shares.missing)("8.19 a runtime that hangs delays neither other containers, nor a restart, nor its kill", async (t) => {
  const rig = await ContainerRig.open(t, { runtimeStallMs: LONG_GRACE_MS });
  const spec = await startOnShare(t, rig);
  await rig.runs.until(spec.runId, "running");
  t.like(await rig.exited(await rig.start("true", await rig.image(["sh"]))), { status: 0, inRuntime: undefined });
  await rig.restartAgent();
  t.like(await rig.runs.until(spec.runId, "running"), { inRuntime: true });
  await rig.containers.kill(spec.runId, LONG_GRACE_MS);
  t.like(await rig.exited(spec), { killed: true, inRuntime: true, launchError: undefined });
});

test.serial.skipIf(Containers.missing)("8.21 an empty container tells a runtime that hangs from one that works, and leaves nothing", async (t) => {
  const rig = await ContainerRig.open(t);
  const [directory, signal] = [`${rig.host.directory}/trial`, new AbortController().signal];
  const runtime = await ContainerRuntime.open({ runs: [], hidden: [rig.host.directory] });
  const trial = (runtime, timeoutMs = LONG_GRACE_MS) => new RuntimeTrial(runtime, controlGroups, directory, timeoutMs).run(signal);
  t.deepEqual(await trial(runtime), { kind: "works" });
  t.deepEqual(await trial({ prepare: async () => program("sh", "-c", "echo refused >&2; exit 1") }), { kind: "fails", cause: "refused" });
  t.deepEqual(await trial({ prepare: async () => program("sleep", "1000") }, 100), { kind: "hangs" });
  t.false(existsSync(directory));
});

test("8.18 every path on the host that a task can name is checked", (t) => {
  const container = {
    sandbox: "/sandbox",
    workingDirectory: "/",
    volumes: [
      { source: "/volume", target: "/point", isReadOnly: false },
      { source: "relative", target: "inside", isReadOnly: false },
    ],
    devices: [{ source: "/device", target: "/dev/a", access: "r" }],
    environmentFiles: ["/variables", "fetched.env"],
    seccompProfile: "/profile",
  };
  t.deepEqual(hostPathsOf(container), ["/volume", "/device", "/point", "/variables", "/profile"]);
  t.deepEqual(hostPathsOf({ ...container, root: { mounts: [], layers: [] } }), ["/volume", "/device", "/variables", "/profile"]);
});
