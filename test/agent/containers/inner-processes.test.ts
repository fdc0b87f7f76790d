/** Tests the auxiliary commands of a run, such as its checks (7.7). */
import test from "ava";
import { mkdir, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { ControlGroups } from "../../../src/agent/containers/cgroups/control-groups.ts";
import type { ProcessContainers } from "../../../src/agent/containers/process-containers.ts";
import { identify } from "../../../src/agent/containers/host/process-identity.ts";
import type { InnerCommand, RunSpec } from "../../../src/core/interfaces/containers.ts";
import { eventually, ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";
import { skip } from "../../support/prerequisites.ts";

const PARENT = `mesarch-inner-${process.pid}`;

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

function auxiliary({ runId, sandbox }: RunSpec, value: string, changes: Partial<InnerCommand> = {}): InnerCommand {
  return { runId, sandbox, name: "check", command: { shell: true, value }, environment: {}, ...changes };
}

async function started(host: ProcessHost, containers: ProcessContainers): Promise<{ runs: ObservedRuns; spec: RunSpec }> {
  const runs = new ObservedRuns(containers);
  const spec = host.spec();
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  return { runs, spec };
}

/** The log copier writes a command's output asynchronously, possibly after the command has exited. */
async function firstLogLine(host: ProcessHost, { runId }: RunSpec): Promise<string> {
  await eventually(async () => (await host.output(runId, "stderr")).endsWith("\n"), "a line in the log");
  return host.output(runId, "stderr");
}

const neverAborted = new AbortController().signal;

test("an auxiliary command has the run's sandbox and user and its own variables, and its output is appended to stderr", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const { spec } = await started(host, containers);
  const command = auxiliary(spec, 'echo "$A $(pwd) $(id -un)"; exit 3', {
    environment: { A: "b c" },
    ...(process.getuid?.() === 0 && { user: "nobody" }),
  });
  t.deepEqual(await containers.execute(command, neverAborted), { status: 3, signal: undefined });
  t.regex(await firstLogLine(host, spec), new RegExp(`^b c ${spec.sandbox} ${process.getuid?.() === 0 ? "nobody" : ".+"}\n$`));
  t.deepEqual(await containers.execute(auxiliary(spec, "kill -9 $$"), neverAborted), { status: undefined, signal: "SIGKILL" });
  await rm(join(spec.sandbox, "stderr"));
  await mkdir(join(spec.sandbox, "stderr"));
  t.deepEqual(
    await containers.execute(auxiliary(spec, "echo x; exit 4"), neverAborted),
    { status: 4, signal: undefined },
    "the command runs even if the log was replaced",
  );
});

test("all processes of an auxiliary command are killed when it is aborted or exits", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  for (const groups of new Set([undefined, controlGroups])) {
    await using host = await ProcessHost.make({ controlGroups: groups });
    await using containers = await host.open();
    const { spec } = await started(host, containers);
    const pids = async () => [...(await host.output(spec.runId, "stderr").catch(() => "")).matchAll(/^pid (\d+)$/gm)].map(([, pid]) => Number(pid));
    await containers.execute(auxiliary(spec, "sleep 1000 & echo pid $!"), neverAborted);
    const controller = new AbortController();
    // Only a control group can track an orphaned process.
    const stray = groups === undefined ? "" : "(setsid sh -c 'echo pid $$; exec sleep 1000' &);";
    const hanging = containers.execute(
      auxiliary(spec, `${stray} setsid sleep 1000 & echo pid $!; sleep 1000 & echo pid $!; wait`),
      controller.signal,
    );
    await eventually(async () => (await pids()).length === (groups === undefined ? 3 : 4), "start of all");
    controller.abort(new Error("enough"));
    await t.throwsAsync(hanging, { message: "enough" });
    for (const pid of await pids()) await eventually(() => identify(pid) === undefined, `end of ${pid}`);
    t.like(await containers.inspect(spec.runId), { kind: "running" });
    await host.finish(spec.runId, 0);
    await eventually(async () => (await containers.inspect(spec.runId)).kind === "exited", "end of the run");
    await containers.remove(spec.runId);
  }
});

test("an auxiliary command ends with its run", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const { spec } = await started(host, containers);
  const hanging = containers.execute(auxiliary(spec, "echo begun; sleep 1000"), neverAborted);
  await eventually(async () => (await host.output(spec.runId, "stderr")).includes("begun"), "start");
  await host.finish(spec.runId, 0);
  await t.throwsAsync(hanging, { message: /has ended/ });
});

test("with cgroups: a command left by a killed agent is killed by the next command of that name, or with the run", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return skip(t, "writable control groups");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const { runs, spec } = await started(host, containers);
  const startOrphan = async (name: string): Promise<number> => {
    // Start the command from another instance, so that `containers` does not know it, as after a restart.
    await using earlier = await host.open();
    void earlier.execute(auxiliary(spec, `echo ${name} $$; exec sleep 1000`, { name }), neverAborted).catch(() => {});
    const pid = async () => new RegExp(`^${name} (\\d+)$`, "m").exec(await host.output(spec.runId, "stderr").catch(() => ""))?.[1];
    await eventually(async () => (await pid()) !== undefined, name);
    return Number(await pid());
  };
  const [first, second] = [await startOrphan("one"), await startOrphan("two")];
  await containers.execute(auxiliary(spec, "true", { name: "one" }), neverAborted);
  await eventually(() => identify(first) === undefined, "end of the first");
  t.truthy(identify(second));
  await host.finish(spec.runId, 0);
  await runs.until(spec.runId, "exited");
  await eventually(
    () =>
      containers.remove(spec.runId).then(
        () => true,
        () => false,
      ),
    "removal",
  );
  t.is(identify(second), undefined);
});

test.serial("6.10: an auxiliary command of a restricted run has no_new_privs even if it runs as the agent's own user", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  if (!containers.tools.noNewPrivileges) return skip(t, "setpriv");
  const { spec } = await started(host, containers);
  // A restricted run is refused as the user of an agent that is root.
  const { getuid } = process;
  process.getuid = () => 1000;
  t.teardown(() => void (process.getuid = getuid!));
  const grant = { users: [], privileges: [], capabilities: [], hostPaths: [] };
  await containers.execute(auxiliary(spec, "grep NoNewPrivs /proc/self/status", { grant }), neverAborted);
  t.is(await firstLogLine(host, spec), "NoNewPrivs:\t1\n");
});
