/** The services framework's reactions in docs/reference/reactions.md. The service /web is affected, and /other runs beside it. */
import test from "ava";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { TaskStatus_Reason as Reason } from "../../../../src/sdk/index.ts";
import { SimulatedCluster } from "../driver.ts";
import { SilentCluster } from "../silent-cluster.ts";

const MINUTE = 60_000;

function running(fields, settings = {}) {
  const cluster = new SimulatedCluster(2, settings);
  for (const id of ["/web", "/other"]) cluster.apply({ ...fields, id }, { isAdmin: true });
  cluster.run(MINUTE);
  return { cluster, taskIds: (id) => cluster.liveTasks(id).map((task) => task.id) };
}

test("failed health checks restart a quarter of a service at a time, and no other service", (t) => {
  const { cluster, taskIds } = running({ instances: 4, healthChecks: [{ protocol: "TCP", maxConsecutiveFailures: 1 }] });
  const others = taskIds("/other");
  for (const task of cluster.liveTasks("/web")) cluster.report(task, { healthy: false, reason: Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED });
  cluster.run(0);
  t.is(cluster.instances().filter(({ stopReason }) => stopReason === "unhealthy").length, 1);
  cluster.run(5 * MINUTE);
  t.deepEqual([others.length, taskIds("/other")], [4, others]);
});

test("the end of a retention destroys only the volumes of the removed service", (t) => {
  const container = { volumes: [{ containerPath: "data", persistent: { size: 100 } }] };
  const { cluster } = running({ container }, { volumeRetentionMs: 10 * MINUTE });
  const idsOf = (resources) => resources.volumes().map(({ traits }) => traits.volume.id);
  const existing = () => cluster.agents.flatMap(({ total }) => idsOf(total));
  const others = idsOf(cluster.liveTasks("/other")[0].resources);
  cluster.command((state) => commands.scale(state, "/other", 0, {}));
  cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.run(9 * MINUTE);
  t.is(existing().length, 2);
  cluster.run(5 * MINUTE);
  t.deepEqual(existing(), others);
});

test("a silent host loses only its own instance, and the one on another host stays listed", (t) => {
  const cluster = new SilentCluster(3);
  cluster.apply({ instances: 2, constraints: [["hostname", "UNIQUE"]] });
  cluster.run(MINUTE);
  const [lost, bystander] = cluster.liveTasks();
  cluster.cutOff(lost.agent.id);
  cluster.run(1_000);
  t.deepEqual(cluster.listed(), [bystander.agent.id]);
  cluster.run(MINUTE);
  t.deepEqual([cluster.listed().length, cluster.tasks.size, bystander.killedAt], [2, 3, undefined]);
});
