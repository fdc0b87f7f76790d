/** The uses of uploaded images in the state of the machine. */
import test from "ava";
import { runToEnd } from "../../../../../src/frameworks/common/steps.ts";
import { surveyUses } from "../../../../../src/frameworks/services/features/images/uses.ts";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { lineageOf } from "../../../../../src/frameworks/services/lineage.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { MemoryStore } from "../../../../../src/sdk/index.ts";
import { SimulatedCluster } from "../../driver.ts";

function deploy(cluster: SimulatedCluster, number: number, volumes: object[] = []): void {
  const image = `uploads.mesarch/app:${number}@sha256:${String(number).repeat(64)}`;
  cluster.apply({ container: { docker: { image }, volumes } }, { force: true });
}

function usesIn(cluster: SimulatedCluster): string[] {
  const { uses } = runToEnd(cluster.machine.command(cluster.now, (state) => surveyUses(state, [])));
  return [...uses.values()].flat().map(({ name, kind }) => `${name.split(":")[1]} ${kind}`);
}

test("23.5: the versions that run, and the one that a rollback returns to, are not among the earlier ones", (t) => {
  const cluster = new SimulatedCluster(1);
  for (const number of [1, 2, 3]) {
    deploy(cluster, number);
    cluster.run(60_000);
  }
  t.deepEqual(usesIn(cluster), ["1 earlier", "2 rollback", "3 current"]);
  deploy(cluster, 4);
  t.deepEqual(usesIn(cluster), ["1 earlier", "2 rollback", "3 running", "4 current"]);
});

test("23.4: a one-off command keeps the image of a version that is no longer stored", (t) => {
  const cluster = new SimulatedCluster(1, { keptVersions: 1 });
  deploy(cluster, 1);
  cluster.run(60_000);
  const { app, version } = cluster.service();
  const command = { cmd: "migrate", tty: false, timeLimitSeconds: 3_600 };
  cluster.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(app, command), version }));
  for (const number of [2, 3, 4]) {
    cluster.run(60_000);
    deploy(cluster, number);
  }
  t.deepEqual(
    usesIn(cluster).filter((use) => use.startsWith("1")),
    ["1 running"],
  );
});

test("23.4: a removed service keeps its image for as long as it can be restored", (t) => {
  const cluster = new SimulatedCluster(1, { volumeRetentionMs: 600_000 });
  deploy(cluster, 1, [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }]);
  cluster.run(60_000);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(60_000);
  t.deepEqual(usesIn(cluster), ["1 removed"]);
  cluster.run(700_000);
  t.deepEqual(usesIn(cluster), []);
});

test("23.4: the time of a restore outlasts takeovers", async (t) => {
  const store = new MemoryStore();
  const since = async (generation, now) => (await lineageOf({ store, generation } as any, () => crypto.randomUUID(), now)).since;
  t.deepEqual([await since(1, 10), await since(1, 20), await since(2, 30), await since(2, 40)], [10, 10, 30, 30]);
});
