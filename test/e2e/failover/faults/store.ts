/** Members of the store are killed and frozen, all of it goes with all masters, and it runs full. */
import test from "ava";
import { compareEpochs } from "../../../../src/util/base/epoch.ts";
import { EtcdGateway } from "../../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../../support/time/eventually.ts";
import type { ProcessCluster } from "../../../support/clusters/process-cluster.ts";
import { flaws, jobs, launchThroughout, services } from "../../traffic.ts";
import { shared } from "./cluster.ts";

async function etcdLeader(cluster: ProcessCluster): Promise<number> {
  return eventually("an etcd leader", () => cluster.etcd.leader());
}

test.serial("an etcd follower is killed: launches go on under the same leader (I28)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const before = await cluster.leader();
  const victim = ((await etcdLeader(cluster)) + 1) % 3;
  const ids = await launchThroughout(cluster, scheduler, () => cluster.etcd.kill(victim));
  t.deepEqual(await flaws(cluster, scheduler, ids), []);
  t.is((await cluster.leader()).name, before.name);
});

test.serial("the etcd leader and the leading master are killed together: tasks do not notice, launches go on (I6, I9, 3.4)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 3);
  const [master, member] = [await cluster.leader(), await etcdLeader(cluster)];
  const ids = await launchThroughout(cluster, scheduler, async () => {
    await Promise.all([cluster.kill(master), cluster.etcd.kill(member)]);
    await cluster.leader();
  });
  t.deepEqual(await flaws(cluster, scheduler, ids), []);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
});

test.serial("without a quorum of etcd nothing is decided and nothing ends; with it, what was asked is done (I9, 3.6, 5.5)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 3);
  const [ending] = running as [string];
  const leader = await cluster.leader();
  const logged = leader.stderr.items.length;
  await Promise.all([cluster.etcd.kill(0), cluster.etcd.kill(1)]);
  const launching = jobs(cluster, scheduler, 6);
  let launched = false;
  void launching.then(() => (launched = true));
  // Longer than the lease: leadership is over, by the leader's own clock.
  await leader.logged("leadership ended", logged);
  t.false(launched);
  const status = await eventually("a status that names the lost quorum", async () => {
    const result = await cluster.command("status", "--timeout", "1s");
    return /Warning +etcd has no quorum .*has no etcd leader/.test(result.out) && result;
  });
  t.is(status.code, 2);
  cluster.witnesses.end(ending, 4);
  await cluster.witnesses.ended([ending]);
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
  await Promise.all([cluster.etcd.restart(0), cluster.etcd.restart(1)]);
  t.deepEqual(await flaws(cluster, scheduler, await launching), []);
  await scheduler.until(ending, "TASK_FAILED");
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
});

test.serial("an etcd member that is frozen, even the leader, delays at most (3.4, I28)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 3);
  for (const which of ["follower", "leader"]) {
    const leader = await etcdLeader(cluster);
    const member = which === "leader" ? leader : (leader + 1) % 3;
    await cluster.etcd.pause(member);
    t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 6)), [], which);
    await cluster.etcd.resume(member);
    t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 6)), [], which);
  }
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
});

test.serial("all of etcd and all masters are killed and come back: epochs grow; tasks, calls and updates go on (I1, I6, I9, 5.1)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 4);
  const [ending] = running as [string];
  const before = cluster.operator.leader!;
  await Promise.all([cluster.kill(...cluster.masters), ...[0, 1, 2].map((index) => cluster.etcd.kill(index))]);
  cluster.witnesses.end(ending, 5);
  await cluster.witnesses.ended([ending]);
  const launching = jobs(cluster, scheduler, 10);
  // Masters that start first wait for the store.
  const known = cluster.masters.map(({ stderr }) => stderr.items.length);
  for (const master of cluster.masters) master.start();
  await Promise.all(cluster.masters.map((master, index) => master.logged("etcd does not answer; trying again", known[index])));
  await Promise.all([0, 1, 2].map((index) => cluster.etcd.restart(index)));
  t.deepEqual(await flaws(cluster, scheduler, await launching), []);
  t.true(compareEpochs((await cluster.operator.nextLeader(before.epoch)).epoch, before.epoch) > 0);
  const failed = await scheduler.until(ending, "TASK_FAILED");
  t.regex(failed.message ?? "", /5/);
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
});

test.serial("a full store makes the cluster read-only, not headless: tasks go on, launches resume with the space (3.5, 2.13, I9)", async (t) => {
  const cluster = shared();
  const gateway = new EtcdGateway(cluster.etcd);
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 3);
  const [ending] = running as [string];
  await gateway.fill("elsewhere/");
  const launching = jobs(cluster, scheduler, 4);
  cluster.witnesses.end(ending, 6);
  const before = cluster.operator.leader!;
  await eventually("a warning", async () => (await cluster.operator.status()).warnings.some((warning) => /space/.test(warning)));
  t.is(cluster.operator.leader!.name, before.name);
  t.is((await cluster.operator.tasks()).tasks.length, running.length);

  // Nobody can write, but somebody can lead (2.4).
  const leader = await cluster.leader();
  await cluster.kill(leader);
  const after = await cluster.operator.nextLeader(before.epoch);
  t.not(after.name, leader.name);
  t.is((await cluster.operator.tasks()).tasks.length, running.length);
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);

  await gateway.makeRoom("elsewhere/");
  t.deepEqual(await flaws(cluster, scheduler, await launching), []);
  await scheduler.until(ending, "TASK_FAILED");
  t.deepEqual(await cluster.witnesses.disturbed(running.slice(1)), []);
  // A missing master is a warning too.
  leader.start();
  await eventually("a status without warnings", async () => (await cluster.operator.status()).warnings.length === 0);
});
