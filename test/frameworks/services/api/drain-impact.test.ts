/** The framework's answer to whether the instances of a drained agent have room elsewhere. */
import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../../src/core/model/network/cluster-network.ts";
import { clientOf } from "./in-process.ts";
import { SMALL, start } from "./with-master.ts";

const ROUTE = "GET /mesarch/v1/drain-impact?agent=agent0";

/** The service starts on agent0, before the other agent joins. The answer must match what a safe drain then does. */
async function drain(t, { fields = {}, other = {}, limits }, cause?: RegExp): Promise<void> {
  const { cluster, call, deploy, setQuota } = start();
  if (limits !== undefined) setQuota("shop", { limits });
  deploy(fields);
  cluster.addAgent({ ...SMALL, ...other });
  const [impact] = (await call(ROUTE)).services;
  t.like(impact, { id: "/web", cause: "replacements", hasRoom: cause === undefined });
  t.regex(impact.message, cause ?? /replacements elsewhere$/);
  cluster.drain(cluster.agents[0], "safe");
  cluster.run(60_000);
  const hasMoved = cluster.liveTasks().every(({ agent }) => agent.id === "agent1");
  t.is(hasMoved, impact.hasRoom);
}

const FIXED_PORT = { portDefinitions: [{ port: 31005 }], requirePorts: true };
const IN_SHOP = { role: "shop", cpus: 0.5, instances: 3 };

test("another agent has room", drain, {});
test(
  "too little memory for all replacements",
  drain,
  { fields: { mem: 300, instances: 3 }, other: { resources: "cpus:2;mem:700;ports:[31000-31009]" } },
  /not enough free memory/,
);
test("a port that the other agent lacks", drain, { fields: FIXED_PORT, other: { resources: "cpus:2;mem:1024;ports:[32000-32009]" } }, /port 31005/);
test("a remote region", drain, { other: { attributes: { region: "us" } } }, /remote region us/);
test(
  "a missing network",
  drain,
  { fields: { networks: [{ name: "cluster" }] }, other: { attributes: { [NO_NETWORK_ATTRIBUTE]: "true" } } },
  /lacks the cluster network/,
);
test("a quota without room for one more instance", drain, { fields: IN_SHOP, limits: { cpus: 1.5 } }, /the quota of role shop/);
test("a quota with room for one more instance", drain, { fields: IN_SHOP, limits: { cpus: 2 } });
test("the instances that leave do not count for a constraint", drain, { fields: { constraints: [["hostname", "CLUSTER"]] } });

test("a replacement that is already starting needs no further room", async (t) => {
  const { cluster, call, deploy } = start([SMALL]);
  deploy({ mem: 600 });
  cluster.addAgent(SMALL);
  cluster.drain(cluster.agents[0], "safe");
  cluster.run(0);
  t.is(cluster.liveTasks().length, 2);
  t.like((await call(ROUTE)).services, [{ remaining: 0, hasRoom: true }]);
});

function twoServices() {
  const world = start();
  world.deploy({ id: "a", role: "shop", mem: 400 }, { owner: { principal: "alice" } });
  world.deploy({ id: "b", role: "shop", mem: 400 }, { owner: { principal: "bob" } });
  world.cluster.addAgent({ resources: "cpus:2;mem:500;ports:[31000-31009]" });
  return world;
}

test("services share the room, and only one that has room gets a replacement that the CLI of 0.3.0 can place", async (t) => {
  const { services } = await twoServices().call(ROUTE);
  t.like(services, [
    { id: "/a", hasRoom: true, replacement: { role: "*", amounts: {}, constraints: [] } },
    { id: "/b", hasRoom: false, replacement: undefined },
  ]);
});

test("a tenant sees only its own services, and no figures of a role that it may not view", async (t) => {
  const { call, setQuota } = twoServices();
  setQuota("shop", { limits: { mem: 800 } });
  const { services } = await call(ROUTE, undefined, "bob");
  t.deepEqual(
    services.map(({ id }) => id),
    ["/b"],
  );
  t.regex(services[0].message, /would wait: a quota limits the memory of its role/);
});

test("the room is unknown while the masters do not answer", async (t) => {
  const services = { queries: twoServices().cluster.machine.queries };
  const call = clientOf({ services, cluster: { read: async () => undefined } });
  t.like((await call(ROUTE)).services, [
    { id: "/a", hasRoom: undefined, replacement: undefined },
    { id: "/b", hasRoom: undefined, replacement: undefined },
  ]);
});
