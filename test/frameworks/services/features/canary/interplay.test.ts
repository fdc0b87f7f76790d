/** Canary releases together with other features, on the simulated machine. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { hasCanary } from "../../../../../src/frameworks/services/machine/rules/canary.ts";
import { factsOf } from "../../../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { findServiceProblems } from "../../../../../src/frameworks/services/features/notifications/alerts/service-problems.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { DATABASE, HomeCluster } from "../../machine/homes/home-cluster.ts";
import { Rig } from "../notifications/alerts/rig.ts";
import { World } from "./world.ts";

const MANUAL = { canary: { instances: 1 } };
const OLD = ["old", "old", "old"];
const scale = (world, count) => world.command((state) => commands.scale(state, "/web", count, { force: true }));

/** Returns a function that passes time for both the services and the notifications. */
function notifying(world, rig) {
  rig.find = (findings, incidents) =>
    world.machine.command(world.now, (state) => {
      for (const id of state.services.keys()) findServiceProblems(findings, factsOf(state, world.machine.queries, id), incidents, world.now);
    });
  return async (seconds) => {
    for (let passed = 0; passed < seconds; passed += 3) {
      world.pass(3_000);
      await rig.run(3);
    }
  };
}

test("an automatic promotion is announced once, with the counts, and is no problem", async (t) => {
  const [world, rig] = [new World({ canary: { seconds: 10 } }), new Rig(t)];
  const pass = notifying(world, rig);
  // A new channel gets no earlier notices.
  await pass(9);
  world.release("good");
  world.passUntil(() => world.messages.some((message) => message.includes("promoted")));
  world.takeOver();
  await pass(30);
  t.deepEqual(serviceProblems(world.service(), world.now), []);
  await pass(400);
  world.release("next", MANUAL);
  await pass(9);
  world.promote();
  await pass(30);
  const [notification, ...others] = rig.inboxes.get("ops");
  t.like(notification, { event: "recovery", title: "The canary of /web was promoted", items: [{ kind: "recovery", subject: "/web" }] });
  t.regex(
    notification.items[0].message,
    /^the canary was promoted after 10 s: the canary failed 0 of \d+ requests, and the earlier version 0 of \d+$/,
  );
  t.deepEqual([others, rig.warnings], [[], []]);
});

test("many promotions leave room for the notification of a problem", async (t) => {
  const [world, rig] = [new World(), new Rig(t)];
  const pass = notifying(world, rig);
  for (const cmd of ["old", "good"]) {
    for (let i = 0; i < 26; i++) world.apply({ id: `app${i}`, cmd, minReadySeconds: 0, canary: { seconds: 1 } });
    await pass(15);
  }
  world.release("bad");
  await pass(30);
  const titles = rig.inboxes.get("ops").map(({ title }) => title.replace(/\/app.*/, "…"));
  t.deepEqual([...new Set(titles)], ["The canary of …", "The rollout of /web has failed"]);
});

test("30.1: a larger version that needs sole use of a host path replaces only one of two earlier canaries", (t) => {
  const fields = { ...DATABASE, instances: 3, upgradeStrategy: { maxUnavailable: 2 } };
  const cluster = HomeCluster.running({ ...fields, cmd: "old" });
  const commandsOf = (tasks) => tasks.map(({ info }) => info.command.value).sort();
  cluster.deploy({ ...fields, cmd: "first", canary: { instances: 2 } });
  t.deepEqual(commandsOf(cluster.liveTasks()), ["first", "first", "old"]);
  let most = 0;
  cluster.onStep = () => (most = Math.max(most, cluster.instances().filter(({ version }) => version === cluster.service().version).length));
  cluster.deploy({ ...fields, cmd: "second", mem: 64, ...MANUAL });
  t.deepEqual([commandsOf(cluster.liveTasks()), most, cluster.mostWriters], [["old", "old", "second"], 1, 1]);
});

test("a version that is applied to a suspended service has no canary", (t) => {
  const world = new World(MANUAL);
  scale(world, 0);
  world.pass(10_000);
  world.release("good");
  world.pass(10_000);
  t.deepEqual(world.serving, ["good", "good", "good"]);
});

test("30.1: a suspended or cancelled canary stays unpromoted until a rollback, or the removal of the field", (t) => {
  const suspend = (world) => scale(world, 0);
  const cancel = (world) => world.command((state) => commands.endDeployment(state, world.service().deploymentId, {}));
  const rollBack = (world) => world.command((state) => commands.rollback(state, "/web", undefined, {}));
  const accept = (world) => world.release("good", { instances: world.service().desired, canary: false });
  for (const [interrupt, end, cmd, count] of [
    [suspend, rollBack, "old", 0],
    [suspend, accept, "good", 0],
    [cancel, rollBack, "old", 3],
    [cancel, accept, "good", 3],
  ]) {
    const world = new World(MANUAL);
    const canaries = [() => world.release("good"), interrupt, end].map((step) => {
      step(world);
      world.pass(10_000);
      return world.command((state) => hasCanary(state.services.get("/web")));
    });
    t.deepEqual([canaries, world.service().app.cmd, world.serving.length], [[true, true, false], cmd, count]);
  }
});

test("30.2: a canary that fails after a suspension is rolled back, also if it is a correction", (t) => {
  for (const cmd of ["bad", "good"]) {
    const world = new World();
    world.release(cmd);
    for (const count of [0, 3]) {
      scale(world, count);
      world.pass(count === 0 ? 10_000 : 3_000);
    }
    if (cmd === "good") world.release("bad");
    world.pass(40_000);
    t.deepEqual([world.serving, world.service().rollout.state], [OLD, "rolled_back"]);
  }
});
