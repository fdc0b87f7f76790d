/** For each placement rule, the real master's offers and preemption agree with the forecast of a dry run. */
import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../../../src/core/model/network/cluster-network.ts";
import { fromMilliseconds } from "../../../../../src/core/model/duration.ts";
import { SMALL, start } from "../../api/with-master.ts";

const MINUTE = 60_000;
const REMOTE = { region: "us" };
const NO_NETWORK = { [NO_NETWORK_ATTRIBUTE]: "true" };
const volume = (type: string) => ({ container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { type, size: 8 } }] } });

/** The service must get the only agent, or stay off it, both when the agent is empty and when a batch task fills it. */
async function agree(t, { attributes, windowInMs, fields = {} }, isAdmitted: boolean): Promise<void> {
  for (const isFull of [false, true]) {
    const { cluster, deploy, dryRun } = start([{ ...SMALL, attributes }]);
    cluster.run(0);
    // This constraint admits every region, and the batch task ignores maintenance.
    if (isFull) deploy({ id: "filler", cpus: 1.5, priority: "batch", everyHost: true, constraints: [["@region", "UNLIKE", "none"]] });
    const fillers = cluster.liveTasks();
    t.is(fillers.length, Number(isFull));
    if (windowInMs !== undefined) cluster.scheduleMaintenance(cluster.agents[0], { start: fromMilliseconds(cluster.now + windowInMs) });
    const warnings = await dryRun({ cpus: 1, ...fields });
    deploy({ cpus: 1, ...fields });
    const seen = {
      fitsInTrial: !warnings.some((warning) => warning.includes("would wait")),
      runs: cluster.liveTasks("/web").length === 1,
      preempts: fillers.some(({ killedAt }) => killedAt !== undefined),
    };
    t.deepEqual(seen, { fitsInTrial: isAdmitted, runs: isAdmitted, preempts: isFull && isAdmitted });
  }
}

test("a constraint that is met", agree, { attributes: { rack: "a" }, fields: { constraints: [["rack", "IS", "a"]] } }, true);
test("a constraint that is not met", agree, { attributes: { rack: "b" }, fields: { constraints: [["rack", "IS", "a"]] } }, false);
test("the masters' region", agree, { attributes: { region: "home" } }, true);
test("a remote region", agree, { attributes: REMOTE }, false);
test("a remote region that a constraint names", agree, { attributes: REMOTE, fields: { constraints: [["@region", "IS", "us"]] } }, true);
test("an agent without the cluster network", agree, { attributes: NO_NETWORK, fields: { networks: [{ name: "cluster" }] } }, false);
test("an agent without the cluster network, for a service that needs none", agree, { attributes: NO_NETWORK }, true);
test("a distant maintenance window", agree, { windowInMs: 60 * MINUTE }, true);
test("a maintenance window within the lead time", agree, { windowInMs: 2 * MINUTE }, false);
test("a new volume on the root disk", agree, { fields: volume("root") }, true);
test("a new volume on a disk that the agent lacks", agree, { fields: volume("mount") }, false);
test("everyHost in a remote region", agree, { attributes: REMOTE, fields: { everyHost: true } }, false);
test("everyHost during a maintenance window", agree, { windowInMs: 0, fields: { everyHost: true } }, true);

test("after scaling, the explanation divides the new number of instances among the groups", async (t) => {
  const { cluster, deploy, view } = start([{ ...SMALL, attributes: { rack: "a" } }]);
  for (const instances of [2, 6]) deploy({ mem: 400, instances, constraints: [["rack", "GROUP_BY", "2"]] }, { force: true });
  t.is(cluster.liveTasks().length, 2);
  t.like((await view()).waiting, [{ causes: [{ code: "in_use" }] }]);
});

test("a loopback port belongs to one project on each host, and another project waits for it", async (t) => {
  const { cluster, deploy, call } = start([SMALL]);
  const relaying = (id, port) => ({ id, cpus: 0.1, container: { docker: { image: "app" } }, loopbackPorts: [{ port, service: "db" }] });
  const ports = { "/shop/app": 5432, "/shop/worker": 5432, "/blog/other": 5433 };
  for (const [id, port] of Object.entries(ports)) deploy(relaying(id, port));
  deploy(relaying("/blog/app", 5432));
  t.deepEqual([cluster.liveTasks().length, cluster.liveTasks("/blog/app").length], [3, 0]);
  t.regex(JSON.stringify(await call("GET /mesarch/v1/services/blog/app")), /port 5432 at localhost leads to another project/);
  for (const id of ["/shop/app", "/shop/worker"]) deploy({ ...relaying(id, 5432), instances: 0 }, { force: true });
  cluster.run(2 * MINUTE);
  t.is(cluster.liveTasks("/blog/app").length, 1);
});

test("projects share a host if their loopback ports have different addresses, unless both are localhost", (t) => {
  const { cluster, deploy } = start([SMALL]);
  const addresses = { "/a/app": "127.0.0.2", "/b/app": "127.0.0.3", "/c/app": undefined, "/d/app": "::1", "/e/app": "127.0.0.2" };
  for (const [id, address] of Object.entries(addresses)) {
    deploy({ id, cpus: 0.1, container: { docker: { image: "app" } }, loopbackPorts: [{ address, port: 5432, service: "db" }] });
  }
  t.deepEqual(
    Object.keys(addresses).map((id) => cluster.liveTasks(id).length),
    [1, 1, 1, 0, 0],
  );
});
