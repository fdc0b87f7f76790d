/** The other end-to-end tests slow the masters' heartbeats down and skip their warm-up. This one runs what users run. */
import test from "ava";
import { compareEpochs } from "../../../src/util/base/epoch.ts";
import { ownCluster } from "../own-cluster.ts";
import { flaws, jobs, services } from "../traffic.ts";

const ETCD_DEFAULTS = { heartbeatMs: 100, electionMs: 1_000 };

test("with default settings, a killed leader is replaced and every task runs exactly once (2.9, I6, I8, I9)", async (t) => {
  const cluster = await ownCluster(t, { defaultTimings: true, etcd: ETCD_DEFAULTS });
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 4);
  const launching = jobs(cluster, scheduler, 30);
  await scheduler.updates.until("the first updates of the jobs", (updates) => updates.length > running.length + 5);
  const leader = await cluster.leader();
  const before = cluster.operator.leader!;

  await cluster.kill(leader);
  const after = await cluster.operator.nextLeader(before.epoch);

  t.true(compareEpochs(after.epoch, before.epoch) > 0);
  const ids = [...(await launching), ...(await jobs(cluster, scheduler, 4))];
  t.deepEqual(await flaws(cluster, scheduler, ids), []);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  leader.start();
  await cluster.whole();
});
