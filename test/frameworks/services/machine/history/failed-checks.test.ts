import test from "ava";
import { TaskStatus_Reason } from "../../../../../src/sdk/index.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const CHECK = { protocol: "TCP", maxConsecutiveFailures: 3 };

function running(fields: object) {
  const cluster = new SilentCluster();
  cluster.apply({ healthChecks: [CHECK], constraints: [["hostname", "UNIQUE"]], ...fields });
  cluster.run(5_000);
  const report = (task, changes: object) => {
    cluster.report(task, { reason: TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED, ...changes });
    cluster.run(0);
  };
  return { cluster, report, tasks: cluster.liveTasks() };
}

test("the only instance stays in discovery until its health check has no retries left", (t) => {
  const { cluster, report, tasks } = running({});
  const changes = () => cluster.events.filter(({ change }) => change === "readiness").length;
  const before = changes();
  for (let failures = 1; failures < 3; failures++) {
    report(tasks[0], { healthy: false });
    t.deepEqual(cluster.listed(), [tasks[0].agent.id]);
  }
  t.is(changes(), before, "discovery has not changed in between");
  t.is(cluster.service().health.state, "degraded");
  t.true(cluster.service().notices.some(({ code }) => code === "listed_while_failing"));
  report(tasks[0], { healthy: false });
  t.deepEqual(cluster.listed(), []);
  t.is(changes(), before + 1);
});

test("a failing instance is listed only while no other one is ready", (t) => {
  const { cluster, report, tasks } = running({ instances: 2 });
  const published = () => [
    ...new Map(cluster.events.flatMap(({ change, instance }) => (change === "readiness" ? [[instance.host, instance.isReady]] : []))),
  ];
  const expect = (...listed) => {
    const hosts = listed.map(({ agent }) => agent.id).sort();
    t.deepEqual(cluster.listed(), hosts);
    t.deepEqual(
      published()
        .flatMap(([host, isReady]) => (isReady ? [host] : []))
        .sort(),
      hosts,
    );
  };
  report(tasks[0], { healthy: false });
  expect(tasks[1]);
  report(tasks[1], { healthy: false });
  expect(tasks[0], tasks[1]);
  report(tasks[0], { healthy: true });
  expect(tasks[0]);
});

test("an instance with retries left stays listed after a takeover", (t) => {
  const { cluster, report, tasks } = running({});
  report(tasks[0], { healthy: false });
  cluster.takeOver();
  cluster.run(1_000);
  t.deepEqual(cluster.listed(), [tasks[0].agent.id]);
});

test("an instance that has never passed is not listed, also after a takeover", (t) => {
  const { cluster } = running({ cmd: "sick" });
  t.like(cluster.instances(), [{ healthy: false, isReady: false }]);
  cluster.takeOver();
  cluster.run(1_000);
  t.like(cluster.instances(), [{ healthy: false, isReady: false }]);
});

test("a second health check has its retries too", (t) => {
  const { cluster, report, tasks } = running({ healthChecks: [CHECK, { ...CHECK, intervalSeconds: 10 }] });
  for (const succeeded of [true, false]) report(tasks[0], { checkStatus: { type: 3, tcp: { succeeded } } });
  cluster.run(29_000);
  t.deepEqual(cluster.listed(), [tasks[0].agent.id]);
  cluster.run(1_250);
  t.deepEqual(cluster.listed(), []);
});

test("a readiness check, and a health check without a limit, take effect with the first failure", (t) => {
  const unlimited = running({ healthChecks: [{ ...CHECK, maxConsecutiveFailures: 0 }] });
  unlimited.report(unlimited.tasks[0], { healthy: false });
  t.deepEqual(unlimited.cluster.listed(), []);

  const { cluster, report, tasks } = running({ portDefinitions: [{ name: "http-api" }], readinessChecks: [{}] });
  report(tasks[0], { checkStatus: { type: 2, http: { statusCode: 200 } } });
  t.is(cluster.listed().length, 1);
  report(tasks[0], { checkStatus: { type: 2, http: { statusCode: 503 } } });
  t.deepEqual(cluster.listed(), []);
});

test("I65: retries do not list an instance on the replacement of a lost volume after a takeover", (t) => {
  const { cluster, report, tasks } = running({ container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } });
  cluster.markGone(tasks[0].agent);
  cluster.run(60_000);
  report(cluster.liveTasks()[0], { healthy: false });
  cluster.takeOver();
  cluster.run(1_000);
  t.like(cluster.instances(), [{ phase: "running", isReady: false }]);
});
