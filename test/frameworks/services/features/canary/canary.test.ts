/** Canary releases on the simulated machine. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { factsOf } from "../../../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { findServiceProblems } from "../../../../../src/frameworks/services/features/notifications/alerts/service-problems.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { Rig } from "../notifications/alerts/rig.ts";
import { CANARY, World } from "./world.ts";

const MANUAL = { canary: { instances: 1 } };
const UNROUTED = { routes: [] };
const OLD = ["old", "old", "old"];
const GOOD = ["good", "good", "good"];
const MIXED = ["good", "old", "old"];
const isOver = (world) => () => world.service().status === "running";
const taskOf = (world, cmd) => world.liveTasks().find(({ info }) => info.command.value === cmd);

function released(cmd, fields = {}, ms = 0) {
  const world = new World(fields);
  world.release(cmd);
  world.pass(ms);
  return world;
}

test("30.2: a version that answers with errors reaches only its canary, and is rolled back", (t) => {
  const world = released("bad");
  world.passUntil(() => world.service().rollout.failure !== undefined, 20_000);
  t.deepEqual(world.serving, ["old", "old"]);
  world.passUntil(isOver(world));
  const message = "the canary failed 100 of 100 requests, and the earlier version 0 of 200";
  t.like(world.service().rollout, { state: "rolled_back", failure: { code: "canary", message } });
  t.deepEqual([world.serving, world.most.bad], [OLD, 1]);
  t.like(serviceProblems(world.service(), world.now), [{ kind: "rollout", cause: `the last change was rolled back: ${message}` }]);
});

test("a rollback names a few of the canary's failed requests, and none of the earlier version", (t) => {
  const world = released("bad");
  world.failedIdsOf = (cmd) => [1, 2, 3, 4].map((number) => `${cmd}-${number}`);
  world.passUntil(isOver(world));
  t.regex(world.service().rollout.failure.message, /0 of 200; for mesarch trace request: bad-2, bad-3, bad-4$/);
});

test("30.2: a good version is promoted when its time is over, which may exceed the deadline", (t) => {
  const world = released("good", { progressDeadlineSeconds: 20 }, 55_000);
  t.deepEqual(world.serving, MIXED);
  t.like(world.service(), { health: { state: "deploying" }, canary: { state: "observing", requests: { canary: { errors: 0 } } } });
  world.passUntil(isOver(world), 30_000);
  t.deepEqual([world.serving, world.service().rollout], [GOOD, undefined]);
  t.regex(world.messages.join("\n"), /the canary was promoted after 60 s: the canary failed 0 of \d+ requests/);
});

test("30.2: unanswered requests cause a rollback only if they recur, and the earlier version answers", (t) => {
  for (const [hanging, ms, expected] of [
    [["good"], 10_000, MIXED],
    [["good"], 30_000, OLD],
    [["good", "old"], 30_000, MIXED],
  ]) {
    const world = released("good", {}, 20_000);
    world.hanging = hanging;
    world.pass(ms);
    world.hanging = [];
    world.pass(10_000);
    t.deepEqual(world.serving, expected);
  }
});

test("30.2: silence and too few requests never promote, and are listed as a problem", (t) => {
  for (const [fault, message] of [
    [{ isIngressSilent: true }, /waiting for counts from the ingress on a/],
    [{ requests: 1 }, /fewer than 100 requests/],
  ]) {
    const world = Object.assign(released("good"), fault);
    world.pass(320_000);
    t.deepEqual([world.serving, world.service().canary.state], [MIXED, "undecided"]);
    t.regex(serviceProblems(world.service(), world.now).find(({ kind }) => kind === "rollout").cause, message);
  }
});

test("30.2: good counts do not promote a canary whose ingress has fallen silent since", (t) => {
  const world = released("good", {}, 50_000);
  world.isIngressSilent = true;
  world.pass(60_000);
  t.deepEqual(world.serving, MIXED);
});

test("30.2: during an outage of the database neither version is judged, and afterwards both are", (t) => {
  for (const [cmd, beforeMs, expected] of [
    ["good", 0, GOOD],
    ["good", 56_000, GOOD],
    ["bad", 0, OLD],
  ]) {
    const world = released(cmd, {}, beforeMs);
    world.isDatabaseDown = true;
    world.pass(120_000);
    t.deepEqual(world.serving, [cmd, "old", "old"]);
    t.regex(world.service().canary.message, /undecided: the earlier version fails too/);
    world.isDatabaseDown = false;
    world.passUntil(isOver(world));
    t.deepEqual(world.serving, expected);
  }
});

test("30.2: while all instances fail their checks, the deadline does not roll the canary back, and the service is down", (t) => {
  const world = released("good", { progressDeadlineSeconds: 20 }, 20_000);
  const report = world.report.bind(world);
  world.report = (task, status) => report(task, "healthy" in status ? { healthy: false } : status);
  for (const task of world.liveTasks()) world.report(task, { healthy: false });
  world.pass(60_000);
  t.like(world.service(), { canary: { state: "undecided" }, rollout: { state: "rolling" }, counts: { ready: 0 } });
  t.is(world.service().health.state, "down");
  world.report = report;
  for (const task of world.liveTasks()) world.report(task, { healthy: true });
  world.passUntil(isOver(world));
  t.deepEqual(world.serving, GOOD);
});

test("30.2: a canary that never becomes ready, or keeps crashing, is rolled back without autoRollback", (t) => {
  for (const [cmd, fields, code] of [
    ["sick", { progressDeadlineSeconds: 20 }, "deadline"],
    ["crash", {}, "canary"],
  ]) {
    const world = released(cmd, fields);
    world.passUntil(isOver(world), 40_000);
    t.deepEqual([world.serving, world.service().rollout.failure.code], [OLD, code]);
  }
});

test("30.2: without routes, only the checks and the time decide", (t) => {
  const world = released("good", UNROUTED, 50_000);
  t.regex(world.service().canary.message, /only its checks and the time decide/);
  world.passUntil(isOver(world), 30_000);
  t.deepEqual(world.serving, GOOD);
});

test("30.1: without seconds it waits for a promotion that names its version, which may be repeated", (t) => {
  const world = released("late", MANUAL, 10_000);
  const late = world.service().runVersion;
  world.release("good");
  t.throws(() => world.promote(), { code: "conflict", message: /not ready/ });
  world.pass(90_000);
  t.deepEqual([world.serving, world.service().canary.state, world.machine.queries.deployments().length], [MIXED, "waiting", 1]);
  t.throws(() => world.promote(late), { code: "conflict", message: /its current version is/ });
  world.promote();
  t.is(world.promote().changes[0].action, "none");
  world.passUntil(isOver(world));
  t.deepEqual(world.serving, GOOD);
  t.like(
    world.machine.queries.events("/web").find(({ message }) => message.startsWith("promoted the canary")),
    { author: "ann" },
  );
});

test("30.1: crashed and added instances get the earlier version", (t) => {
  const world = released("good", MANUAL, 10_000);
  world.crash(taskOf(world, "old"));
  world.command((state) => commands.scale(state, "/web", 5, { force: true }));
  world.pass(10_000);
  t.deepEqual(world.serving, ["good", "old", "old", "old", "old"]);
  for (const count of [0, 2]) {
    world.command((state) => commands.scale(state, "/web", count, { force: true }));
    world.pass(10_000);
  }
  t.deepEqual([world.serving, world.most.good], [["good", "old"], 1]);
});

test("30.1: one instance is left to the earlier version, and the canary of a single instance runs beside it", (t) => {
  t.deepEqual(released("good", { canary: { instances: 9 } }, 10_000).serving, ["good", "good", "old"]);
  const world = released("good", { instances: 1, ...MANUAL }, 10_000);
  t.deepEqual(world.serving, ["good", "old"]);
  world.crash(taskOf(world, "old"));
  world.pass(10_000);
  t.deepEqual(world.serving, ["good", "old"]);
  world.promote();
  world.passUntil(isOver(world));
  t.deepEqual(world.serving, ["good"]);

  const kept = taskOf(world, "good");
  world.release("bad");
  world.passUntil(isOver(world));
  t.deepEqual(world.liveTasks(), [kept]);
});

test("30.2: a single instance that must stop first is replaced by its canary, which is judged by the limit alone", (t) => {
  const world = released("bad", { instances: 1, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } });
  world.passUntil(() => t.true(world.liveTasks().length <= 1) && isOver(world)());
  t.deepEqual([world.serving, world.service().rollout.failure.code], [["old"], "canary"]);
});

test("30.1: a rollback skips the canary, unless it returns to a version that was never promoted", (t) => {
  const world = released("good");
  world.passUntil(isOver(world));
  world.command((state) => commands.rollback(state, "/web", undefined, {}));
  world.passUntil(isOver(world), 15_000);
  t.deepEqual(world.serving, OLD);

  world.release("first", MANUAL);
  world.pass(10_000);
  const { deploymentId } = world.release("second", MANUAL);
  world.pass(10_000);
  world.command((state) => commands.cancelDeployment(state, deploymentId, {}));
  world.pass(30_000);
  t.deepEqual(world.serving, ["first", "old", "old"]);
});

test("30.1: a deployment that is ended by force spreads no unpromoted version", (t) => {
  const world = released("good", MANUAL, 10_000);
  world.command((state) => commands.endDeployment(state, world.service().deploymentId, {}));
  for (const task of world.liveTasks()) world.crash(task);
  world.pass(10_000);
  t.deepEqual(world.serving, OLD);
});

test("30.1: removing the field finishes the rollout", (t) => {
  const world = released("good", MANUAL, 10_000);
  world.release("good", { canary: false });
  world.passUntil(isOver(world), 15_000);
  t.deepEqual(world.serving, GOOD);
});

test("30.1: a takeover after any write of a release or a promotion spreads no unpromoted version", (t) => {
  for (let effects = 0; effects < 5; effects++) {
    const world = new World(MANUAL);
    world.crashAfter(effects);
    world.release("good");
    world.pass(1_000);
    world.release("good");
    world.pass(10_000);
    t.deepEqual([world.serving, world.most.good], [MIXED, 1]);
    world.crashAfter(effects);
    world.promote();
    world.pass(10_000);
    world.promote();
    world.passUntil(isOver(world));
    t.deepEqual(world.serving, GOOD);
  }
});

test("a canary is refused where two versions cannot share the requests, and with a misspelled field", (t) => {
  const world = new World();
  const volumes = { container: { volumes: [{ containerPath: "data", persistent: { size: 1 } }] } };
  t.throws(() => world.release("new", volumes), { code: "invalid", message: /canary: cannot be used with persistent volumes/ });
  t.throws(() => world.release("new", { everyHost: true, instances: 1 }), { code: "invalid", message: /canary: cannot be used for a service/ });
  t.throws(() => world.release("new", { canary: { ...CANARY, maxErrors: 1 } }), { code: "invalid", message: /maxErrors: is not a field/ });
  t.throws(() => world.release("new", { canary: { maxErrorRate: 2 } }), { code: "invalid", message: /maxErrorRate/ });
});

test("the verdict and its counts are a span of the deployment's trace", (t) => {
  for (const [cmd, outcome, errors] of [
    ["good", "promoted", 0],
    ["bad", "failed", 100],
  ]) {
    const world = new World({ canary: { seconds: 1 } });
    const identity = `00-${"1".repeat(32)}-${"c".repeat(16)}-01`;
    world.release(cmd, {}, { trace: { traceparent: identity, span: { name: "mesarch.call PUT", identity, startTime: 0, attributes: {} } } });
    world.passUntil(isOver(world));
    const spans = [...world.store].flatMap(([key, value]) => (key.startsWith("span/") ? [JSON.parse(Buffer.from(value))] : []));
    t.like(
      spans.find(({ name }) => name === "mesarch.deployment.canary"),
      {
        parent: spans.find(({ parent }) => parent === identity).identity,
        attributes: { "mesarch.deployment.outcome": outcome, "mesarch.canary.requests": 100, "mesarch.canary.errors": errors },
      },
    );
  }
});

test("30.1: a drain moves the canary and the earlier instances, each with its own version", (t) => {
  const world = released("good", MANUAL, 10_000);
  for (const cmd of ["good", "old"]) {
    const { agentId } = world.instances().find(({ taskId }) => world.commandOf(taskId) === cmd);
    world.drain(world.agent(agentId), "safe");
    world.passUntil(() => world.instances().every((each) => each.agentId !== agentId), 30_000);
    t.deepEqual(world.serving, MIXED);
  }
});

test("a rollback reaches a notification channel once, with the counts", async (t) => {
  const [world, rig] = [released("bad"), new Rig(t)];
  const { machine } = world;
  rig.find = (findings, incidents) =>
    machine.command(world.now, (state) => findServiceProblems(findings, factsOf(state, machine.queries, "/web"), incidents, world.now));
  for (let seconds = 0; seconds < 120; seconds += 3) {
    world.pass(3_000);
    await rig.run(3);
  }
  const [notification, ...others] = rig.inboxes.get("ops");
  t.like(notification, { event: "problem", title: "The rollout of /web has failed", items: [{ kind: "rollout", subject: "/web" }] });
  t.regex(notification.items[0].message, /the canary failed 100 of 100 requests, and the earlier version 0 of 200/);
  t.deepEqual([others, rig.warnings], [[], []]);
});

test("a service with a canary can be removed while another one has a canary", (t) => {
  const world = released("good", MANUAL, 10_000);
  for (const cmd of ["old", "good"]) {
    world.apply({ id: "other", cmd, ...MANUAL });
    world.pass(20_000);
  }
  world.command((state) => commands.remove(state, "/other", { force: true }));
  world.passUntil(() => world.machine.queries.serviceIds().length === 1);
  world.promote();
  world.passUntil(isOver(world));
  t.deepEqual(world.serving, GOOD);
});

test("30.1: a removal that is undone does not promote the canary", (t) => {
  const world = released("good", MANUAL, 10_000);
  const { deploymentId } = world.command((state) => commands.remove(state, "/web", { force: true }));
  world.command((state) => commands.cancelDeployment(state, deploymentId, {}));
  world.pass(30_000);
  t.deepEqual(world.serving, MIXED);
});

test("30.2: the time in which a service is being suspended does not promote its canary", (t) => {
  const world = released("good", { ...UNROUTED, canary: { seconds: 20 } }, 10_000);
  const report = world.report.bind(world);
  world.report = () => {};
  world.command((state) => commands.scale(state, "/web", 0, { force: true }));
  world.pass(30_000);
  t.is(world.service().status, "deploying");
  world.report = report;
  world.passUntil(() => world.liveTasks().length === 0);
  world.command((state) => commands.scale(state, "/web", 3, { force: true }));
  world.passUntil(() => world.serving.length === 3);
  t.deepEqual(world.serving, MIXED);
});

test("a dependent that waits for a canary keeps its version if a user rolls the canary back", (t) => {
  const world = new World(MANUAL);
  const dependent = { id: "front", dependencies: ["/web"] };
  world.apply({ ...dependent, cmd: "old front" });
  world.pass(20_000);
  const kept = taskOf(world, "old front");
  world.release("good");
  world.apply({ ...dependent, cmd: "new front" });
  world.pass(20_000);
  world.command((state) => commands.rollback(state, "/web", undefined, { force: true }));
  world.pass(30_000);
  t.deepEqual([world.serving, taskOf(world, "old front")?.id, taskOf(world, "new front")?.id], [OLD, kept.id, undefined]);
});

test("30.2: an ingress of a large cluster is not silent between its rare reports", (t) => {
  const world = Object.assign(released("good", { canary: { seconds: 600 } }), { intervalMs: 60_000 });
  world.pass(240_000);
  for (let seconds = 0; seconds < 60; seconds += 10) {
    world.pass(10_000);
    t.is(world.service().canary.state, "observing");
  }
});
