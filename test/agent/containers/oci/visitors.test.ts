/** Sessions, nested containers and checks end with their command. Needs root, control groups, runc and BusyBox. */
import test from "ava";
import { join } from "node:path";
import { isRunning } from "../../../../src/agent/containers/host/process-identity.ts";
import { pauseCopier } from "../../../../src/agent/containers/io/log-copier.ts";
import type { RunSpec } from "../../../../src/core/interfaces/containers.ts";
import { eventually } from "../observed-runs.ts";
import { ContainerRig, Containers, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);

const BACKGROUND = [
  "sleep 1000 &",
  "setsid sleep 1000 &",
  "setsid sh -c 'trap \"\" HUP; while echo >&2; do sleep 0.01; done' &",
  "setsid yes '' >&2 &",
];

async function startParent(rig: ContainerRig, isContainer: boolean): Promise<RunSpec> {
  const parent = await rig.start("echo ready; exec sleep 1000", isContainer ? { init: "optional" } : undefined);
  await rig.printed(parent, "ready");
  return parent;
}

/** Whether a process with this argument runs in the parent's container. */
async function runsIn(rig: ContainerRig, parent: RunSpec, argument: number): Promise<boolean> {
  return (await rig.exec(parent, `cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\\0' '\\n' | grep -qx ${argument}[.]5`)).status === 0;
}

test.serial.skipIf(Containers.missing)("a terminal ends with its command although background processes never stop writing to it", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await startParent(rig, false);
  const flood = "for i in 1 2 3 4; do setsid sh -c 'echo >> started; exec yes' & done; until [ $(wc -l < started) = 4 ]; do :; done";
  const { status, output } = await rig.exec(parent, `: > started; ${flood}; printf X; exit 7`, { terminal: { rows: 24, columns: 80 } });
  t.deepEqual([status, output.includes("X")], [7, true]);
});

for (const [kind, isContainer] of Object.entries({ "a plain run": false, "a container": true })) {
  for (const [mode, changes] of Object.entries({ without: {}, with: { terminal: { rows: 24, columns: 80 } } })) {
    test.serial.skipIf(Containers.missing)(`a session ${mode} a terminal in ${kind} ends with its command, and loses no output`, async (t) => {
      const rig = await ContainerRig.open(t);
      const parent = await startParent(rig, isContainer);
      for (const background of BACKGROUND) {
        const { status, output } = await rig.exec(parent, `${background} head -c 300000 /dev/zero | tr '\\0' x; exit 7`, changes);
        t.deepEqual([status, output.replaceAll(/[^x]/g, "").length], [7, 300_000], background);
      }
    });
  }

  test.serial.skipIf(Containers.missing)(`a check in ${kind} ends with its command`, async (t) => {
    const rig = await ContainerRig.open(t);
    const { runId, sandbox } = await startParent(rig, isContainer);
    for (const background of BACKGROUND.slice(0, 2)) {
      const check = { runId, sandbox, name: "check", environment: {}, command: { shell: true, value: `${background} exit 5` } } as const;
      t.is((await rig.containers.execute(check, new AbortController().signal)).status, 5);
    }
  });

  test.serial.skipIf(Containers.missing)(`a check in ${kind} whose program has ended is cancelled, and does not fail`, async (t) => {
    const rig = await ContainerRig.open(t);
    const spec = await rig.start("echo ready; until [ -e finish ]; do sleep 0.05; done", isContainer ? { init: "optional" } : undefined);
    const { runId, sandbox } = spec;
    await rig.printed(spec, "ready");
    const { child } = await rig.host.ledger(runId);
    {
      // The monitor does not record the exit meanwhile.
      using _ = await pauseCopier(join(rig.host.runs, runId), "stdout");
      await rig.host.finish(runId, 0);
      await eventually(() => typeof child === "object" && !isRunning(child), "the end of the program");
      const check = { runId, sandbox, name: "check", environment: {}, command: { shell: true, value: "exit 5" } } as const;
      await t.throwsAsync(rig.containers.execute(check, new AbortController().signal), { code: "cancelled" });
    }
    t.is((await rig.exited(spec)).status, 0);
  });
}

test.serial.skipIf(Containers.missing)("a daemon that a session started with its output redirected goes on", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await startParent(rig, true);
  t.is((await rig.exec(parent, "sleep 1001.5 > /dev/null 2>&1 & sleep 1002.5 & sleep 0.1")).status, 0);
  t.true(await runsIn(rig, parent, 1001));
  t.false(await runsIn(rig, parent, 1002));
});

test.serial.skipIf(Containers.missing)("a nested container ends with its command, also under a new agent", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await rig.start("echo ready; exec sleep 1000", await rig.image(["sh", "sleep"]));
  await rig.printed(parent, "ready");
  const nested = await rig.start("sleep 1000 & echo ready; until [ -e finish ]; do sleep 0.05; done; exit 3", undefined, { within: parent.runId });
  await rig.printed(nested, "ready");
  await rig.restartAgent();
  await rig.host.finish(nested.runId, 3);
  t.is((await rig.exited(nested)).status, 3);
});

test.serial.skipIf(Containers.missing)("a killed session leaves no process in its container", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await startParent(rig, true);
  const kills = [(runId: string) => rig.containers.kill(runId, 0), (runId: string) => rig.containers.streams.signal(runId, 9)];
  for (const kill of kills) {
    const session = await rig.start("trap '' TERM; sleep 1003.5; true", undefined, { sandbox: parent.sandbox, within: parent.runId, attended: true });
    await eventually(() => runsIn(rig, parent, 1003), "the command of the session");
    await kill(session.runId);
    t.is((await rig.exited(session)).status, 137);
    await rig.containers.remove(session.runId);
    t.false(await runsIn(rig, parent, 1003));
  }
});

test.serial.skipIf(Containers.missing)("a signal for a container reaches a server behind a shell", async (t) => {
  const rig = await ContainerRig.open(t);
  const parent = await rig.start("echo ready; exec sleep 1000", await rig.image(["sh", "sleep"]));
  await rig.printed(parent, "ready");
  const line = `trap : USR1; sh -c 'trap "exit 5" USR1; echo ready; while :; do sleep 0.05; done'; exit $?`;
  for (const spec of [await rig.start(line, { init: "optional" }), await rig.start(line, undefined, { within: parent.runId })]) {
    await rig.printed(spec, "ready");
    t.true(await rig.containers.streams.signal(spec.runId, 10));
    t.is((await rig.exited(spec)).status, 5);
  }
});
