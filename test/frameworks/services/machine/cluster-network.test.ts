import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../../src/core/model/network/cluster-network.ts";
import { SimulatedCluster } from "../driver.ts";
import { DATABASE, HomeCluster, MINUTE } from "./homes/home-cluster.ts";
import { CopyCluster } from "./volumes/copies/copy-cluster.ts";

test("only services in the cluster network avoid an agent that lacks it", (t) => {
  const [inside, outside] = [{ name: "cluster" }, { mode: "host" }].map((network) => {
    const cluster = new SimulatedCluster([{ attributes: { [NO_NETWORK_ATTRIBUTE]: "true" } }]);
    cluster.apply({ networks: [network] });
    cluster.run(20_000);
    return cluster;
  });
  t.deepEqual([inside.liveTasks().length, outside.liveTasks().length], [0, 1]);
  t.regex(inside.service().waiting[0].message, /lacks the cluster network/);
});

const networks = [{ name: "cluster" }];
const withVolume = (volume) => ({ networks, container: { docker: { image: "app" }, volumes: [volume] } });
const HOLDER = withVolume({ containerPath: "data", persistent: { size: 10 } });
const GUEST = { ...withVolume({ containerPath: "/x", sharedPath: "data/x" }), volumesFrom: "/holder" };

for (const [name, fields] of [
  ["a volume", HOLDER],
  ["a shared volume", GUEST],
  ["a host path", DATABASE],
  ["everyHost", { everyHost: true }],
  ["a constraint", { constraints: [["hostname", "IS", "agent0"]] }],
  ["nothing", {}],
]) {
  test(`29.4 an update on the only host completes while that is cut off, if ${name} ties the instance to it`, (t) => {
    const cluster = new HomeCluster(1);
    const deploy = (V) => {
      const apps = [
        { id: "holder", cmd: "serve", ...HOLDER },
        { id: "web", cmd: "serve", networks, env: { V }, ...fields },
      ];
      cluster.deploy({ apps });
    };
    deploy("1");
    cluster.setCutOff(cluster.home);
    deploy("2");
    t.deepEqual(versions(cluster), ["2"]);
  });
}

const versions = (cluster) => cluster.liveTasks("/web").map(({ env }) => env["V"]);
const hosts = (cluster) => cluster.liveTasks("/web").map(({ agent }) => agent.hostname);
const ON_GPU = { constraints: [["gpu", "IS", "yes"]] };
const UNIQUE = { constraints: [["hostname", "UNIQUE"]] };
const STOP_FIRST = { upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } };

/** The last agent is cut off. It is the only one with a GPU, and has the most room. */
function withCutOffHost(others = 2): HomeCluster {
  const small = Array(others).fill({ resources: "cpus:1;mem:1024;disk:1000;ports:[31000-31100]" });
  const cluster = new HomeCluster([...small, { attributes: { gpu: "yes" }, resources: "cpus:8;mem:4096;disk:1000;ports:[31000-31100]" }]);
  cluster.setCutOff(cluster.home);
  return cluster;
}

for (const [name, fields] of Object.entries({ "a constraint": ON_GPU, "its size": { cpus: 2 }, "a new volume": { ...HOLDER, ...ON_GPU } })) {
  test(`29.4 a missing instance starts on a host that is cut off, if no other suits ${name}`, (t) => {
    const cluster = withCutOffHost();
    cluster.apply({ networks, ...fields });
    cluster.run(20_000);
    t.deepEqual(cluster.places(), ["home"]);
    cluster.crash(cluster.liveTasks()[0]);
    cluster.run(20_000);
    t.deepEqual([cluster.places(), cluster.tasks.size], [["home"], 2]);
  });
}

