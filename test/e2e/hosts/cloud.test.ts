/** Real masters and agents with a mock of Compute Engine's metadata server on loopback. */
import test from "ava";
import { commandTask } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { MockMetadata } from "../../support/fakes/cloud-metadata.ts";
import { ownCluster } from "../own-cluster.ts";

test("17.7 an agent that is preempted while no master runs drains itself, and is offered again after its host restarts", async (t) => {
  await using metadata = await MockMetadata.start("gce");
  const flags = ["--cloud=gce", `--cloud-metadata-url=${metadata.url}`];
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, masterFlags: flags, agentFlags: flags });
  const [[master], [agent]] = [cluster.masters, cluster.agents];
  t.like(await master.logged("read the instance metadata"), { zone: "europe-west1-b", type: "e2-medium" });
  const scheduler = await cluster.scheduler({ name: "web" });
  await scheduler.launch([commandTask({ id: "before", command: "sleep 600" })]);
  await scheduler.until("before", "TASK_RUNNING");
  const [offer] = scheduler.events.items.find(({ type }) => type === "offers").offers;
  t.like(offer.domain.faultDomain, { region: { name: "europe-west1" }, zone: { name: "europe-west1-b" } });
  t.is(offer.attributes.find(({ name }) => name === "instance_type").text.value, "e2-medium");

  await cluster.kill(master);
  metadata.set("preempted", "TRUE");
  await agent.logged(/about to stop this host/);
  master.start();
  t.is((await scheduler.until("before", "TASK_KILLED")).reason, Reason.REASON_AGENT_DRAINING);

  await cluster.kill(agent);
  metadata.set("preempted", "FALSE");
  agent.start();
  await scheduler.launch([commandTask({ id: "after", command: "true" })]);
  await scheduler.until("after", "TASK_FINISHED");
});
