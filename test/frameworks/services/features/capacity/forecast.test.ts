/** The forecast of the loss of each host. Where it warns, the loss is played too, and must leave that service short. */
import test from "ava";
import { needsAttention } from "../../../../../src/cli/workload-health.ts";
import { workloadFindings } from "../../../../../src/cli/diagnostics/problem-findings.ts";
import { affectsExitCode } from "../../../../../src/cli/diagnostics/finding.ts";
import { AUTOMATIC, HOST, TightCluster } from "../../machine/room/tight-cluster.ts";
import { MINUTE, SECOND } from "../../machine/volumes/copies/copy-cluster.ts";
import { guest } from "../../machine/volumes/copies/guest-cluster.ts";

const causes = (cluster: TightCluster) =>
  cluster.machine.queries.serviceIds().flatMap((id) => cluster.problems("capacity", id).map(({ cause }) => `${id}: ${cause}`));

function withoutVolumes(agents: number, fields: object): TightCluster {
  const cluster = new TightCluster(Array(agents).fill(HOST));
  cluster.add(fields);
  return cluster;
}

async function matchesLoss(t, create: () => TightCluster, expected: readonly string[]): Promise<void> {
  const cluster = create();
  await cluster.forecast();
  const warnings = causes(cluster).filter((cause) => cause.includes("if agent0 is lost"));
  t.deepEqual(
    warnings.map((cause) => cause.split("; ")[0]),
    expected,
  );
  cluster.loseWriter();
  cluster.run(10 * SECOND);
  if (cluster.view().recoversAutomatically !== true) cluster.recover({ isHostOff: true });
  cluster.run(2 * MINUTE);
  const short = cluster.machine.queries.serviceIds().filter((id) => cluster.service(id).counts.ready < cluster.service(id).desired);
  t.deepEqual(
    short,
    warnings.map((cause) => cause.split(":")[0]),
  );
}

function withWorkers(database: object, instances: number, further: number): TightCluster {
  const cluster = TightCluster.start(database, undefined, further);
  cluster.add({ instances, cpus: 0.35 });
  return cluster;
}

const NO_ROOM = "if agent0 is lost, instance 0 has no room on agent1, which has its copy";

test("everything fits on any two hosts", matchesLoss, () => withWorkers(AUTOMATIC, 6, 1), []);
test("the instances on the copy's host can give way", matchesLoss, () => TightCluster.start({}, (cluster) => cluster.crowd()), []);
test("batch tasks can be preempted", async (t) => {
  const cluster = TightCluster.start({}, (each) => each.crowd({ priority: "batch" }), 0);
  await cluster.forecast();
  t.deepEqual(causes(cluster), []);
});
test("the instances on the copy's host cannot leave", matchesLoss, () => TightCluster.start({}, (cluster) => cluster.crowd({ rebalance: false })), [
  `/web: ${NO_ROOM}: it needs 0.5 CPUs more`,
]);
test("an automatic recovery comes before the replacements", matchesLoss, () => withWorkers(AUTOMATIC, 4, 0), [
  "/worker: if agent0 is lost, the other hosts have no room for 2 of its 4 instances: it needs 0.7 CPUs more",
]);
test("a recovery by command comes after the replacements", matchesLoss, () => withWorkers({}, 4, 0), [`/web: ${NO_ROOM}: it needs 0.4 CPUs more`]);
test(
  "a guest needs room beside the copy",
  matchesLoss,
  () => TightCluster.start({ cpus: 0.1 }, (cluster) => (cluster.add(guest("app")), cluster.crowd({ rebalance: false }))),
  ["/app: if agent0 is lost, it has no room on agent1, which has the copy of its volumes: it needs 0.6 CPUs more"],
);

test("there is no warning without a request for redundancy, or for a limit that the definition sets", async (t) => {
  const single = withoutVolumes(2, { cpus: 1.5 });
  single.add({ id: "other", cpus: 1.5 });
  const plain = TightCluster.start({ durability: undefined }, (cluster) => cluster.crowd({ instances: 1, cpus: 1.5 }), 0);
  const clusters = [
    single,
    plain,
    withoutVolumes(1, { instances: 4, cpus: 0.5 }),
    withoutVolumes(3, { instances: 3, constraints: [["hostname", "UNIQUE"]] }),
    withoutVolumes(2, { instances: 2, cpus: 1.5, upgradeStrategy: { minimumHealthCapacity: 0.5 } }),
  ];
  for (const cluster of clusters) await cluster.forecast();
  t.deepEqual(clusters.flatMap(causes), []);
});

test("the warning changes no exit code, and ends with a further host", async (t) => {
  const cluster = withoutVolumes(2, { instances: 2, cpus: 1.5 });
  const forecaster = cluster.forecaster();
  await cluster.forecast(forecaster);
  const problems = cluster.problems("capacity", "/worker");
  t.like(problems, [{ title: "The loss of agent0 or agent1 would leave /worker without room" }]);
  t.false(needsAttention({ services: { counts: { healthy: 1 }, workloads: [], problems } }));
  t.deepEqual(workloadFindings("services", { problems, omitted: 0 }).map(affectsExitCode), [false]);
  cluster.addAgent(HOST);
  cluster.run(SECOND);
  await cluster.forecast(forecaster);
  t.deepEqual(causes(cluster), []);
});

test("the masters are asked once a minute while nothing changes, and never for single instances", async (t) => {
  const cluster = withoutVolumes(2, { instances: 2 });
  const forecaster = cluster.forecaster();
  t.deepEqual([await cluster.forecast(forecaster), await cluster.forecast(forecaster)], [1, 0]);
  cluster.skip(MINUTE);
  t.is(await cluster.forecast(forecaster), 1);
  t.is(await withoutVolumes(2, {}).forecast(), 0);
});

test("a pass that is too long for one round continues in the next", async (t) => {
  const cluster = withoutVolumes(3, { instances: 3, cpus: 1.5 });
  let now = 0;
  const forecaster = cluster.forecaster({ now: () => (now += 200) });
  const counts: number[] = [];
  for (let round = 0; round < 3; round++) {
    await cluster.forecast(forecaster);
    counts.push(cluster.service("/worker").shortages!.length);
  }
  t.deepEqual(counts, [1, 2, 3]);
});
