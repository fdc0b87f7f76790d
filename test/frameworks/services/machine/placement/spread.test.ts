import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { SimulatedCluster } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const SECOND = 1_000;

/** One agent for each letter. */
const agentsIn = (values: string, attribute: string = "zone") => values.split("").map((value) => ({ attributes: { [attribute]: value } }));

function running(fields: object, agents: ConstructorParameters<typeof SimulatedCluster>[0] = 3): SimulatedCluster {
  const cluster = new SimulatedCluster(agents);
  change(cluster, fields);
  return cluster;
}

function change(cluster: SimulatedCluster, fields: object, ms: number = 5 * SECOND): void {
  cluster.apply(fields);
  cluster.run(ms);
}

/** One digit for each agent: its number of tasks. */
function layout(cluster: SimulatedCluster, id?: string): string {
  return cluster.agents.map((agent) => cluster.liveTasks(id).filter((task) => task.agent === agent).length).join("");
}

for (const [title, fields, agents, expected] of [
  ["instances go to different hosts", { instances: 3 }, 3, "111"],
  ["instances go to different zones first", { instances: 3 }, agentsIn("aabbc"), "10101"],
  ["new volumes are spread", { instances: 4, ...VOLUME }, agentsIn("aab"), "112"],
  ["volumes that are created in sequence are spread", { instances: 2, startOrder: "SEQUENTIAL", ...VOLUME }, agentsIn("aab"), "101"],
  ["spread: false takes the first offer", { instances: 3, spread: false }, 3, "300"],
  ["constraints outrank the spread", { instances: 4, constraints: [["hostname", "UNIQUE"]] }, agentsIn("aaab"), "1111"],
  ["GROUP_BY needs no number", { instances: 6, spread: false, constraints: [["rack", "GROUP_BY"]] }, agentsIn("aabc", "rack"), "1122"],
  ["GROUP_BY on hosts outranks zones", { instances: 4, constraints: [["hostname", "GROUP_BY"]] }, agentsIn("aaab"), "1111"],
] as const) {
  test(title, (t) => void t.is(layout(running(fields, agents)), expected));
}

test("with GROUP_BY, a missing zone costs only its own share, which starts when the zone appears", (t) => {
  const cluster = running({ instances: 10, constraints: [["zone", "GROUP_BY", 3]] }, agentsIn("ab"));
  t.regex(layout(cluster), /^(43|34)$/);
  cluster.addAgent(agentsIn("c")[0]);
  cluster.run(SECOND);
  t.regex(layout(cluster), /^(43|34)3$/);
});

test("with GROUP_BY and no number, the remaining zones take over the instances of a lost one", (t) => {
  const cluster = running({ instances: 6, constraints: [["zone", "GROUP_BY"]] }, agentsIn("abc"));
  cluster.markGone(cluster.agents[0]);
  cluster.run(2 * SECOND);
  t.is(layout(cluster), "033");
});

const database = (id: string, fields: object = {}) => ({ id, cmd: "serve", cpus: 0.01, mem: 1, ...VOLUME, ...fields });
const databases = (count: number, fields?: object) => ({ id: "/", apps: Array.from({ length: count }, (_, n) => database(`/db${n}`, fields)) });

for (const [title, group, agents, expected] of [
  ["three databases that are applied together get three hosts", databases(3), 3, "111"],
  ["six databases share three hosts evenly", databases(6), 3, "222"],
  ["databases avoid each other across zones", databases(3), agentsIn("aab"), "111"],
  ["databases avoid each other only as far as their constraints allow", databases(4, { constraints: [["zone", "IS", "a"]] }), agentsIn("aab"), "220"],
  ["databases with spread: false take the first offer", databases(3, { spread: false }), 3, "300"],
] as const) {
  test(title, (t) => void t.is(layout(running(group, agents)), expected));
}

test("databases that are applied one after another get different hosts, also after a takeover", (t) => {
  const cluster = new SimulatedCluster(3);
  for (const [number, expected] of [/^100$/, /^1(10|01)$/, /^111$/].entries()) {
    change(cluster, database(`/db${number}`));
    t.regex(layout(cluster), expected);
    if (number === 1) cluster.takeOver();
  }
});

test("the replicas of a database stay apart, although one host has more volumes of others", (t) => {
  const cluster = running(databases(3, { spread: false }), 2);
  change(cluster, database("/replicas", { instances: 2 }));
  t.is(layout(cluster, "/replicas"), "11");
});

test("a database passes over a host without room, and still prefers the emptier of the others", (t) => {
  const cluster = running(databases(2, { spread: false }), 3);
  change(cluster, database("/second", { constraints: [["hostname", "IS", "agent1"]] }));
  change(cluster, { id: "/filler", cpus: 8, constraints: [["hostname", "IS", "agent2"]] });
  change(cluster, database("/third"), 2 * SECOND);
  t.deepEqual([layout(cluster, "/filler"), layout(cluster, "/third")], ["001", "010"]);
});

test("a hundred databases all start within five seconds", (t) => {
  t.is(running(databases(100), 3).liveTasks().length, 100);
});

