/** The health state of a service, its history and its metrics. */
import test from "ava";
import { HEALTH_FAILURE_LABEL } from "../../../src/core/model/labels.ts";
import { displayName } from "../../../src/core/model/task-name.ts";
import { MAX_MEASURED, measureWorkloads } from "../../../src/frameworks/common/workload-metrics.ts";
import { MAX_EVENTS } from "../../../src/frameworks/services/machine/history/history.ts";
import { parseRecord } from "../../../src/frameworks/services/machine/records.ts";
import { measureServices } from "../../../src/frameworks/services/metrics.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import { userCommand } from "../../../src/ui/pages/task/user-command.ts";
import { idle, startApi } from "./api/in-process.ts";
import { SilentCluster } from "./silent-cluster.ts";

const CHECKED = { healthChecks: [{ path: "/up" }] };

function started(fields: object = {}, ms: number = 5_000): SilentCluster {
  const cluster = new SilentCluster(3);
  cluster.apply(fields, { author: "ann" });
  cluster.run(ms);
  return cluster;
}

const healthOf = (cluster) => `${cluster.service().health.state}: ${cluster.service().health.reason}`;
const eventsOf = (cluster, kind?: string) => cluster.machine.queries.events("/web").filter((event) => (kind ?? event.kind) === event.kind);

for (const [fields, expected] of [
  [{}, /^healthy/],
  [{ instances: 0 }, /^suspended/],
  [{ cmd: "exit 0" }, /^failing: .*a service must keep running/],
  [{ mem: 9_000_000 }, /^waiting/],
  [{ cmd: "sick", ...CHECKED }, /^waiting: .*health check/],
  [{ routes: [{ host: "web.example" }] }, /^degraded: http:\/\/web.example: no ingress/],
  [{ everyHost: true }, /^healthy/],
  [{ everyHost: true, constraints: [["hostname", "IS", "none"]] }, /^waiting: .*constraint/],
  [{ releaseStep: { cmd: "migrate" } }, /^deploying: the release step/],
  [{ releaseStep: { cmd: "crash" } }, /^failing: .*release step.*status 1/],
  [{ releaseStep: { cmd: "migrate" }, mem: 9_000_000 }, /^waiting: the release step has not started: ./],
  [{ cmd: "exit 0", releaseStep: {} }, /^healthy: the step has completed/],
] as const) {
  test(`the health of ${JSON.stringify(fields)} is ${expected.source}`, (t) => {
    const cluster = new SilentCluster(3);
    cluster.apply(fields, { isAdmin: true });
    cluster.run(40_000);
    t.regex(healthOf(cluster), expected);
  });
}

test("a crash loop is failing at every moment, its status stays deploying, and a correction ends it", (t) => {
  const cluster = started({ cmd: "crash" });
  for (let tick = 0; tick < 40; tick++) {
    cluster.run(250);
    t.like(cluster.service(), { status: "deploying", health: { state: "failing" } });
  }
  t.like(eventsOf(cluster, "restart"), [{ message: "Command exited with status 1", count: cluster.service().restarts, indexes: [0] }]);
  cluster.apply({}, { force: true });
  cluster.run(250);
  t.regex(healthOf(cluster), /^deploying/);
  cluster.run(10_000);
  t.deepEqual(
    eventsOf(cluster, "health").map(({ state }) => state),
    ["failing", "healthy"],
  );
});

test("a program that crashes every 45 s is failing from its third crash, until it has run for 90 s", (t) => {
  const cluster = started({}, 45_000);
  for (const expected of [/^healthy/, /^healthy/, /^failing/]) {
    cluster.crash(cluster.liveTasks()[0]);
    cluster.run(45_000);
    t.regex(healthOf(cluster), expected);
  }
  cluster.run(50_000);
  t.regex(healthOf(cluster), /^healthy/);
});

test("an ordinary rollout with a release step records no change of health", (t) => {
  t.deepEqual(eventsOf(started({ releaseStep: { cmd: "exit 0" } }, 20_000), "health"), []);
});

test("a failed check degrades a service, and takes it down if no instance is left in discovery", (t) => {
  const cluster = started({ instances: 2, healthChecks: [{ ...CHECKED.healthChecks[0], maxConsecutiveFailures: 0 }] });
  for (const [position, expected] of [/^degraded: .*GET \/up/, /^down: .*GET \/up/].entries()) {
    cluster.report(cluster.liveTasks()[position], { healthy: false, labels: { labels: [{ key: HEALTH_FAILURE_LABEL, value: "503" }] } });
    cluster.run(3_000);
    t.regex(healthOf(cluster), expected);
  }
  cluster.takeOver();
  cluster.run(3_000);
  t.like(eventsOf(cluster, "check"), [{ count: 2, indexes: [0, 1] }]);
});

test("moves name their hosts and causes, and are not restarts", (t) => {
  const cluster = started({ instances: 2 });
  const [silent, drained] = cluster.instances().map(({ host }) => host);
  cluster.cutOff(silent);
  t.regex(healthOf(cluster), /^degraded: the host is silent/);
  cluster.run(20_000);
  cluster.takeOver();
  cluster.sendList();
  cluster.drain(cluster.agent(drained), "safe", 120_000);
  cluster.run(20_000);
  t.like(eventsOf(cluster, "move"), [
    { message: `replaced, because ${silent} is silent`, count: undefined },
    { message: `left ${drained} for a drain or maintenance` },
  ]);
  t.like(cluster.service(), { restarts: 0, health: { state: "healthy" } });
});

