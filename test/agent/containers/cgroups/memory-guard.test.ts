/** Real containers in a small parent group, which stands for their host. */
import test from "ava";
import { existsSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { ContainerRuntime } from "../../../../src/agent/containers/oci/runtime.ts";
import { Runc } from "../../../support/hosts/host-programs.ts";
import { missingUnless } from "../../../support/prerequisites.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const MIB = 1024 * 1024;
const HOST_MIB = 400;
const PARENT = `mesarch-test-shortage-${process.pid}`;
const groups = await ControlGroups.open(PARENT, undefined, undefined, { swaps: false });
const Containers = { missing: Runc.missing ?? missingUnless(groups !== undefined, "writable control groups") };
/** Each process holds its buffer while it waits for a reader. */
const hold = (mebibytes, processes = 1) => `for i in $(seq ${processes}); do dd if=/dev/zero bs=${mebibytes}M count=1 | sleep 1000 & done`;
/** A named pipe, because a loop would keep allocating memory. */
const READ_ORDER = "read -r order < orders";

test.after.always(() => {
  for (const name of ["", ...readdirSync("/sys/fs/cgroup")]) {
    try {
      rmdirSync(join("/sys/fs/cgroup", name, PARENT));
    } catch {
      // Not every hierarchy has it.
    }
  }
});

async function smallHost(t) {
  await groups.resize("", { memoryBytes: HOST_MIB * MIB });
  const directories = [];
  const host = await ProcessHost.make({ controlGroups: groups, runtime: await ContainerRuntime.open({ runs: directories, hidden: [] }) });
  directories.push(host.runs);
  const claims = new Map();
  const agent = {
    async open() {
      this.containers = await host.open();
      this.containers.guardMemory((runId) => claims.get(runId));
      this.runs = new ObservedRuns(this.containers);
    },
    async start(reservedMib, usedMib, script) {
      const spec = host.shell(`mkfifo orders; exec 5<> orders; ${script}`, { limits: { keptMemoryBytes: reservedMib * MIB } });
      const { runId, sandbox, limits } = spec;
      claims.set(runId, limits);
      await this.containers.start({ ...spec, container: { sandbox, workingDirectory: sandbox, volumes: [], shmBytes: 1024 * MIB } });
      await eventually(() => groups.usedMemory(runId) >= usedMib * MIB, `the use of ${usedMib} MiB`);
      return {
        runId,
        has: (file) => existsSync(join(sandbox, file)),
        order: (text) => writeFileSync(join(sandbox, "orders"), `${text}\n`, { flag: "r+" }),
      };
    },
  };
  await agent.open();
  t.teardown(async () => {
    for (const runId of await agent.containers.list()) {
      await agent.containers.kill(runId, 0);
      await agent.runs.until(runId, "exited");
      await agent.containers.remove(runId);
    }
    await agent.containers[Symbol.asyncDispose]();
    await host[Symbol.asyncDispose]();
  });
  return agent;
}

test.serial.skipIf(Containers.missing)("in a shortage the agent kills only the run whose growth has caused it", async (t) => {
  const agent = await smallHost(t);
  const modest = await agent.start(160, 128, `${hold(128)}; wait`);
  const slightlyOver = await agent.start(32, 40, `${hold(40)}; wait`);
  const fill = (mebibytes) => `dd if=/dev/zero bs=1M count=${mebibytes} >> /dev/shm/file`;
  const greedy = await agent.start(32, 96, `${fill(96)}; ${READ_ORDER}; ${fill("$order")}; ${READ_ORDER}`);
  const { memRssBytes, memAnonBytes } = (await agent.containers.usage([greedy.runId])).get(greedy.runId);
  t.true(memRssBytes >= 80 * MIB && memAnonBytes < 32 * MIB, "resident memory includes shared memory");

  // The kernel may update the parent's statistics later than those of its children. An order based on them would exceed the limit.
  const host = groups.outerMemoryLimits().at(-1);
  const usedByRuns = () => [modest, slightlyOver, greedy].reduce((sum, { runId }) => sum + groups.usedMemory(runId), 0);
  await eventually(() => host.usedBytes() >= usedByRuns(), "the parent's statistics");
  greedy.order(HOST_MIB - 14 - Math.ceil(host.usedBytes() / MIB));
  t.like(await agent.runs.until(greedy.runId, "exited"), { killed: true, memoryShortage: true, memoryLimit: undefined });
  t.false(groups.hasOomKill(greedy.runId), "the kernel did not have to kill");
  for (const { runId } of [modest, slightlyOver]) t.like(await agent.containers.inspect(runId), { kind: "running" });
});

test.serial.skipIf(Containers.missing)(
  "the kernel kills the small processes of a run beyond its reservation before a large one within it",
  async (t) => {
    const agent = await smallHost(t);
    const modest = await agent.start(130, 128, `${hold(128)}; wait`);
    const last = "exec dd if=/dev/zero of=/dev/null bs=1G count=1";
    const greedy = await agent.start(32, 144, `${hold(16, 9)}; ${READ_ORDER}; ${hold(16, 9)}; ${READ_ORDER}; ${last}`);
    const scores = () => groups.processesIn(greedy.runId).map((pid) => Number(readFileSync(`/proc/${pid}/oom_score_adj`, "latin1")));
    await eventually(() => scores().includes(1000), "the ranking");

    // The allocation is faster than an agent that is down.
    await agent.containers[Symbol.asyncDispose]();
    greedy.order("more");
    await eventually(() => [greedy, modest].some(({ runId }) => groups.hasOomKill(runId)), "the OOM kill");
    greedy.order("last");
    await eventually(() => groups.processesIn(greedy.runId).length === 0, "the end of the run");
    await agent.open();
    t.like(await agent.runs.until(greedy.runId, "exited"), { status: 137, memoryShortage: true, memoryLimit: undefined });
    t.false(groups.hasOomKill(modest.runId));
  },
);

test.serial.skipIf(Containers.missing)("the kernel kills a sudden leak, and spares a larger run that is steady beyond its reservation", async (t) => {
  const agent = await smallHost(t);
  const database = await agent.start(32, 250, `${hold(250)}; wait`);
  const leak = await agent.start(32, 0, `touch ready; ${READ_ORDER}; exec dd if=/dev/zero of=/dev/null bs=1G count=1`);
  const scores = () => groups.processesIn(database.runId).map((pid) => Number(readFileSync(`/proc/${pid}/oom_score_adj`, "latin1")));
  await eventually(() => leak.has("ready") && scores().every((score) => score < 500), "the ranking");
  await agent.containers[Symbol.asyncDispose]();
  leak.order("grow");
  await eventually(() => [leak, database].some(({ runId }) => groups.hasOomKill(runId)), "the OOM kill");
  await agent.open();
  t.like(await agent.runs.until(leak.runId, "exited"), { memoryShortage: true });
  t.false(groups.hasOomKill(database.runId));
});
