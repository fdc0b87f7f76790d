/** A rolling upgrade from the built checkout in EARLIER_RELEASE, in which leaders crash while the versions are mixed (5.3, 13.1). */
import { resolve } from "node:path";
import test from "ava";
import { ownCluster } from "../e2e/own-cluster.ts";
import { flaws, jobs, services } from "../e2e/traffic.ts";
import { mesarch } from "../support/clusters/mesarch-process.ts";
import { missingUnless } from "../support/prerequisites.ts";

const checkout = process.env["EARLIER_RELEASE"];
const Earlier = { missing: missingUnless(checkout !== undefined, "a built checkout of an earlier release in EARLIER_RELEASE") };

test.skipIf(Earlier.missing)("leaders of both releases take over agents of both, with crashes and kills during the failover", async (t) => {
  const cluster = await ownCluster(t, { masters: 2, etcd: { members: 1 }, program: [resolve(checkout, "dist/src/cli/main.js")] });
  await using scheduler = await cluster.scheduler();
  const startOnEachAgent = async () => (await Promise.all(cluster.agents.map(({ name }) => services(cluster, scheduler, 1, name)))).flat();
  const upgrade = async (daemon) => {
    await daemon.end("SIGTERM");
    daemon.program = mesarch;
    daemon.start();
    await cluster.whole();
  };
  const bystanders = await startOnEachAgent();
  await upgrade(cluster.masters[0]);
  await upgrade(cluster.agents[0]);

  for (const [leader, successor] of [cluster.masters.toReversed(), cluster.masters]) {
    const [crashing, killed] = [await startOnEachAgent(), await startOnEachAgent()];
    t.is((await cluster.leader()).name, leader.name);
    leader.pause();
    for (const id of crashing) cluster.witnesses.end(id, 1);
    await cluster.witnesses.ended(crashing);
    await cluster.kill(leader);
    await Promise.all(killed.map((id) => scheduler.kill(id)));
    await scheduler.untilAll(crashing, "TASK_FAILED");
    await scheduler.untilAll(killed, "TASK_KILLED");
    t.is((await cluster.leader()).name, successor.name);
    leader.start();
    await cluster.whole();
  }

  await upgrade(cluster.masters[1]);
  await upgrade(cluster.agents[1]);
  t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 4)), []);
  t.deepEqual(await cluster.witnesses.disturbed(bystanders), []);
});
