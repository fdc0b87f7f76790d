import test from "ava";
import { fromMilliseconds } from "../../../../../src/core/model/duration.ts";
import { SimulatedCluster } from "../../driver.ts";

const MINUTE = 60_000;
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const SPREAD = { instances: 3, constraints: [["hostname", "UNIQUE"]] };
const QUORUM = {
  ...VOLUME,
  ...SPREAD,
  healthChecks: [{ protocol: "TCP" }],
  upgradeStrategy: { minimumHealthCapacity: 0.66, maximumOverCapacity: 0 },
};

function running(fields: object, agents = 3): SimulatedCluster {
  const cluster = new SimulatedCluster(agents);
  cluster.apply(fields);
  cluster.run(MINUTE);
  return cluster;
}

/** Returns the numbers of the agents that have a task after that time. */
function hostsAfter(cluster: SimulatedCluster, minutes: number): string {
  cluster.run(minutes * MINUTE);
  return cluster
    .liveTasks()
    .map(({ agent }) => agent.id.at(-1))
    .sort()
    .join("");
}

function announce(cluster: SimulatedCluster, agent: number, mode?: string, inMinutes = 2, forMinutes?: number): void {
  const duration = forMinutes && fromMilliseconds(forMinutes * MINUTE);
  const window = { start: fromMilliseconds(cluster.now + inMinutes * MINUTE), duration };
  if (mode === undefined || duration !== undefined) cluster.scheduleMaintenance(cluster.agents[agent], window);
  if (mode !== undefined) cluster.drain(cluster.agents[agent], mode, Math.abs(inMinutes) * MINUTE);
}

const impactOf = ({ machine }: SimulatedCluster, ...agents: string[]) => machine.queries.drainImpact("/web", new Set(agents));

test("a window without a duration moves nothing until its lead time", (t) => {
  const cluster = running({});
  announce(cluster, 0, undefined, 10);
  t.is(hostsAfter(cluster, 4), "0");
  t.is(cluster.responses.get("agent0"), "acceptInverseOffers");
  t.is(hostsAfter(cluster, 2), "1");
});

test("a drain begins immediately, even if its deadline is late or a window has ended", (t) => {
  for (const times of [[60], [-60, 1]]) {
    const cluster = running({});
    announce(cluster, 0, "deadline", ...times);
    t.is(hostsAfter(cluster, 1), "1");
  }
});

test("a single instance on a volume keeps running during a window, and restarts there after a crash", (t) => {
  const cluster = running(VOLUME);
  announce(cluster, 0);
  t.deepEqual([hostsAfter(cluster, 5), cluster.tasks.size], ["0", 1]);
  cluster.crash(cluster.liveTasks()[0]);
  t.is(hostsAfter(cluster, 1), "0");
});

test("a replica returns when its window ends or is postponed", (t) => {
  const cluster = running(QUORUM);
  announce(cluster, 0, undefined, 0, 2);
  t.deepEqual([hostsAfter(cluster, 1), hostsAfter(cluster, 2)], ["12", "012"]);
  announce(cluster, 1);
  t.is(hostsAfter(cluster, 1), "02");
  announce(cluster, 1, undefined, 60);
  t.is(hostsAfter(cluster, 1), "012");
});

test("simultaneous safe drains take turns, across takeovers and failovers", (t) => {
  const cluster = running(QUORUM);
  cluster.onStep = () => t.true(cluster.liveTasks().length >= 2);
  for (const agent of [0, 1, 2]) announce(cluster, agent, "safe");
  for (let turn = 0; turn < 3; turn++) {
    cluster.run(1_000);
    cluster.takeOver();
    cluster.run(3 * MINUTE);
    cluster.failOver();
    const hosts = hostsAfter(cluster, 1);
    const draining = cluster.agents.filter(({ isDraining }) => isDraining);
    const vacated = draining.find(({ id }) => !hosts.includes(id.at(-1)));
    for (const agent of draining) t.is(cluster.responses.get(agent.id), agent === vacated ? "acceptInverseOffers" : "declineInverseOffers");
    cluster.undrain(vacated);
  }
  t.deepEqual([hostsAfter(cluster, 1), cluster.tasks.size], ["012", 6]);
});

test("a safe drain keeps a replica that is not ready while the quorum needs it", (t) => {
  const cluster = running(QUORUM);
  t.is(impactOf(cluster, "agent1"), undefined);
  announce(cluster, 0, "safe");
  cluster.run(MINUTE);
  t.like(impactOf(cluster, "agent1"), { cause: "replicas", remaining: 1, minimum: 2 });
  announce(cluster, 1, "safe_stop_immovable");
  cluster.run(MINUTE);
  for (const task of cluster.liveTasks()) cluster.report(task, { healthy: false });
  t.is(hostsAfter(cluster, 0.2), "12");
});

test("a replica that becomes the only one during a safe drain stays", (t) => {
  const cluster = running({ ...QUORUM, instances: 2 });
  announce(cluster, 1, "safe");
  cluster.run(MINUTE);
  announce(cluster, 0, "safe");
  cluster.run(MINUTE);
  cluster.apply({ ...QUORUM, instances: 1 });
  t.is(hostsAfter(cluster, 5), "0");
});

for (const [what, fields, cause] of [
  ["a single instance on a volume", VOLUME, "volumes"],
  ["a service with all its volumes on the agent", { ...QUORUM, constraints: [] }, "volumes"],
  ["a service whose constraint names the host", { constraints: [["hostname", "IS", "agent0"]] }, "constraint"],
]) {
  test(`a safe drain stops ${what} only on request`, (t) => {
    const cluster = running(fields, 1);
    const before = hostsAfter(cluster, 0);
    t.like(impactOf(cluster, "agent0"), { cause, remaining: 0 });
    announce(cluster, 0, "safe");
    t.is(hostsAfter(cluster, 5), before);
    announce(cluster, 0, "safe_stop_immovable");
    t.is(hostsAfter(cluster, 1), "");
  });
}

test("without room for replacements, safe drains stop only the spare instances, at the deadline", (t) => {
  const cluster = running({ ...SPREAD, upgradeStrategy: { minimumHealthCapacity: 0.5 } });
  t.like(impactOf(cluster, "agent0", "agent1"), { cause: "replacements", minimum: 2, remaining: 1 });
  for (const agent of [0, 1]) announce(cluster, agent, "safe");
  t.deepEqual([hostsAfter(cluster, 1).length, hostsAfter(cluster, 5).length], [3, 2]);
});
