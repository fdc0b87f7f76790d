/** Tasks survive when their agent is killed, duplicated or copied, or has a corrupt journal or a full disk. */
import { execFileSync } from "node:child_process";
import { watch } from "node:fs";
import { mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { exitStatus } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { Agent } from "../../support/clusters/process-cluster.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { sharedCluster } from "../shared-cluster.ts";
import { flaws, jobs, newIds, services } from "../traffic.ts";

/** The second agent's disk, which tests fill up. */
const disk = SmallDisk.missing ? undefined : await SmallDisk.mount(6);
const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agents-"));
if (disk !== undefined) await symlink(disk.directory, join(workDirectory, "agent-2"));
const shared = sharedCluster({ masters: 1, etcd: { members: 1 }, masterFlags: ["--launch-resend=1s"], workDirectory });
test.after.always("unmount the disk", async () => {
  await disk?.[Symbol.asyncDispose]();
  await rm(workDirectory, { recursive: true });
});

test.serial(
  "tasks survive an agent restart; exits during the downtime are reported with their codes, and kills are applied (I10, I11, I17, 6.4, 8.4)",
  async (t) => {
    const cluster = shared();
    const [agent] = cluster.agents as readonly [Agent];
    await using scheduler = await cluster.scheduler();
    const [succeeding, failing, killed, staying] = (await services(cluster, scheduler, 4, agent.name)) as [string, string, string, string];
    await cluster.kill(agent);
    cluster.witnesses.end(succeeding);
    cluster.witnesses.end(failing, 7);
    await cluster.witnesses.ended([succeeding, failing]);
    await scheduler.kill(killed);
    t.true(cluster.witnesses.runs(killed));
    t.deepEqual(scheduler.states(failing), ["TASK_RUNNING"]);
    agent.start();
    t.is(exitStatus(await scheduler.until(succeeding, "TASK_FINISHED")), 0);
    t.is(exitStatus(await scheduler.until(failing, "TASK_FAILED")), 7);
    await scheduler.until(killed, "TASK_KILLED");
    t.deepEqual(await cluster.witnesses.disturbed([staying]), []);
    t.deepEqual(scheduler.states(staying), ["TASK_RUNNING"]);
    t.deepEqual(scheduler.disorder(), []);
    t.deepEqual(scheduler.failedCalls, []);
  },
);

test.serial("each launch runs exactly once if the agent is killed at its nth journal write (I6, I8, 6.1, 6.3, 8.3)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const ids: string[] = [];
  for (const round of [1, 2, 3, 4, 6, 8]) {
    const some = newIds("job", 4);
    ids.push(...some);
    for (const id of some) cluster.witnesses.end(id);
    let writes = 0;
    const journal = watch(join(agent.workDirectory, "journal"), () => {
      writes += 1;
      if (writes === round) agent.kill("SIGKILL");
    });
    // The agent may be killed before its offer is used, so the launch may need the restart.
    const launched = scheduler.launch(
      some.map((id) => cluster.witnesses.task(id)),
      { on: agent.name },
    );
    // Concurrent records are batched into one write, so there may be fewer than `round` writes.
    let exited = false;
    void scheduler.untilAll(some, "TASK_FINISHED").then(
      () => exited || agent.kill("SIGKILL"),
      () => {},
    );
    await agent.exited;
    exited = true;
    journal.close();
    agent.start();
    await launched;
    await cluster.whole();
  }
  t.deepEqual(await flaws(cluster, scheduler, ids), []);
});

test.serial("a kill ends its task within the grace period and affects no other task (I11, 6.4)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 2);
  const [gentle] = (await services(cluster, scheduler, 1)) as [string];
  await scheduler.kill(gentle);
  t.is(exitStatus(await scheduler.until(gentle, "TASK_KILLED")), 143);
  t.is(cluster.witnesses.signals(gentle), 1);

  const [stubborn] = newIds("stubborn", 1) as [string];
  await scheduler.launch([cluster.witnesses.task(stubborn, { stubborn: true })]);
  await scheduler.until(stubborn, "TASK_RUNNING");
  await cluster.witnesses.started([stubborn]);
  const killedAt = performance.now();
  await scheduler.kill(stubborn, 4_000);
  t.is(exitStatus(await scheduler.until(stubborn, "TASK_KILLED")), 137);
  t.true(performance.now() - killedAt >= 4_000);
  t.is(cluster.witnesses.signals(stubborn), 1);
  t.false(cluster.witnesses.runs(stubborn));
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  t.deepEqual(scheduler.disorder(), []);
});

test.serial("a second agent on the same work directory is rejected and disturbs nothing (8.1)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 1, agent.name);
  const [port] = await freePorts(1);
  const second = cluster.agent("agent-1b", port!, agent.workDirectory).start();
  t.not((await second.exited).code, 0);
  t.regex(second.stderr.items.join("\n"), /another agent uses the work directory[^]*its own work directory/);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  await cluster.whole();
});

