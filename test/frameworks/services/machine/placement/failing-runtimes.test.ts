import test from "ava";
import { IDLE_COMMAND } from "../../../../../src/frameworks/services/definitions/idle-holder.ts";
import { HomeCluster, MINUTE } from "../homes/home-cluster.ts";

const CONTAINER = { container: { docker: { image: "app" } } };
const HOLDER = { cmd: IDLE_COMMAND, container: { type: "MESOS", volumes: [{ containerPath: "volumes", persistent: { size: 10 } }] } };

/** Containers fail on the first agent, which has the most room. */
function start(others: number): HomeCluster {
  const cluster = new HomeCluster([{ resources: "cpus:8;mem:4096;disk:1000;ports:[31000-31100]" }, ...Array(others).fill({})]);
  cluster.agents[0].reportRuntime("no namespaces");
  cluster.run(1_000);
  return cluster;
}

const onFailingHost = (cluster) => cluster.liveTasks().filter(({ agent }) => agent === cluster.agents[0]).length;

for (const [name, fields, expected] of [
  ["no container", CONTAINER, 0],
  ["no holder of a project's volumes", HOLDER, 0],
  ["its share of plain commands", {}, 1],
]) {
  test(`8.21 a host on which containers fail gets ${name} while others have room`, (t) => {
    const cluster = start(2);
    cluster.deploy({ instances: 3, ...fields });
    cluster.run(10 * MINUTE);
    t.deepEqual([cluster.tasks.size, onFailingHost(cluster), cluster.service().health.state], [3, expected, "healthy"]);
  });
}

test("8.21 the only host gets new containers and their updates, although containers fail there", (t) => {
  const cluster = start(0);
  for (const V of ["1", "2"]) {
    cluster.deploy({ ...CONTAINER, env: { V } });
    t.deepEqual(
      cluster.liveTasks().map(({ env }) => env["V"]),
      [V],
    );
  }
});

test("8.21 containers that run on a host stay when new ones begin to fail there", (t) => {
  const cluster = new HomeCluster(2);
  cluster.deploy({ instances: 2, ...CONTAINER });
  cluster.agents[0].reportRuntime("no namespaces");
  cluster.run(10 * MINUTE);
  t.deepEqual([cluster.tasks.size, onFailingHost(cluster)], [2, 1]);
});