test("an automatic rollback leaves a service degraded, also in its metrics", async (t) => {
  const cluster = started();
  cluster.apply({ cmd: "crash", progressDeadlineSeconds: 20, autoRollback: true });
  cluster.run(60_000);
  t.regex(healthOf(cluster), /^degraded: the last change was rolled back/);
  const service = "/web";
  t.deepEqual(
    (await measureServices(cluster.machine.queries)).filter(([, value]) => value > 0),
    [
      ["workloads", 1, { kind: "service", state: "degraded" }],
      ["serviceHealth", 1, { service, state: "degraded" }],
      ["serviceReady", 1, { service }],
      ["serviceDesired", 1, { service }],
      ["serviceRestarts", cluster.service().restarts, { service }],
      ["serviceRollout", 1, { service, state: "rolled_back" }],
      ["problems", 1, { kind: "rollout", subject: service, severity: "warning" }],
    ],
  );
});

test("the history is bounded, keeps its rollouts, and survives a takeover", (t) => {
  const cluster = started({ backoffSeconds: 0 });
  for (let failure = 0; failure < 60; failure++) {
    cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_FAILED, message: `${failure} ${"é".repeat(900)}` });
    cluster.run(1_500);
  }
  cluster.run(10_000);
  const events = eventsOf(cluster);
  const pastBytes = JSON.stringify(cluster.machine.queries.pastInstances("/web", 0)).length;
  t.true(events.length <= MAX_EVENTS && cluster.store.get("history/web").length < 17 * 1024 + pastBytes && pastBytes < 50 * 1024);
  t.like(events[0], { message: "created", author: "ann" });
  cluster.takeOver();
  cluster.run(5_000);
  t.deepEqual([eventsOf(cluster), cluster.service().restarts, cluster.instances()[0].restarts], [events, 60, 60]);
});

test("the restarts of a broken version do not count for an instance that ran throughout", (t) => {
  const cluster = started();
  const [{ taskId }] = cluster.instances();
  cluster.apply({ cmd: "crash" });
  cluster.run(20_000);
  const stored = () => parseRecord(cluster.store.get("history/web"));
  t.like(stored(), { restartsByVersion: [[cluster.service().runVersion]] });
  t.like(cluster.instances(), [{ taskId, restarts: 0 }]);
  cluster.apply({}, { force: true });
  cluster.run(20_000);
  t.like(cluster.instances(), [{ taskId, restarts: 0 }]);
  t.true(cluster.service().restarts > 0);
  t.deepEqual(stored().restartsByVersion, []);
});

test("the restarts that release 0.9.0 has stored count for the current version", (t) => {
  const cluster = started();
  const { restartsByVersion, ...record } = parseRecord(cluster.store.get("history/web"));
  cluster.store.set("history/web", Buffer.from(JSON.stringify({ ...record, restarts: 3, restartsByIndex: [[0, 3]] })));
  cluster.takeOver();
  cluster.run(5_000);
  t.is(cluster.instances()[0].restarts, 3);
});

test("a service does not inherit a history that an earlier release has left behind", (t) => {
  const cluster = new SilentCluster(3);
  cluster.apply({ instances: 0 }, { owner: { principal: "eve" } });
  cluster.store.set("history/web", started().store.get("history/web"));
  cluster.takeOver();
  t.deepEqual(eventsOf(cluster), []);
});

test("health and events are shown only to those who may view the service, and name no values", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", idle("web"), "bob");
  await succeed("PUT /mesarch/v1/services", idle("web", { instances: 1, env: { KEY: "hidden" } }), "admin");
  const events = await call("GET /mesarch/v1/events/web", undefined, "viewer");
  t.deepEqual(
    events.flatMap(({ author, message }) => (author ? `${author} ${message}` : [])),
    ["bob created", "admin changed instances, env"],
  );
  t.like(await call("GET /mesarch/v1/health", undefined, "bob"), { counts: { waiting: 1 }, workloads: [{ name: "/web" }] });
  const { counts, workloads } = await call("GET /mesarch/v1/health?all=true", undefined, "eve");
  t.deepEqual([counts.waiting, workloads], [0, []]);
  t.like(await call("GET /mesarch/v1/events/web", undefined, "eve"), { code: "not_found" });
  t.like(await call("GET /mesarch/v1/past-instances/web", undefined, "eve"), { code: "not_found" });
  t.true(Array.isArray((await call("GET /mesarch/v1/past-instances/web", undefined, "viewer")).instances));
});

test("the number of series is bounded, and unhealthy workloads have theirs", async (t) => {
  const views = [...Array(2 * MAX_MEASURED).fill("healthy"), "down"].map((state) => ({ health: { state } }));
  const samples = await measureWorkloads("service", views, ({ health }) => [["serviceHealth", 1, health]]);
  const own = samples.filter(([metric]) => metric === "serviceHealth");
  t.deepEqual([own.length, own[0][2]], [MAX_MEASURED, { state: "down" }]);
});

test("a task is shown with its instance's name and its user's command", (t) => {
  const templates = ["a/b.conf", "c.conf"].map((path) => ({ path, text: "x" }));
  for (const [command, shown] of [
    [{ cmd: "a; b" }, "a; b"],
    [{ cmd: undefined, args: ["a;", "b"] }, "'a;' b"],
  ] as const) {
    const [{ info }] = started({ id: "shop/web", templates, ...command }, 0).liveTasks();
    t.deepEqual([info.name, displayName(info), userCommand(info.command)], ["web.shop", "/shop/web #0", shown]);
  }
});