test.serial("an agent started on a copy of a running agent's work directory is rejected and kills no task (8.6)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 2, agent.name);
  const copied = join(cluster.directory, "copied");
  // The copy fails if the agent removes the run of an earlier test meanwhile.
  await eventually("a complete copy", async () => {
    await rm(copied, { recursive: true, force: true });
    return execFileSync("cp", ["-RPp", agent.workDirectory, copied]);
  });
  const [port] = await freePorts(1);
  const copy = cluster.agent("agent-1", port!, copied).start();
  t.not((await copy.exited).code, 0);
  t.regex(copy.stderr.items.join("\n"), /another agent has this identity: .* is running at/);
  t.true(agent.running);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  await cluster.whole();
  t.is((await cluster.operator.agents()).length, 2);
});

test.serial("a corrupt journal stops the agent with an explanation; its tasks keep running and are recovered after a repair (8.3)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 2, agent.name);
  await cluster.kill(agent);
  const path = join(agent.workDirectory, "journal");
  const intact = await readFile(path);
  const damaged = Buffer.from(intact);
  // Within the second record, long before the torn end that a crash may leave.
  for (let at = 100; at < 140; at += 1) damaged[at] = damaged[at]! ^ 0xff;
  await writeFile(path, damaged);
  agent.start();
  t.not((await agent.exited).code, 0);
  t.regex(agent.stderr.items.join("\n"), /journal is damaged[^]*The tasks of this host keep running/);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  await writeFile(path, intact);
  agent.start();
  await cluster.whole();
  cluster.witnesses.end(running[0]!);
  await scheduler.until(running[0]!, "TASK_FINISHED");
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
});

test.serial.skipIf(SmallDisk.missing)(
  "on a full disk, tasks keep running and report exit codes, and launches are rejected with a reason until space is freed (6.1, 8.3, I9)",
  async (t) => {
    const cluster = shared();
    const [, agent] = cluster.agents as readonly [Agent, Agent];
    await using scheduler = await cluster.scheduler();
    const running = await services(cluster, scheduler, 3, agent.name);
    const [ending] = running as [string];
    t.teardown(() => disk!.makeRoom());
    await disk!.fill();

    const [unstartable, refused] = newIds("refused", 2) as [string, string];
    await scheduler.launch([cluster.witnesses.task(unstartable)], { on: agent.name });
    t.regex((await scheduler.until(unstartable, "TASK_DROPPED")).message ?? "", /^Could not be started: .*no space left on device/);
    // The journal has reserved space for task records. Once that is used up, the agent accepts no more tasks.
    for (const id of newIds("large", 2)) {
      await scheduler.launch([{ ...cluster.witnesses.task(id), data: Buffer.alloc(400 * 1024) }], { on: agent.name });
      await scheduler.until(id, "TASK_DROPPED");
    }
    await scheduler.launch([cluster.witnesses.task(refused)], { on: agent.name });
    const { message, reason } = await scheduler.until(refused, "TASK_DROPPED");
    t.is(message, "The disk of the agent's work directory is full, so it accepts no new tasks");
    t.is(reason, TaskStatus_Reason.REASON_CONTAINER_LAUNCH_FAILED);
    t.is((await agent.logged(/journal/)).level, "error");
    cluster.witnesses.end(ending, 5);
    t.is(exitStatus(await scheduler.until(ending, "TASK_FAILED")), 5);
    for (const id of [unstartable, refused]) t.deepEqual(cluster.witnesses.starts(id), []);
    t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);

    await disk!.makeRoom();
    await agent.logged("the journal is writable again");
    t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 4, agent.name)), []);
    t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
  },
);

test.serial.skipIf(SmallDisk.missing)(
  "an agent that starts on a full disk follows the leader, keeps its tasks, and gets no new ones until space is freed (8.1, 8.3, 8.21, I2, I9)",
  async (t) => {
    const cluster = shared();
    const [, agent] = cluster.agents as readonly [Agent, Agent];
    const [master] = cluster.masters;
    await using scheduler = await cluster.scheduler();
    const running = await services(cluster, scheduler, 3, agent.name);
    const [ending] = running as [string];
    await cluster.kill(agent);
    t.teardown(() => disk!.makeRoom());
    await disk!.fill();
    agent.start();
    // Also restart the leader, so that the agent has to store a new epoch.
    await cluster.kill(master!);
    master!.start();
    await cluster.whole();
    t.deepEqual(await cluster.witnesses.disturbed(running), []);
    await eventually("a host that takes no tasks", async () => (await cluster.operator.status()).faults?.impairedHosts.length === 1);
    t.regex((await cluster.command("status")).out, /gets no new tasks, because its agent cannot write its journal/);
    for (let count = 0; count < 4; count += 1) t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 1)), []);
    const launching = jobs(cluster, scheduler, 2, agent.name);
    cluster.witnesses.end(ending, 5);
    await cluster.witnesses.ended([ending]);
    t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);

    await disk!.makeRoom();
    t.is(exitStatus(await scheduler.until(ending, "TASK_FAILED")), 5);
    t.deepEqual(await flaws(cluster, scheduler, [...(await launching), ...(await jobs(cluster, scheduler, 4, agent.name))]), []);
    t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
  },
);
