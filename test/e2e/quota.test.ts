/** Quota, weights and revocable resources with real masters, agents and etcd, through the command line, the SDK and the Mesos endpoints. */
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { commandTask } from "../../src/sdk/index.ts";
import { eventually } from "../support/time/eventually.ts";
import type { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { ownCluster } from "./own-cluster.ts";

const sleeper = (id: string, cpus: number): ReturnType<typeof commandTask> => commandTask({ id, cpus, command: "sleep 600" });

/** Returns everything that a successful command prints. */
async function run(cluster: ProcessCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`mesarch ${args.join(" ")}: exit ${code}: ${err}`);
  return out + err;
}

function untilExplained(cluster: ProcessCluster, frameworkId: string, why: RegExp): Promise<unknown> {
  return eventually(String(why), async () => why.test(await run(cluster, "framework", "offers", frameworkId)));
}

test.serial("16.4 a limit and a guarantee hold when the leader is killed together with the agent that runs the tasks", async (t) => {
  const cluster = await ownCluster(t, { masters: 2, etcd: { members: 1 }, resources: "cpus:4;mem:1024" });
  const [busy, idle] = cluster.agents;
  const batch = await cluster.scheduler({ name: "batch", roles: ["eng/batch"] });
  await batch.launch([sleeper("first", 2)], { on: busy!.name });
  await batch.until("first", "TASK_RUNNING");
  await run(cluster, "quota", "set", "eng", "--limit", "cpus:2;mem:1GiB");
  await run(cluster, "quota", "set", "db", "--guarantee", "cpus:3");

  await cluster.kill(await cluster.leader(), busy!);
  const second = batch.launch([sleeper("second", 1)]);
  await untilExplained(cluster, batch.id, new RegExp(`${idle!.name} +eng/batch +the quota limit of role eng allows no more cpus`));
  t.deepEqual(batch.states("second"), []);
  t.regex(await run(cluster, "quota", "list"), /^db +cpus:3 +- +cpus:0\neng +- +cpus:2;mem:1024 +cpus:2;mem:32$/m);

  // The guarantee leaves one of the four connected cpus.
  await run(cluster, "quota", "remove", "eng");
  await second;
  await batch.until("second", "TASK_RUNNING");
  await untilExplained(cluster, batch.id, /the quota guarantee of role db holds back its free cpus/);
  const db = await cluster.scheduler({ name: "db", roles: ["db"] });
  await db.launch([sleeper("guaranteed", 3)]);
  await db.until("guaranteed", "TASK_RUNNING");
});

test.serial("16.7 the Mesos endpoints manage quota, and a task runs on revocable resources beyond a limit", async (t) => {
  const httpPorts = await freePorts(1);
  const options = {
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    httpPorts,
    resources: "cpus:2;mem:1024",
    agentFlags: ["--revocable-resources=cpus:3"],
  };
  const cluster = await ownCluster(t, options);
  const http = (method: string, path: string, body?: object): Promise<Response> =>
    fetch(`http://127.0.0.1:${httpPorts[0]}${path}`, {
      method,
      ...(body && { headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) }),
    });
  const json = async (path: string, body?: object): Promise<any> => (await http(body ? "POST" : "GET", path, body)).json();
  const cpus = (value: number): object => ({ name: "cpus", type: "SCALAR", scalar: { value } });
  const events = cluster.cli("events", "--follow", "--snapshot");
  await events.stdout.until("the snapshot", (lines) => lines.length > 0);

  t.is((await http("POST", "/quota", { role: "a/b", guarantee: [cpus(3)] })).status, 409);
  t.is((await http("POST", "/quota", { role: "a/b", guarantee: [cpus(1)] })).status, 200);
  const status = await json("/quota");
  t.like(status, {
    infos: [{ role: "a/b", guarantee: [cpus(1)] }],
    configs: [{ role: "a/b", guarantees: { cpus: { value: 1 } }, limits: { cpus: { value: 1 } } }],
  });
  t.deepEqual((await json("/api/v1", { type: "GET_QUOTA" })).get_quota.status, status);
  t.is((await http("DELETE", "/quota/a/b")).status, 200);
  const update = { type: "UPDATE_QUOTA", update_quota: { quota_configs: [{ role: "spare", limits: { cpus: { value: 0 } } }] } };
  t.is((await http("POST", "/api/v1", update)).status, 200);
  await events.stdout.until("the change", (lines) => lines.some((line) => /quota +spare +guarantee none +limit cpus:0/.test(line)));

  const scheduler = await cluster.scheduler({ name: "spare", roles: ["spare"], capabilities: ["REVOCABLE_RESOURCES"] });
  await scheduler.launch([commandTask({ id: "t", command: "sleep 600", cpus: 3, revocable: ["cpus"] })]);
  await scheduler.until("t", "TASK_RUNNING");
  await run(cluster, "weight", "set", "spare", "2.5");
  t.like((await json("/roles")).roles, [{ name: "spare", weight: 2.5, quota: { limit: { cpus: 0 }, consumed: { cpus: 0, mem: 32 } } }]);
  t.regex(await run(cluster, "role", "list"), /^spare +2.5 +1 +cpus:3;mem:32 +- +- +cpus:0$/m);
  t.like(await json("/metrics/snapshot"), {
    "master/cpus_total": 2,
    "master/cpus_revocable_used": 3,
    "allocator/mesos/quota/roles/spare/resources/cpus/limit": 0,
  });
  const misspelled = await cluster.command("quota", "set", "spare", "--limit", "cpu:4");
  t.is(misspelled.code, 4);
  t.regex(misspelled.err, /"cpu" is not cpus, mem, disk or gpus/);
});
