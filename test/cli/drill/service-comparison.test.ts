import test from "ava";
import { ServiceComparison, STEADY_MS } from "../../../src/cli/drill/service-comparison.ts";
import { reasonToSkip } from "../../../src/cli/drill/service-reader.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

function web(ready, { counts, app, ...more } = {}) {
  const facts = { id: "/web", version: "1", runVersion: "1", status: "running", desired: 2, restarts: 0, waiting: [], unstable: { crashing: [] } };
  const parts = { app: { instances: 2, healthChecks: [], ...app }, counts: { ready, running: ready, staged: 0, ...counts } };
  return { ...facts, ...parts, health: { reason: "why" }, ...more };
}

/** Each later state is observed a second after the previous one, and the last one stays. */
function compare(before, ...states) {
  const comparison = new ServiceComparison([before], 0);
  states.forEach((view, index) => comparison.observe(view ? [view] : [], 1_000 * (index + 1)));
  comparison.observe(states.slice(-1).filter(Boolean), 1_000 * states.length + STEADY_MS);
  return comparison;
}

const outcome = (...states) => compare(...states).reports[0]?.outcome;
const crashing = { unstable: { crashing: [0] } };

test("a service that comes back is reported with its time without a ready instance", (t) => {
  const { reports, awaited } = compare(web(2), web(1), web(0), web(0), web(1), web(2));
  t.deepEqual([reports, awaited], [[{ id: "/web", outcome: "recovered", ready_before: 2, ready_after: 2, down_ms: 2_000 }], []]);
});

test("a service that keeps its instances is neither listed nor awaited", (t) => {
  const comparison = new ServiceComparison([web(2)], 0);
  comparison.observe([web(2)], 1);
  t.deepEqual([comparison.reports, comparison.awaited], [[], []]);
});

test("a rollout that keeps all instances ready still replaces them", (t) => {
  t.deepEqual(
    [web(2), web(2, { version: "2", runVersion: "2" })].map((view) => compare(web(2), view).hasReplacements),
    [false, true],
  );
});

test("a service is degraded if it lacks one instance, its primary, or a server that ended with 0", (t) => {
  t.deepEqual(compare(web(2), web(1)).findings, ["the service /web has 1 of 2 instances ready: why"]);
  t.is(outcome(web(2), web(2, { notices: [{ code: "no_primary" }] })), "degraded");
  t.is(outcome(web(2), web(1, { desired: 1, ended: 1, routes: [{}], app: { routes: [{}] } })), "degraded");
  t.is(outcome(web(2), web(1, { desired: 1, ended: 1, app: { healthChecks: [{}] } })), "degraded");
  t.is(outcome(web(2), web(1, { desired: 1, ended: 1 })), undefined, "without routes or a health check, it has finished its work");
});

test("a service that is ready between its crashes has not recovered", (t) => {
  const comparison = new ServiceComparison([web(2)], 0);
  for (let restarts = 1; restarts < 20; restarts++) comparison.observe([web(2, { restarts })], restarts * 1_000);
  t.deepEqual(comparison.findings, ["the service /web does not keep its instances ready: why"]);
});

test("instances that a takeover has not confirmed are awaited", (t) => {
  t.like(compare(web(2), web(2, { counts: { running: 0 } })), { awaited: ["/web"], reports: [{ outcome: "degraded" }] });
});

test("a change by the owner excuses a service, and one by the autoscaler does not", (t) => {
  t.is(outcome(web(2), web(0), web(0, { version: "2" })), "changed");
  t.is(outcome(web(2), web(0), undefined), "changed");
  const scaled = (ready, instances) => web(ready, { version: String(instances), app: { instances, autoscale: {} } });
  t.deepEqual([outcome(scaled(2, 2), scaled(0, 3)), outcome(scaled(2, 2), scaled(1, 1))], ["degraded", undefined]);
});

test("a service that was broken before the fault does not fail the drill", (t) => {
  for (const before of [web(0), web(2, crashing), web(1, { status: "deploying" })]) {
    const { unsteady, reports } = compare(before, web(0));
    t.deepEqual([unsteady, reports], [["/web"], []]);
  }
  t.deepEqual([outcome(web(1), web(0), web(1)), outcome(web(1), web(0))], ["recovered", "degraded"]);
});

test("a service whose canary has started is compared, also through its automatic rollback", (t) => {
  const withCanary = (ready, state = "waiting") => web(ready, { status: "deploying", canary: { state } });
  for (const state of ["waiting", "observing", "undecided"]) t.is(outcome(withCanary(2, state), withCanary(0, "starting")), "degraded");
  t.is(outcome(withCanary(3), withCanary(0, "starting"), withCanary(2)), "recovered");
  t.deepEqual(compare(withCanary(2, "starting"), web(0)).unsteady, ["/web"]);
  const rolledBack = (ready, more) =>
    web(ready, { version: "2", runVersion: "0", rollout: { state: "rolling_back", failure: { runVersion: "1" } }, ...more });
  t.is(outcome(withCanary(2), rolledBack(0), rolledBack(0, { rollout: { state: "failed" } })), "degraded");
  t.is(outcome(withCanary(2), rolledBack(0, { desired: 1 }), rolledBack(1, { desired: 1 })), "recovered");
  t.is(outcome(withCanary(2), rolledBack(0), web(0, { version: "3" })), "changed");
});

test("the finding of a service that was still starting names --recovery-timeout", (t) => {
  const advice = "why; it was still starting, and a longer --recovery-timeout gives it more time";
  t.deepEqual(compare(web(2), web(0, { counts: { running: 2 } })).findings, [`the service /web has 0 of 2 instances ready: ${advice}`]);
  t.notRegex(compare(web(2), web(0, { restarts: 9, waiting: [{ code: "backoff" }] })).findings[0], /starting/);
  const late = new ServiceComparison([web(2)], 0);
  [web(0), web(2, { restarts: 2 })].forEach((view, index) => late.observe([view], index));
  t.deepEqual(late.findings, [`the service /web has only just got its instances back: ${advice}`]);
});

test("the faults of earlier rounds do not exempt a service", (t) => {
  t.deepEqual(new ServiceComparison([web(2, crashing)], 0, compare(web(2), web(2))).unsteady, []);
});

test("a service is starting until it crashes again after the repair, or has no room", (t) => {
  t.true(compare(web(2), web(0, { counts: { running: 2 } })).isStarting);
  t.false(compare(web(2), web(0, { waiting: [{ code: "offers" }] })).isStarting);
  t.false(compare(web(2), web(0, { canary: {}, restarts: 9, waiting: [{ code: "backoff" }] })).isStarting);
  const comparison = compare(web(2), web(0, { ...crashing, restarts: 5 }));
  comparison.markRepair();
  t.true(comparison.isStarting);
  comparison.observe([web(0, { ...crashing, restarts: 6 })], 60_000);
  t.false(comparison.isStarting);
});

test("the comparison is skipped without a services framework, or the right to view it", async (t) => {
  const reject = (code) => () => Promise.reject(new MesarchError(code, "you may not"));
  const found = async () => ({ isConnected: true });
  const reason = (findFramework, call) => reasonToSkip({ findFramework }, { call }, new AbortController().signal);
  t.is(await reason(reject("not_found")), "the cluster has no services framework");
  t.is(await reason(found, reject("refused")), "you may not");
  t.is(await reason(found, async () => ({ body: [] })), "there is no service that you may view");
  t.is(await reason(found, async () => ({ body: [web(1)] })), undefined);
});