test("services of several roles that are deployed together are each spread", (t) => {
  const apps = Array.from({ length: 40 }, (_, index) => ({
    id: `/s${index}`,
    cmd: "serve",
    cpus: 0.01,
    mem: 1,
    instances: 4,
    role: `r${index % 2}`,
  }));
  const cluster = running({ id: "/", apps }, agentsIn("aab"));
  t.deepEqual(new Set(apps.map(({ id }) => layout(cluster, id))), new Set(["112"]));
});

for (const [minimumHealthCapacity, maximumOverCapacity] of [
  [1, 1],
  [1, 0],
  [0.6, 0],
]) {
  test(`an update with the capacities ${minimumHealthCapacity} and ${maximumOverCapacity} keeps the spread throughout`, (t) => {
    const fields = { instances: 3, minReadySeconds: 0, upgradeStrategy: { minimumHealthCapacity, maximumOverCapacity } };
    const cluster = running(fields);
    let fewestHosts = 3;
    cluster.onStep = () => {
      const hosts = new Set(cluster.instances().flatMap(({ isReady, host }) => (isReady ? [host] : [])));
      fewestHosts = Math.min(fewestHosts, hosts.size);
    };
    change(cluster, { ...fields, cmd: "next" }, 20 * SECOND);
    t.deepEqual([layout(cluster), cluster.tasks.size, fewestHosts], ["111", 6, Math.ceil(3 * minimumHealthCapacity)]);
  });
}

test("a restart restores the spread after a host has returned", (t) => {
  const cluster = running({ instances: 6 });
  for (const isReachable of [false, true]) {
    cluster.setReachable(cluster.agents[2], isReachable);
    cluster.run(20 * SECOND);
  }
  t.is(layout(cluster), "330");
  cluster.command((state) => commands.restart(state, "/web", {}));
  cluster.run(20 * SECOND);
  t.is(layout(cluster), "222");
});

for (const [fields, expected] of [
  [{}, "101"],
  [{ spread: false }, "200"],
  [{ killSelection: "OLDEST_FIRST" }, "002"],
] as const) {
  test(`scaling down with ${JSON.stringify(fields)} leaves ${expected}`, (t) => {
    const cluster = running({ instances: 2 }, agentsIn("a"));
    for (const [index, agent] of agentsIn("ab").entries()) {
      cluster.addAgent(agent);
      change(cluster, { instances: 4 + 2 * index });
    }
    t.is(layout(cluster), "222");
    change(cluster, { instances: 2, ...fields });
    t.deepEqual([layout(cluster), cluster.tasks.size], [expected, 6]);
  });
}

test("instances that were stored without a zone keep running, and count in their agents' zones", (t) => {
  const cluster = running({ instances: 1 }, agentsIn("aab"));
  for (const [key, value] of cluster.store) {
    const record = JSON.parse(Buffer.from(value).toString(), (name, field) => (name === "zone" || name === "spread" ? undefined : field));
    cluster.store.set(key, Buffer.from(JSON.stringify(record)));
  }
  cluster.takeOver();
  for (const fields of [{}, { spread: true }]) t.like(cluster.apply(fields).changes, [{ action: "none" }]);
  change(cluster, { instances: 2 });
  t.deepEqual([layout(cluster), cluster.tasks.size], ["101", 2]);
});

test("an instance that keeps failing on the emptiest host starts on another", (t) => {
  const cluster = new SimulatedCluster(3);
  cluster.apply({ instances: 3 });
  for (let second = 0; second < 15; second++) {
    cluster.run(SECOND);
    for (const task of cluster.liveTasks()) if (task.agent === cluster.agents[2]) cluster.crash(task);
  }
  t.is(cluster.service().counts.ready, 3);
});

test("a single agent gets all instances after 50 ms, although the master's shortest filter lasts a second", (t) => {
  const cluster = new SimulatedCluster(1);
  change(cluster, { instances: 5 }, 0);
  cluster.skip(50);
  cluster.run(0);
  t.is(layout(cluster), "5");
});

test("scaling down gives up an instance on a silent host before one on a crowded host", (t) => {
  const cluster = new SilentCluster(2);
  change(cluster, { instances: 3 });
  const lonely = `agent${layout(cluster).indexOf("1")}`;
  cluster.cutOff(lonely);
  change(cluster, { instances: 2 });
  t.deepEqual([cluster.service().counts.ready, cluster.tasks.size], [2, 3]);
});

for (const constraints of [[], [["zone", "UNIQUE"]], [["zone", "GROUP_BY", 2]]]) {
  test(`with the constraints [${constraints.join()}], an instance on a silent host is replaced in its own zone`, (t) => {
    const cluster = new SilentCluster(agentsIn("aabb"));
    change(cluster, { instances: 2, constraints });
    cluster.cutOff("agent2");
    cluster.run(15 * SECOND);
    t.deepEqual(cluster.listed(), ["agent0", "agent3"]);
  });
}

test("turning the spread off and on restarts nothing", (t) => {
  const cluster = running({ instances: 3 });
  for (const spread of [false, true]) change(cluster, { instances: 3, spread });
  t.is(cluster.tasks.size, 3);
});
