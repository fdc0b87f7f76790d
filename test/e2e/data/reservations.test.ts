/** Reservations and volumes on real processes, through the operators' APIs: a failover, a changed agent, and the loss of etcd. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { OperationState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { create, destroy, reserve, reserved, volume } from "../../core/master/operations/builders.ts";
import { loseData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type Agent, ProcessCluster } from "../../support/clusters/process-cluster.ts";
import "../../support/hosts/host-programs.ts";

const DISK = { name: "disk", type: "SCALAR", scalar: { value: 10 }, role: "db", reservation: {} };
const VOLUME = { ...DISK, disk: { persistence: { id: "data" }, volume: { container_path: "data", mode: "RW" } } };

async function reservationsOn({ operator }: ProcessCluster): Promise<string> {
  const total = Resources.fromMesos((await operator.agents())[0]!.total);
  return total.ok ? total.value.dynamic().toString() : total.error;
}

function untilFinished({ operator }: ProcessCluster): Promise<unknown> {
  return eventually("no pending operation", async () => (await operator.operations()).length === 0);
}

test("15.3, 15.5, 15.7 a volume's data outlasts the leader, a changed agent and the loss of etcd, and only DESTROY removes it", async (t) => {
  const [agentPort, ...httpPorts] = (await freePorts(3)) as [number, number, number];
  await using cluster = await ProcessCluster.start({
    masters: 2,
    agents: 1,
    etcd: { members: 1 },
    httpPorts,
    agentFlags: [`--http-port=${agentPort}`],
  });
  const { operator } = cluster;
  const [agent] = cluster.agents as readonly [Agent];
  const { id } = (await operator.agents())[0]!;
  const post = async (path: string, form: Record<string, string>): Promise<number> => {
    const port = httpPorts[cluster.masters.indexOf(await cluster.leader())]!;
    return (await fetch(`http://127.0.0.1:${port}${path}`, { method: "POST", body: new URLSearchParams({ slaveId: id, ...form }) })).status;
  };

  t.is(await post("/reserve", { resources: JSON.stringify([DISK]) }), 202);
  t.is(await post("/create-volumes", { volumes: JSON.stringify([VOLUME]) }), 202);
  t.is(await post("/unreserve", { resources: JSON.stringify([DISK]) }), 409);
  t.is(await post("/destroy-volumes", { volumes: "[" }), 400);
  await untilFinished(cluster);
  const file = join(agent.workDirectory, "volumes/roles/db/data", "rows");
  writeFileSync(file, "one");
  const state = (await (await fetch(`http://127.0.0.1:${agentPort}/state`)).json()) as object;
  t.like(state, { reserved_resources_full: { db: [{ disk: { persistence: { id: "data" } } }] } });

  // The leader dies after the commit, and before the agent has read the operation.
  agent.pause();
  const request = reserve([reserved("cpus", 1)], "request");
  const { uuid } = await operator.applyOperation(id, request);
  await cluster.kill(await cluster.leader());
  agent.resume();
  t.is((await operator.applyOperation(id, request)).uuid, uuid);
  await untilFinished(cluster);
  const expected = 'cpus(db dynamic):1;disk(db dynamic)[volume "data"]:10';
  t.is(await reservationsOn(cluster), expected);

  await cluster.kill(agent);
  await eventually("a disconnected agent", async () => !(await operator.agents())[0]!.connected);
  const refused = operator.applyOperation(id, reserve([reserved("mem", 1)]), { timeoutMs: 5_000 });
  await t.throwsAsync(refused, { code: "timed_out", message: /is not connected/ });
  const known = agent.stderr.items.length;
  const { code } = await agent.start(["--resources=cpus:4;mem:64;disk:5"]).exited;
  t.not(code, 0);
  t.regex(agent.stderr.items.slice(known).join("\n"), /must include disk:10.*previous --resources/);

  // Masters that start load the operations from etcd.
  await cluster.kill(...cluster.masters);
  for (const master of cluster.masters) master.start();
  await eventually("a leader", () =>
    operator.status().then(
      () => true,
      () => false,
    ),
  );
  t.is((await operator.applyOperation(id, request)).uuid, uuid);

  const { clusterId } = await operator.status();
  await cluster.kill(...cluster.masters);
  await loseData(cluster.etcd);
  const endpoints = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
  t.is((await cluster.command("registry", "restore", endpoints, "--empty", `--cluster=${clusterId}`, "--yes")).code, 0);
  for (const master of cluster.masters) master.start();
  agent.start(["--resources=cpus:2;mem:64;disk:20", "--attributes=rack:new", "--hostname=renamed"]);
  await cluster.whole();
  t.like(await operator.agents(), [{ id, record: { info: { hostname: "renamed", attributes: [{ name: "rack" }] } } }]);
  t.deepEqual([await reservationsOn(cluster), readFileSync(file, "utf8")], [expected, "one"]);
  await untilFinished(cluster);
  t.like(await operator.applyOperation(id, request), { uuid, state: OperationState.OPERATION_FINISHED });

  await t.throwsAsync(operator.applyOperation(id, create([volume("data", 10)])), { code: "conflict" });
  await operator.applyOperation(id, destroy([volume("data", 10)]));
  await operator.applyOperation(id, create([volume("data", 10)]));
  await untilFinished(cluster);
  t.deepEqual([existsSync(file), existsSync(join(file, ".."))], [false, true]);
});
