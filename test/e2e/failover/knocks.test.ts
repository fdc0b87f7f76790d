/** A new leader serves the agents with news before hundreds of idle ones (5.3). */
import test from "ava";
import { SimulatedAgents } from "../../../scripts/bench/processes/simulated-agents.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ownCluster } from "../own-cluster.ts";
import { services } from "../traffic.ts";

const IDLE_AGENTS = 200;

test("5.3 after a leader has hung, the sessions for a task's crash and for a kill open first, and all agents follow", async (t) => {
  // One standby is no majority, so it takes over only when the test kills the leader.
  const masterFlags = ["--log-level=debug", "--lease-ttl=60s"];
  const cluster = await ownCluster(t, { masters: 2, etcd: { members: 1 }, masterFlags, startAgents: false });
  await using idle = new SimulatedAgents({ masters: cluster.addresses, count: IDLE_AGENTS, light: true });
  await eventually("the idle agents are connected", () => idle.counts.confirmed === IDLE_AGENTS && idle.counts.links === 2 * IDLE_AGENTS);
  // The real agents connect last, so their turn in the background would come last.
  const [first, second] = cluster.agents.map((agent) => agent.start());
  await using scheduler = await cluster.scheduler();
  const [crashing, bystander] = await services(cluster, scheduler, 2, first.name);
  const [killed] = await services(cluster, scheduler, 1, second.name);
  const leader = await cluster.leader();
  const standby = cluster.masters.find((master) => master !== leader);

  second.pause();
  await scheduler.kill(killed);
  leader.pause();
  cluster.witnesses.end(crashing, 1);
  const lastKnock = () => standby.log.findLast(({ msg, address }) => msg === "an agent knocks" && address === first.address);
  await eventually("the standby has received a knock", () => lastKnock()?.hasNews === true);
  await cluster.kill(leader);
  await scheduler.until(crashing, "TASK_FAILED");
  second.resume();
  await scheduler.until(killed, "TASK_KILLED");

  await eventually("all agents are confirmed", async () => (await cluster.operator.status()).agentsConfirmed === IDLE_AGENTS + 2);
  const opened = standby.log.filter(({ msg }) => msg.startsWith("opening an agent's session")).map(({ address }) => address);
  t.deepEqual(opened.slice(0, 2).sort(), [first.address, second.address].sort());
  await eventually("the knock is withdrawn", () => lastKnock().hasNews === false);
  t.deepEqual(await cluster.witnesses.disturbed([bystander]), []);
  t.deepEqual(scheduler.disorder(), []);
});
