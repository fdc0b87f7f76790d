import test from "ava";
import { ABSENT_VOLUMES } from "../../../../../src/core/model/volumes/absent-volumes.ts";
import { guestInstructionOf } from "../../../../../src/core/model/volumes/guest-label.ts";
import { scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { Volume_Mode as VolumeMode } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";

const volumes = [
  { containerPath: "data", persistent: { size: 8 } },
  { containerPath: "/data", hostPath: "data", mode: "RW" },
];
const SHOP = { container: { type: "DOCKER", docker: { image: "shop" }, volumes }, minReadySeconds: 0 };
const RELEASE = { ...SHOP, releaseStep: "migrate" };

function deploy(cluster: SimulatedCluster, fields: object, ms: number = 15_000): SimulatedCluster {
  cluster.apply(fields, { force: true });
  cluster.run(ms);
  return cluster;
}

function stepsOf(cluster: SimulatedCluster): SimulatedTask[] {
  return [...cluster.tasks.values()].filter(({ id }) => id.includes(".release-"));
}

function mountOf({ info }: SimulatedTask) {
  return info.container!.volumes.find(({ containerPath }) => containerPath === "/data");
}

test("a release step shares the volumes of the running instance, and runs once whenever a takeover comes", (t) => {
  for (let effects = 0; effects < 8; effects++) {
    const cluster = deploy(new SimulatedCluster(3), SHOP);
    const [instance] = cluster.liveTasks();
    cluster.apply(RELEASE);
    cluster.crashAfter(effects);
    cluster.run(30_000);
    const [step, ...others] = stepsOf(cluster);
    t.deepEqual([step!.agent.id, others.length], [instance!.agent.id, 0]);
    t.like(guestInstructionOf(step!.info), { mounts: [{ target: "/data" }] });
    cluster.report(step!, { state: TaskState.TASK_FINISHED });
    cluster.run(30_000);
    t.is(cluster.service().status, "running");
  }
});

test("a release step waits for an instance that is starting, and shows the reason", (t) => {
  const cluster = deploy(new SimulatedCluster(3), SHOP);
  cluster.crash(cluster.liveTasks()[0]!);
  deploy(cluster, RELEASE, 1_000);
  t.regex(cluster.service().releaseStep!.message, /volumes are not free, because its instance is/);
  cluster.run(15_000);
  t.truthy(guestInstructionOf(stepsOf(cluster)[0]!.info));
});

test("a release step that cannot share the volumes gets no directory in their place, and its failure gives the reason", (t) => {
  const suspended = deploy(new SimulatedCluster(3), SHOP);
  suspended.command((state) => scale(state, "/web", 0, {}));
  suspended.run(15_000);
  for (const [cluster, fields, isReadable, reason] of [
    [new SimulatedCluster(3), {}, true, /created with its first instance/],
    [deploy(new SimulatedCluster(3), { ...SHOP, instances: 2 }), { instances: 2 }, false, /each of its instances has its own/],
    [suspended, { instances: 0 }, false, /its instance is not running/],
  ] as const) {
    const [step] = stepsOf(deploy(cluster, { ...RELEASE, ...fields }));
    t.deepEqual([mountOf(step!)!.mode, mountOf(step!)!.hostPath!.startsWith(ABSENT_VOLUMES)], [VolumeMode.RO, !isReadable]);
    cluster.crash(step!);
    cluster.run(1_000);
    t.regex(cluster.service().rollout!.failure!.message, reason);
  }
});
