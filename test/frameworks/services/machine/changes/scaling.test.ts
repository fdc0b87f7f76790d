/** The number of instances is independent of versions and rollouts. */
import test from "ava";
import { followRollout } from "../../../../../src/cli/services/rollout.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import type { SimulatedTask } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const S = 1_000;
const ROLLBACK = { autoRollback: true, progressDeadlineSeconds: 60 };
const IN_PLACE = { upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] } };

function deploy(cluster: SilentCluster, cmd: string, fields: object = {}, ms: number = 30 * S): SilentCluster {
  cluster.apply({ cmd, instances: 2, healthChecks: [{ protocol: "TCP" }], ...fields }, { force: true });
  cluster.run(ms);
  return cluster;
}

function scale(cluster: SilentCluster, instances: number, ms: number = 10 * S): void {
  cluster.command((state) => commands.scale(state, "/web", instances, { force: true }));
  cluster.run(ms);
}

function serving(fields: object = {}): SilentCluster {
  return deploy(new SilentCluster(3), "v1", fields, 5 * S);
}

function readyCommands(cluster: SilentCluster): string[] {
  return cluster.machine.queries.readyInstances("/web")!.map(({ taskId }) => cluster.tasks.get(taskId)!.info.command!.value!);
}

for (const [name, strategy] of Object.entries({ "with extra instances": {}, "in place": IN_PLACE })) {
  for (const counts of [
    [3, 2, 3, 2, 3, 2],
    [7, 8, 9, 10, 11, 12],
    [5, 4, 3, 2, 1, 2],
  ]) {
    test(`scaling to ${counts.join(", ")} does not postpone the rollback of an update ${name}`, (t) => {
      const cluster = deploy(serving({ instances: 6 }), "sick", { ...ROLLBACK, ...strategy, instances: 6 }, 10 * S);
      for (const count of counts.slice(0, -1)) scale(cluster, count, 9 * S);
      t.is(cluster.service().rollout!.state, "rolling");
      scale(cluster, counts.at(-1)!, 20 * S);
      t.like(cluster.service(), { app: { cmd: "v1", instances: counts.at(-1) }, rollout: { failure: { code: "deadline" } } });
    });
  }
}

test("scaling does not hide a crash loop", (t) => {
  const cluster = deploy(serving(), "crash", { autoRollback: true }, S);
  for (let round = 0; round < 20 && cluster.service().app.cmd === "crash"; round++) scale(cluster, 3 - (round % 2), 2 * S);
  t.like(cluster.service(), { app: { cmd: "v1" }, rollout: { failure: { code: "crash_loop" } } });
});

test("a slow update that is scaled up keeps counting its progress", (t) => {
  const slow = { ...ROLLBACK, progressDeadlineSeconds: 10, minReadySeconds: 8, upgradeStrategy: { maximumOverCapacity: 0 } };
  const cluster = deploy(serving(), "v2", slow, S);
  scale(cluster, 8, 150 * S);
  t.deepEqual(readyCommands(cluster), Array(8).fill("v2"));
});

test("an update that is scaled still gets its full deadline after an old instance was slow to stop", (t) => {
  const fields = { ...ROLLBACK, ...IN_PLACE, progressDeadlineSeconds: 20, taskKillGracePeriodSeconds: 60 };
  const cluster = serving(fields);
  const { onKill } = cluster;
  const killed: SimulatedTask[] = [];
  cluster.onKill = (task): void => void killed.push(task);
  deploy(cluster, "v2", fields, 5 * S);
  scale(cluster, 1, 40 * S);
  cluster.onKill = onKill;
  for (const task of killed) cluster.onKill(task);
  cluster.run(60 * S);
  t.deepEqual(readyCommands(cluster), ["v2"]);
});

test("a rollout that is marked as failed stays so when it is scaled", (t) => {
  const cluster = deploy(serving(), "sick", {}, 601 * S);
  const { failure } = cluster.service().rollout!;
  scale(cluster, 1);
  t.like(cluster.service().rollout, { state: "failed", failure: failure! });
});

test("scaling back from a number that does not fit ends the failure", (t) => {
  const cluster = serving({ constraints: [["hostname", "UNIQUE"]] });
  scale(cluster, 5, 601 * S);
  t.is(cluster.service().rollout!.state, "failed");
  scale(cluster, 4);
  t.is(cluster.service().rollout!.state, "rolling");
});

for (const [name, fields] of Object.entries({
  "a failed release step": { cmd: "v2", releaseStep: "crash" },
  "a version that never becomes ready": { cmd: "sick" },
  "a rollout that has stopped": { cmd: "sick", progressDeadlineSeconds: 10 },
  "a failed step of a file with more instances": { cmd: "v2", releaseStep: "crash", instances: 4 },
})) {
  test(`I48: the working version is scaled up after ${name}, also through a takeover`, (t) => {
    const cluster = deploy(serving(), fields.cmd, fields);
    scale(cluster, 6, 0);
    cluster.takeOver();
    cluster.run(10 * S);
    t.deepEqual(readyCommands(cluster), Array(6).fill("v1"));
  });
}

