/** How the programs of containers are stopped. Needs root, control groups, runc and BusyBox. */
import test from "ava";
import { identify } from "../../../../src/agent/containers/host/process-identity.ts";
import { stopRuns } from "../../../../src/agent/containers/systemd/shutdown.ts";
import type { RunContainer } from "../../../../src/core/interfaces/run-container.ts";
import { eventually } from "../observed-runs.ts";
import { ContainerRig, Containers, LONG_GRACE_MS, program, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);

const MESOS: Partial<RunContainer> = { init: "optional" };
const DOCKER: Partial<RunContainer> = { stopsProgramOnly: true };
const KINDS: Readonly<Record<string, Partial<RunContainer> | undefined>> = {
  "a plain run": undefined,
  "a container with init": MESOS,
  "a container that shares the host's processes": { ...MESOS, sharesProcesses: true },
  "a Docker container": DOCKER,
  "a Docker container with init": { ...DOCKER, init: "required" },
};

/** It needs time after its signal, so it only finishes if it outlives the shell that started it. */
function server(signal = "TERM"): string {
  return `sh -c 'trap "sleep 0.3; echo drained >> stdout; exit 0" ${signal}; echo ready >> stdout; while :; do sleep 0.05; done'`;
}

for (const [kind, container] of Object.entries(KINDS)) {
  test.serial.skipIf(Containers.missing)(`a server behind a shell gets SIGTERM and its grace period in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    for (const line of [`${server()}; echo continued`, `${server()} | cat`]) {
      const spec = await rig.start(line, container);
      await rig.printed(spec, "ready");
      await rig.containers.kill(spec.runId, LONG_GRACE_MS);
      t.like(await rig.exited(spec), { status: 143, killed: true });
      t.is(await rig.host.output(spec.runId), "ready\ndrained\n");
    }
  });

  test.serial.skipIf(Containers.missing)(`a program without a handler ends without waiting for the grace period in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    const spec = await rig.start("echo ready; exec sleep 1000", container);
    await rig.printed(spec, "ready");
    await rig.containers.kill(spec.runId, LONG_GRACE_MS);
    t.like(await rig.exited(spec), { status: 143, killed: true });
  });

  test.serial.skipIf(Containers.missing)(`a shorter grace period ends a server that ignores SIGTERM behind a shell in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    const spec = await rig.start(`sh -c 'trap "echo asked" TERM; echo ready; while :; do sleep 0.05; done'; true`, container);
    await rig.printed(spec, "ready");
    await rig.containers.kill(spec.runId, LONG_GRACE_MS);
    await rig.printed(spec, "asked");
    t.is((await rig.containers.inspect(spec.runId)).kind, "running");
    await rig.containers.kill(spec.runId, 50);
    t.true((await rig.exited(spec)).killed);
  });

  test.serial.skipIf(Containers.missing)(`a server with a line break in its process name keeps its grace period in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    const renamed = server().replace("echo ready", 'printf "a) *\\\\nb" > /proc/self/comm; echo ready');
    const spec = await rig.start(`${renamed}; echo continued`, container);
    await rig.printed(spec, "ready");
    await rig.containers.kill(spec.runId, LONG_GRACE_MS);
    t.like(await rig.exited(spec), { status: 143, killed: true });
    t.is(await rig.host.output(spec.runId), "ready\ndrained\n");
  });

  if (container === undefined) continue;

  test.serial.skipIf(Containers.missing)(`a new agent stops the server gracefully after the monitor has died in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    const spec = await rig.start(`${server()}; echo continued`, container);
    await rig.printed(spec, "ready");
    const monitor = await rig.host.monitorPid(spec.runId);
    process.kill(monitor, "SIGKILL");
    await eventually(() => identify(monitor) === undefined, "the end of the monitor");
    await rig.restartAgent();
    await rig.containers.kill(spec.runId, LONG_GRACE_MS);
    await rig.runs.until(spec.runId, "lost");
    t.is(await rig.host.output(spec.runId), "ready\ndrained\n");
  });

  test.serial.skipIf(Containers.missing)(`a kill during the start does not wait for the grace period in ${kind}`, async (t) => {
    const rig = await ContainerRig.open(t);
    for (let round = 0; round < 4; round += 1) {
      const spec = await rig.start(program("sleep", "1000"), container);
      await rig.runs.until(spec.runId, "running");
      if (round % 2 === 1) await rig.containers.resize(spec.runId, {});
      await rig.containers.kill(spec.runId, LONG_GRACE_MS);
      t.like(await rig.exited(spec), { status: 143, killed: true });
    }
  });
}

test.serial.skipIf(Containers.missing)("a Docker program is PID 1, and alone gets a stop signal that it handles", async (t) => {
  const rig = await ContainerRig.open(t);
  const worker = `sh -c 'trap "echo worker" 37; echo ready; until [ -e done ]; do sleep 0.05; done'`;
  const spec = await rig.start(`trap 'echo main $$; touch done' 37; ${worker} & wait; wait; exit 3`, { ...DOCKER, stopSignal: 37 });
  await rig.printed(spec, "ready");
  await rig.containers.kill(spec.runId, LONG_GRACE_MS);
  t.like(await rig.exited(spec), { status: 3, killed: true });
  t.is(await rig.host.output(spec.runId), "ready\nmain 1\n");
});

for (const [name, stopSignal] of Object.entries({ INT: 2, QUIT: 3, USR1: 10 })) {
  test.serial.skipIf(Containers.missing)(`the stop signal ${name} reaches a server behind the shell of an image or a host`, async (t) => {
    const rig = await ContainerRig.open(t);
    const image = await rig.image(["sh", "sleep"]);
    for (const container of [{}, image, { init: "required" } as const]) {
      const spec = await rig.start(`${server(name)}; true`, { ...DOCKER, ...container, stopSignal });
      await rig.printed(spec, "ready");
      await rig.containers.kill(spec.runId, LONG_GRACE_MS);
      await rig.exited(spec);
      t.is(await rig.host.output(spec.runId), "ready\ndrained\n");
    }
  });
}

test.serial.skipIf(Containers.missing)("a program with a terminal gets its stop signal once, and its output is kept", async (t) => {
  const rig = await ContainerRig.open(t);
  for (const container of [MESOS, DOCKER]) {
    const line = "trap 'sleep 0.2; echo drained; exit 4' TERM; echo ready; while :; do sleep 1 & wait; done";
    const spec = await rig.start(line, container, { terminal: { rows: 24, columns: 80 } });
    await rig.printed(spec, "ready");
    await rig.containers.kill(spec.runId, LONG_GRACE_MS);
    t.like(await rig.exited(spec), { status: 4, killed: true });
    t.is(await rig.host.output(spec.runId), "ready\r\ndrained\r\n");
  }
});

test.serial.skipIf(Containers.missing)("a server behind a shell in a nested container gets SIGTERM and its grace period", async (t) => {
  const rig = await ContainerRig.open(t);
  const image = await rig.image(["sh", "sleep"]);
  const parent = await rig.start("echo ready; exec sleep 1000", { ...image, ...MESOS });
  await rig.printed(parent, "ready");
  const nested = await rig.start(`${server()}; echo continued`, undefined, { within: parent.runId });
  await rig.printed(nested, "ready");
  await rig.containers.kill(nested.runId, LONG_GRACE_MS);
  t.like(await rig.exited(nested), { status: 143, killed: true });
  t.is(await rig.host.output(nested.runId), "ready\ndrained\n");
  t.is((await rig.containers.inspect(parent.runId)).kind, "running");
});

test.serial.skipIf(Containers.missing)("a host shutdown stops a server gracefully when neither agent nor monitor runs", async (t) => {
  const rig = await ContainerRig.open(t);
  const spec = await rig.start(`${server()}; echo continued`, DOCKER);
  await rig.printed(spec, "ready");
  await rig.containers[Symbol.asyncDispose]();
  const monitor = await rig.host.monitorPid(spec.runId);
  process.kill(monitor, "SIGKILL");
  await eventually(() => identify(monitor) === undefined, "the end of the monitor");
  await stopRuns({ runs: rig.host.runs, launched: rig.host.sandbox("none"), defaultGraceMs: LONG_GRACE_MS });
  await rig.restartAgent();
  t.is(await rig.host.output(spec.runId), "ready\ndrained\n");
});
