/** The responses of `/v2` for tasks that are not ready, are being stopped, or wait for an offer. */
import test from "ava";
import { apply } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import { kill, killAndScale, remove } from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { SimulatedCluster } from "../driver.ts";
import { clientOf, FREE_NAMES, send } from "./in-process.ts";

const PROBED = { portDefinitions: [{ name: "http" }], readinessChecks: [{ name: "probe", portName: "http" }] };

function start(agents = 2) {
  const cluster = new SimulatedCluster(agents);
  const services = {
    queries: cluster.machine.queries,
    killAndScale: async (ids, options) => cluster.command((state) => killAndScale(state, ids, options)),
    apply: async (definitions, options) => cluster.command((state) => apply(state, definitions, options)),
    subscribe: (listener) => (cluster.events.forEach(listener), () => {}),
  };
  const context = { services, names: FREE_NAMES, signal: new AbortController().signal };
  const pass = (task) => {
    cluster.report(task, { checkStatus: { http: { statusCode: 200 } } });
    cluster.run(0);
  };
  return { cluster, context, call: clientOf(context), pass };
}

test("during a rollout, the app and its deployment have a readiness result for each old and new task", async (t) => {
  const { cluster, call, pass } = start();
  const results = async () => (await call("GET /v2/apps?embed=apps.readiness")).apps[0].readinessCheckResults;
  cluster.apply(PROBED);
  cluster.run(1_000);
  pass(cluster.liveTasks()[0]);
  t.deepEqual(await results(), []);
  cluster.apply({ ...PROBED, cmd: "next" });
  cluster.run(1_000);
  const expected = cluster.liveTasks().map(({ id }, position) => ({ name: "probe", taskId: id, ready: position === 0 }));
  t.is(expected.length, 2);
  t.deepEqual(await results(), expected);
  t.deepEqual((await call("GET /v2/deployments"))[0].currentActions[0].readinessCheckResults, expected);
});

test("a task without health checks causes an event when it becomes ready", async (t) => {
  const { cluster, context, pass } = start();
  cluster.apply(PROBED);
  cluster.run(1_000);
  pass(cluster.liveTasks()[0]);
  let text = "";
  for await (const part of (await send(context, "GET /v2/events")).body) if ((text += part).includes("deployment_success")) break;
  t.regex(text, /"alive":true,"eventType":"health_status_changed_event"/);
});

test("when an update adds a health check, the old task is alive and the unchecked new one is not", async (t) => {
  const { cluster, call } = start();
  cluster.apply({});
  cluster.run(5_000);
  cluster.apply({ healthChecks: [{}] });
  cluster.run(250);
  t.like(
    (await call("GET /v2/tasks")).tasks,
    [true, false].map((alive) => ({ state: "TASK_RUNNING", healthCheckResults: [{ alive }] })),
  );
});

test("killing a task with scale does not count one that is already being stopped", async (t) => {
  const { cluster, call } = start();
  cluster.apply({ instances: 3 });
  cluster.run(5_000);
  const ids = cluster.liveTasks().map(({ id }) => id);
  cluster.command((state) => kill(state, [ids[0]], false));
  await call("POST /v2/tasks/delete?scale=true", { ids: ids.slice(0, 2) });
  t.is(cluster.service().app.instances, 2);
});

test("an app inherits nothing from one with its id that is still being removed", async (t) => {
  const { cluster, call } = start();
  cluster.apply({ env: { OLD: "1" } });
  cluster.run(5_000);
  cluster.command((state) => remove(state, "/web", {}));
  t.like(await call("PATCH /v2/apps/web?force=true", { cmd: "next" }), { code: "not_found" });
  await call("PUT /v2/apps/web?force=true", { cmd: "next" });
  t.deepEqual([cluster.service().app.cmd, cluster.service().app.env], ["next", {}]);
});

test("a rollback in a list of apps never starts the version that it leaves", async (t) => {
  const { cluster, call } = start();
  const { version } = cluster.apply({ cmd: "sick", healthChecks: [{}] });
  cluster.apply({ cmd: "next" }, { force: true });
  cluster.run(20_000);
  await call("PUT /v2/apps", [{ id: "web", version }]);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(5_000);
  t.deepEqual(
    cluster.liveTasks().map(({ info }) => info.command.value),
    ["sick"],
  );
});

for (const [fields, ...reasons] of [
  [{ cpus: 500, mem: 1e6 }, "InsufficientCpus", "InsufficientMemory"],
  [{ ports: [80], requirePorts: true }, "InsufficientPorts"],
  [{ constraints: [["rack", "IS", "r1"]] }, "UnfulfilledConstraint"],
  [{ container: { volumes: [{ containerPath: "data", persistent: { type: "mount", size: 1 } }] } }, "InsufficientDisk"],
  [{}, "AgentMaintenance"],
] as any) {
  test(`the queue reports ${reasons.join(" and ")} for the last offer of each agent`, async (t) => {
    const { cluster, call } = start();
    if (reasons[0] === "AgentMaintenance") for (const agent of cluster.agents) cluster.scheduleMaintenance(agent, { start: { nanoseconds: 1n } });
    cluster.apply({ ...fields, instances: 3 });
    cluster.run(20_000);
    const [{ processedOffersSummary: summary, lastUnusedOffers }] = (await call("GET /v2/queue?embed=lastUnusedOffers")).queue;
    t.deepEqual(
      summary.rejectSummaryLastOffers.filter(({ declined }) => declined > 0),
      [{ reason: reasons[0], declined: 2, processed: 2 }],
    );
    t.true(summary.rejectSummaryLaunchAttempt.find(({ reason }) => reason === reasons[0]).declined > 2);
    t.like(
      lastUnusedOffers,
      ["agent0", "agent1"].map((hostname) => ({ offer: { hostname }, reason: reasons })),
    );
    t.false("lastUnusedOffers" in (await call("GET /v2/queue")).queue[0]);
  });
}

test("the reasons for waiting list a bounded number of offers, and name no other service's role", async (t) => {
  const { cluster, call } = start(25);
  cluster.apply({ cpus: 500 });
  cluster.apply({ id: "other", cpus: 500, role: "private" });
  cluster.run(20_000);
  const entry = (await call("GET /v2/queue?embed=lastUnusedOffers")).queue.find(({ app }) => app.id === "/web");
  t.true(entry.lastUnusedOffers.length <= 20);
  t.notRegex(JSON.stringify([entry, cluster.service().waiting]), /private/);
});
