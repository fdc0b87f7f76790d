/** Commands beside those of a run, such as its checks (7.7). */
import test from "ava";
import { mkdir, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { ControlGroups } from "../../src/containers/cgroups/control-groups.ts";
import type { ProcessContainers } from "../../src/containers/process-containers.ts";
import { identify } from "../../src/containers/host/process-identity.ts";
import type { InnerCommand, RunSpec } from "../../src/ports/containers.ts";
import { eventually, ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";

const PARENT = `mesarch-inner-${process.pid}`;

test.after.always(async () => {
  for (const hierarchy of ["", "cpu", "memory", "pids", "blkio"]) await rmdir(join("/sys/fs/cgroup", hierarchy, PARENT)).catch(() => {});
});

function beside({ runId, sandbox }: RunSpec, value: string, changes: Partial<InnerCommand> = {}): InnerCommand {
  return { runId, sandbox, name: "check", command: { shell: true, value }, environment: {}, ...changes };
}

async function started(host: ProcessHost, containers: ProcessContainers): Promise<{ runs: ObservedRuns; spec: RunSpec }> {
  const runs = new ObservedRuns(containers);
  const spec = host.spec();
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  return { runs, spec };
}

const forEver = new AbortController().signal;

test("a command beside a run has its sandbox and its user, and variables of its own; its output is appended to stderr", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const { spec } = await started(host, containers);
  const command = beside(spec, 'echo "$A $(pwd) $(id -un)"; exit 3', {
    environment: { A: "b c" },
    ...(process.getuid?.() === 0 && { user: "nobody" }),
  });
  t.deepEqual(await containers.execute(command, forEver), { status: 3, signal: undefined });
  t.regex(await host.output(spec.runId, "stderr"), new RegExp(`^b c ${spec.sandbox} ${process.getuid?.() === 0 ? "nobody" : ".+"}\n$`));
  t.deepEqual(await containers.execute(beside(spec, "kill -9 $$"), forEver), { status: undefined, signal: "SIGKILL" });
  await rm(join(spec.sandbox, "stderr"));
  await mkdir(join(spec.sandbox, "stderr"));
  t.deepEqual(await containers.execute(beside(spec, "echo x; exit 4"), forEver), { status: 4, signal: undefined }, "also where the log is gone");
});

test("one that is given up goes with all that it started, and so does what one that ends leaves behind", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  for (const groups of new Set([undefined, controlGroups])) {
    await using host = await ProcessHost.make({ controlGroups: groups });
    await using containers = await host.open();
    const { spec } = await started(host, containers);
    const pids = async () => [...(await host.output(spec.runId, "stderr").catch(() => "")).matchAll(/^pid (\d+)$/gm)].map(([, pid]) => Number(pid));
    await containers.execute(beside(spec, "sleep 1000 & echo pid $!"), forEver);
    const giveUp = new AbortController();
    // Only a control group knows of what has no parent any more.
    const stray = groups === undefined ? "" : "(setsid sh -c 'echo pid $$; exec sleep 1000' &);";
    const hanging = containers.execute(beside(spec, `${stray} setsid sleep 1000 & echo pid $!; sleep 1000 & echo pid $!; wait`), giveUp.signal);
    await eventually(async () => (await pids()).length === (groups === undefined ? 3 : 4), "start of all");
    giveUp.abort(new Error("enough"));
    await t.throwsAsync(hanging, { message: "enough" });
    for (const pid of await pids()) await eventually(() => identify(pid) === undefined, `end of ${pid}`);
    t.like(await containers.inspect(spec.runId), { kind: "running" });
    await host.finish(spec.runId, 0);
    await eventually(async () => (await containers.inspect(spec.runId)).kind === "exited", "end of the run");
    await containers.remove(spec.runId);
  }
});

test("it ends with its run", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const { spec } = await started(host, containers);
  const hanging = containers.execute(beside(spec, "echo begun; sleep 1000"), forEver);
  await eventually(async () => (await host.output(spec.runId, "stderr")).includes("begun"), "start");
  await host.finish(spec.runId, 0);
  await t.throwsAsync(hanging, { message: /has ended/ });
});

test("where groups can be made: what an agent left when it was killed goes with the next command, or with the run", async (t) => {
  const controlGroups = await ControlGroups.open(PARENT);
  if (!controlGroups) return t.pass("no control groups for us");
  await using host = await ProcessHost.make({ controlGroups });
  await using containers = await host.open();
  const { runs, spec } = await started(host, containers);
  const left = async (name: string): Promise<number> => {
    // Another instance knows nothing of it, as one that starts anew.
    await using earlier = await host.open();
    void earlier.execute(beside(spec, `echo ${name} $$; exec sleep 1000`, { name }), forEver).catch(() => {});
    const pid = async () => new RegExp(`^${name} (\\d+)$`, "m").exec(await host.output(spec.runId, "stderr").catch(() => ""))?.[1];
    await eventually(async () => (await pid()) !== undefined, name);
    return Number(await pid());
  };
  const [first, second] = [await left("one"), await left("two")];
  await containers.execute(beside(spec, "true", { name: "one" }), forEver);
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

test.serial("6.10: a command beside a restricted run has no_new_privs also if it runs as the agent's own user", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  if (!containers.tools.noNewPrivileges) return t.pass("this host has no setpriv");
  const { spec } = await started(host, containers);
  // A restricted run is refused as the user of an agent that is root.
  const { getuid } = process;
  process.getuid = () => 1000;
  t.teardown(() => void (process.getuid = getuid!));
  const grant = { users: [], privileges: [], capabilities: [], hostPaths: [] };
  await containers.execute(beside(spec, "grep NoNewPrivs /proc/self/status", { grant }), forEver);
  t.is(await host.output(spec.runId, "stderr"), "NoNewPrivs:\t1\n");
});
