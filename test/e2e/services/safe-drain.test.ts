/** `mesarch agent drain` and `mesarch maintenance` with the services framework on a real cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runCliOnTerminal } from "../../support/cli-in-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";

const VOLUME = { container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 8 } }] } };
const SPREAD = { instances: 2, constraints: [["hostname", "UNIQUE"]] };

let cluster, services;

test.before(async () => {
  cluster = await ProcessCluster.start({ masters: 2, agents: 2, etcd: { members: 1 }, resources: "cpus:4;mem:4096;disk:4096" });
  services = await startServices(cluster);
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const instancesOf = async (id) => (await (await fetch(`${services.url}/mesarch/v1/services/${id}`)).json()).instances;
const drain = (...args) => cluster.command("agent", "drain", ...args);
const progress = (agentId) => cluster.operator.maintenance.agent(agentId);

async function apply(t, id, fields) {
  const path = join(cluster.directory, "definition.json");
  writeFileSync(path, JSON.stringify({ id, cmd: "exec sleep 3600", cpus: 0.1, mem: 32, portDefinitions: [], ...fields }));
  t.like(await cluster.command("service", "apply", path), { code: 0 });
  return instancesOf(id);
}

const drainOnTerminal = (answer, ...args) => runCliOnTerminal(cluster.addresses, answer, "agent", "drain", ...args);

test.serial("a drain names the services that have no room elsewhere, and asks only on a terminal", async (t) => {
  const [{ agentId }] = await apply(t, "stateless/movable", {});
  await apply(t, "stateless/everywhere", SPREAD);
  const declined = await drainOnTerminal("\n", agentId, "--no-safe");
  t.regex(declined.err, /everywhere would have 1 of 2 ready, and needs 2.*hostname:UNIQUE allows no further instance[^]*\[y\/N\]/);
  t.notRegex(declined.err, /movable/);
  t.regex((await drainOnTerminal("n\n", agentId, "--deadline=0s")).err, /movable would have 0 of 1/);
  t.deepEqual([declined.code, (await progress(agentId)).drain], [4, undefined]);
  t.like(await drainOnTerminal("y\n", agentId, "--deadline=2min", "--no-wait"), { code: 0 });
  const scripted = await drain(agentId, "--deadline=0s");
  t.is(scripted.code, 0);
  t.regex(scripted.err, /everywhere would have/);
  t.like(await cluster.command("service", "remove", "stateless"), { code: 0 });
  await cluster.operator.setAgentActive(agentId, true);
});

test.serial("a single instance on a volume is named, and a safe drain stops it only on request", async (t) => {
  const [{ agentId, host, taskId }] = await apply(t, "db", VOLUME);
  for (const [code, ...args] of [
    [0, "maintenance", "add", host],
    [4, "maintenance", "down", host],
    [4, "agent", "drain", host],
    [4, "agent", "drain", host, "--safe", "--deadline=1s"],
  ]) {
    const result = await cluster.command(...args);
    t.like(result, { code });
    t.regex(result.err, /\/db would have 0 of 1 ready.*can never move/);
  }
  await eventually("the framework declines", async () => (await progress(agentId)).frameworks[0].response?.accepted === false);
  t.like(await instancesOf("db"), [{ taskId, isReady: true }]);
  t.like(await drain(host, "--stop-immovable"), { code: 0 });
  await cluster.operator.maintenance.remove([host]);
  t.like(await cluster.command("service", "remove", "db"), { code: 0 });
  await cluster.operator.setAgentActive(agentId, true);
});

test.serial("a second safe drain waits for the first replica, through an outage of the framework and a failover", async (t) => {
  const [first, second] = await apply(t, "store", { ...VOLUME, ...SPREAD });
  t.like(await drain(first.agentId, "--safe"), { code: 0 });
  await cluster.kill(services.process);
  const started = await drain(second.agentId, "--safe", "--deadline=0s", "--no-wait");
  t.is(started.code, 0);
  t.regex(started.err, /cannot check the capacity of services/);
  await cluster.kill(await cluster.leader());
  services = await startServices(cluster);
  await eventually("the framework declines", async () => (await progress(second.agentId)).frameworks[0].response?.accepted === false);
  t.like((await instancesOf("store"))[1], { taskId: second.taskId, isReady: true });
  await cluster.operator.setAgentActive(first.agentId, true);
  await eventually("the second agent is drained", async () => (await progress(second.agentId)).drain.drained);
  t.like(await instancesOf("store"), [{ isReady: true }]);
});
