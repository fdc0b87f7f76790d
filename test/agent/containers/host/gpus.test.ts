/** Tests GPU assignment, with other character devices as stand-ins. */
import test from "ava";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rm, rmdir, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { findGpus, Gpus } from "../../../../src/agent/containers/host/gpus.ts";
import { describeGpuEnforcement } from "../../../../src/agent/containers/host/host-tools.ts";
import { ContainerRuntime } from "../../../../src/agent/containers/oci/runtime.ts";
import { ProcessContainers } from "../../../../src/agent/containers/process-containers.ts";
import "../../../support/hosts/host-programs.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { skip } from "../../../support/prerequisites.ts";

const PARENT = `mesarch-gpus-${process.pid}`;
const [A, B, C] = ["a", "b", "c"].map((digit) => digit.repeat(32));

test.after.always(async () => {
  for (const hierarchy of ["", ...(await readdir("/sys/fs/cgroup").catch(() => []))])
    await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

async function directory(t) {
  const made = await mkdtemp(join(tmpdir(), "mesarch-gpus-"));
  t.teardown(() => rm(made, { recursive: true }));
  return made;
}

async function standIns(t) {
  const dev = await directory(t);
  for (const [name, device] of [
    ["nvidia1", "zero"],
    ["nvidia0", "full"],
    ["nvidiactl", "null"],
  ])
    await symlink(`/dev/${device}`, join(dev, name));
  await mkdir(join(dev, "nvidia-caps"));
  await writeFile(join(dev, "nvidia2"), "");
  return findGpus(dev);
}

test("GPUs are found by their device files, and other files are ignored", async (t) => {
  t.deepEqual(await standIns(t), {
    gpus: [
      { name: "nvidia0", major: 1, minor: 7 },
      { name: "nvidia1", major: 1, minor: 5 },
    ],
    control: [{ name: "nvidiactl", major: 1, minor: 3 }],
  });
  t.deepEqual(await findGpus("/no/such/directory"), { gpus: [], control: [] });
});

test("a GPU is assigned to one run at a time, also after an agent restart", async (t) => {
  const [found, runs] = [await standIns(t), await directory(t)];
  const names = ({ own, withheld }) => [own, withheld].map((devices) => devices.map(({ name }) => name).join(" "));
  const gpus = new Gpus(found);
  t.deepEqual(names(await gpus.assign(A, join(runs, A), 1)), ["nvidia0 nvidiactl", "nvidia1"]);
  t.deepEqual(names(await gpus.assign(B, join(runs, B), 1)), ["nvidia1 nvidiactl", "nvidia0"]);
  t.deepEqual(names(await gpus.assign(A, join(runs, A), 1)), ["nvidia0 nvidiactl", "nvidia1"], "a repeated request returns the same GPU");
  t.deepEqual(names(await gpus.assign(C, join(runs, C), 0)), ["", "nvidia0 nvidia1"]);
  await t.throwsAsync(gpus.assign(C, join(runs, C), 1), { message: /needs 1 GPUs, but only 0/ });
  gpus.release(A);
  const next = new Gpus(found);
  t.deepEqual([await next.recover(B, join(runs, B)), await next.recover(C, join(runs, C))], [true, false]);
  t.deepEqual(names(await next.assign(C, join(runs, C), 1)), ["nvidia0 nvidiactl", "nvidia1"]);
});

test("the summary of limits describes how GPUs are enforced", (t) => {
  t.is(describeGpuEnforcement(false, ["gpus"], true), "counted, not enforced, because their devices are not found");
  t.is(describeGpuEnforcement(true, ["memory", "gpus"], true), undefined);
  t.is(describeGpuEnforcement(true, ["memory"], true), "enforced for containers, counted for other tasks");
  t.is(describeGpuEnforcement(true, undefined, false), "counted, not enforced");
});

test("with device isolation: a task can open only its own GPUs, which are released when it ends", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, {}, { givesDevices: true });
  if (controlGroups?.enforces.includes("gpus") !== true) return skip(t, "control groups for devices");
  const found = await standIns(t);
  await using host = await ProcessHost.make({ controlGroups, gpus: new Gpus(found) });
  await using containers = await host.open();
  t.regex(containers.limits, /gpus: enforced/);
  const runs = new ObservedRuns(containers);
  const open = "for device in full zero; do head -c 1 /dev/$device > /dev/null && echo $device; done; exit 0";
  const waiting = host.shell(`${open.replace("; exit 0", "")}; exec sleep 1000`, { limits: { gpus: 1 } });
  await containers.start(waiting);
  await runs.until(waiting.runId, "running");
  const run = async (more) => {
    const spec = host.shell(open, more);
    await containers.start(spec);
    await runs.until(spec.runId, "exited");
    return host.output(spec.runId);
  };
  t.is(await run({ limits: { gpus: 1 } }), "zero\n");
  t.is(await run({ limits: { gpus: 1 } }), "zero\n");
  t.is(await run({}), "");
  // A second agent that uses the same directory of runs.
  await using next = await ProcessContainers.open({ directory: host.runs, controlGroups, gpus: new Gpus(found) });
  await t.throwsAsync(next.start(host.shell(open, { limits: { gpus: 2 } })), { code: "refused", message: /only 1 are free on this host/ });
  for (const runId of await containers.list()) {
    await containers.kill(runId, 0);
    await runs.until(runId, "exited");
    await containers.remove(runId);
  }
});

test("with device isolation: resizing a run grants and revokes GPUs while it runs", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, {}, { givesDevices: true });
  if (controlGroups?.enforces.includes("gpus") !== true) return skip(t, "control groups for devices");
  await using host = await ProcessHost.make({ controlGroups, gpus: new Gpus(await standIns(t)) });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const open = "head -c 1 /dev/zero > /dev/null 2>&1";
  const spec = host.shell(`until ${open}; do sleep 0.05; done; touch more; while ${open}; do sleep 0.05; done`, { limits: { gpus: 1 } });
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  await containers.resize(spec.runId, { gpus: 2 });
  await eventually(() => existsSync(join(spec.sandbox, "more")), "the second device");
  await containers.resize(spec.runId, { gpus: 1 });
  await runs.until(spec.runId, "exited");
  await containers.remove(spec.runId);
  t.pass();
});

test("a container has only its own GPU devices", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT, undefined, undefined, {}, { givesDevices: true });
  const runtime = await ContainerRuntime.open({ runs: [], hidden: [] });
  if (controlGroups === undefined || runtime === undefined) return skip(t, "runc and writable control groups");
  await using host = await ProcessHost.make({ controlGroups, runtime, gpus: new Gpus(await standIns(t)) });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("cd /dev && ls -d nvidia* && head -c 1 nvidia0 > null", { limits: { gpus: 1 } });
  await containers.start({ ...spec, container: { sandbox: spec.sandbox, workingDirectory: spec.sandbox, volumes: [] } });
  const { status } = await runs.until(spec.runId, "exited");
  t.is(status, 0, await host.output(spec.runId, "stderr"));
  t.is(await host.output(spec.runId), "nvidia0\nnvidiactl\n");
  await containers.remove(spec.runId);
});