test("after a failed release step, the command scale waits for the working version, and apply still fails", async (t) => {
  const follow = async (isScaling: boolean): Promise<number> => {
    const cluster = deploy(serving(), "v2", { releaseStep: "crash" });
    const { changes } = cluster.command((state) => commands.scale(state, "/web", 6, {}));
    const call = async (): Promise<object> => {
      const body = [cluster.service()];
      cluster.run(5 * S);
      return { body };
    };
    const options = { waitMs: Infinity, signal: new AbortController().signal, note: (): void => {}, operator: { async *logs() {} }, isScaling };
    await followRollout({ call } as any, { changes } as any, options);
    return cluster.service().counts.ready;
  };
  t.is(await follow(true), 6);
  await t.throwsAsync(follow(false), { message: /release step/ });
});

test("I48: scaling starts no earlier version on new volumes, or after a scale to 0", (t) => {
  const failing = { releaseStep: "crash" };
  const stateful = deploy(serving(VOLUME), "v2", { ...VOLUME, ...failing });
  scale(stateful, 3);
  t.deepEqual(readyCommands(stateful), ["v1", "v1"]);
  const suspended = deploy(serving(), "v2", failing);
  scale(suspended, 0);
  scale(suspended, 3);
  t.deepEqual(readyCommands(suspended), []);
});

test("scaling pushes no definition out of the history, which stays bounded", (t) => {
  const cluster = serving();
  for (let number = 2; number <= 12; number++) deploy(cluster, `v${number}`);
  for (let round = 0; round < 25; round++) {
    scale(cluster, 3 + (round % 2), 0);
    if (round === 12) cluster.takeOver();
  }
  const { queries } = cluster.machine;
  const stored = queries.versions("/web").map((version) => queries.definition("/web", version)!.app.cmd);
  t.deepEqual([...new Set(stored)], ["v12", "v11", "v10", "v9", "v8", "v7", "v6", "v5", "v4", "v3"]);
  t.is(stored.length, 20);
  t.is(queries.definitionVersions("/web").length, 11);
});

test("the stored version has the wanted number, which is where releases 0.2.0 and 0.3.0 read it", (t) => {
  const cluster = serving();
  scale(cluster, 5);
  const read = (key: string): any => JSON.parse(new TextDecoder().decode(cluster.store.get(key)));
  const { version, indexes } = read("service/web");
  t.deepEqual([read(`version/web@${version}`).app.instances, indexes.length], [5, 5]);
});

test("a definition without instances keeps the number, but resumes a suspended service", (t) => {
  const cluster = serving();
  scale(cluster, 5);
  t.deepEqual(readyCommands(deploy(cluster, "v2", { instances: undefined })), Array(5).fill("v2"));
  t.is(deploy(cluster, "v2", { instances: 3 }).service().app.instances, 3);
  scale(cluster, 0);
  t.deepEqual(readyCommands(deploy(cluster, "v2", { instances: undefined })), ["v2"]);
});

test("a scaled service can become one that runs on every host", (t) => {
  const cluster = deploy(serving({ instances: 5 }), "v2", { instances: undefined, everyHost: true });
  t.like(cluster.service(), { app: { instances: 1, everyHost: true } });
});

test("a rollback to a named version keeps the number of instances", (t) => {
  const cluster = serving();
  const { version } = cluster.service();
  scale(deploy(cluster, "v2"), 5);
  cluster.command((state) => commands.rollback(state, "/web", version, {}));
  cluster.run(30 * S);
  t.deepEqual(readyCommands(cluster), Array(5).fill("v1"));
});

test("a rollback to a named version resumes a suspended service", (t) => {
  const cluster = serving();
  const { version } = cluster.service();
  scale(cluster, 0);
  cluster.command((state) => commands.rollback(state, "/web", version, {}));
  cluster.run(30 * S);
  t.deepEqual(readyCommands(cluster), ["v1", "v1"]);
});

test("a change that neither restarts nor scales does not make an automatic rollback keep the number of the failed file", (t) => {
  const cluster = deploy(serving({ instances: 5 }), "sick", { ...ROLLBACK, instances: 1 }, 5 * S);
  deploy(cluster, "sick", { ...ROLLBACK, instances: 1, backoffSeconds: 2 }, 120 * S);
  t.like(cluster.service().app, { cmd: "v1", instances: 5 });
});

test("an automatic rollback undoes the number of the failed file, but no scaling", (t) => {
  t.like(deploy(serving(), "sick", { ...ROLLBACK, instances: 4 }, 90 * S).service().app, { cmd: "v1", instances: 2 });
  const cluster = deploy(serving(), "sick", ROLLBACK);
  scale(cluster, 5);
  deploy(cluster, "crash", { ...ROLLBACK, instances: undefined }, 90 * S);
  t.deepEqual(readyCommands(cluster), Array(5).fill("v1"));
});