test("29.4 a host that is cut off gets only the instances that fit nowhere else, and loses them first", (t) => {
  const cluster = withCutOffHost();
  cluster.deploy({ networks, instances: 4, cpus: 0.5 });
  t.deepEqual(cluster.places(), ["away", "away", "away", "away"]);
  cluster.deploy({ networks, instances: 5, cpus: 0.5 });
  t.deepEqual(hosts(cluster).sort(), ["agent0", "agent0", "agent1", "agent1", "agent2"]);
  cluster.deploy({ networks, instances: 4, cpus: 0.5 });
  t.false(hosts(cluster).includes("agent2"));
});

test("29.4 a volume gets its copy on a host that is cut off, if there is no other", (t) => {
  const cluster = CopyCluster.running(HOLDER, [{}, { attributes: { [NO_NETWORK_ATTRIBUTE]: "cut_off" } }]);
  cluster.run(20_000);
  t.like(cluster.view(), { host: "agent0", copies: [{ host: "agent1" }] });
});

test("29.4 a release step and a command use a host that is cut off only as their last choice", (t) => {
  for (const [fields, isThere] of [
    [ON_GPU, true],
    [{}, false],
  ]) {
    const cluster = withCutOffHost();
    cluster.deploy({ networks, releaseStep: "exit 0", ...fields });
    const { state, host } = cluster.service().releaseStep;
    const agent = cluster.awaitCommand(cluster.startCommand(), 20);
    t.deepEqual([state, host === "agent2", agent.hostname === "agent2"], ["succeeded", isThere, isThere]);
  }
});

for (const [strategy, fields] of Object.entries({ "starts first": {}, "stops first": STOP_FIRST })) {
  test(`29.4 an update or a drain that ${strategy} keeps a reachable instance, until the only other host is connected again`, (t) => {
    const changes = {
      update: (cluster) => cluster.apply({ networks, instances: 2, ...fields, ...ON_GPU }),
      drain: (cluster) => cluster.drain(cluster.agents[0], "safe"),
    };
    for (const [name, change] of Object.entries(changes)) {
      const cluster = withCutOffHost();
      cluster.deploy({ networks, instances: 2, ...fields, ...UNIQUE });
      const before = cluster.liveTasks();
      change(cluster);
      cluster.run(2 * MINUTE);
      t.deepEqual(cluster.liveTasks(), before, name);
      t.regex(cluster.service().waiting[0].message, /cut off from the cluster network/);
      cluster.setCutOff(cluster.home, false);
      cluster.run(MINUTE);
      t.true(hosts(cluster).includes("agent2") && !hosts(cluster).includes("agent0"), name);
    }
  });
}

test("29.4 an instance on a host that is cut off does not let an update stop the next reachable one, even after a takeover", (t) => {
  const cluster = withCutOffHost();
  cluster.deploy({ networks, instances: 2, ...STOP_FIRST, env: { V: "1" } });
  cluster.deploy({ networks, instances: 2, ...STOP_FIRST, env: { V: "2" }, cpus: 2 });
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(versions(cluster), ["1", "2"]);
  cluster.setCutOff(cluster.home, false);
  cluster.run(MINUTE);
  t.deepEqual(versions(cluster), ["2", "2"]);
});

test("29.4 a successor whose host is cut off after its launch does not replace a reachable instance", (t) => {
  const cluster = withCutOffHost();
  cluster.setCutOff(cluster.home, false);
  cluster.deploy({ networks, constraints: [["hostname", "IS", "agent0"]] });
  cluster.apply({ networks, ...ON_GPU });
  cluster.run(0);
  cluster.setCutOff(cluster.home);
  cluster.run(MINUTE);
  t.deepEqual(hosts(cluster), ["agent0", "agent2"]);
});

test("29.4 an instance whose silent host returns stays, and its replacement on a host that is cut off stops", (t) => {
  const cluster = withCutOffHost(1);
  cluster.deploy({ networks });
  const report = (state) => cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: "agent0", state, seconds: 0 }], isComplete: false });
  report("silent");
  cluster.run(30_000);
  t.deepEqual(hosts(cluster), ["agent0", "agent1"]);
  report("responding");
  cluster.run(2 * MINUTE);
  t.deepEqual(hosts(cluster), ["agent0"]);
});
