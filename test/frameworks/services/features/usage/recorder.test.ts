/** From the reports of agents and ingresses to a service's load and history. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { reportIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { Recorder } from "../../../../../src/frameworks/services/features/usage/recorder.ts";
import { isAtRest } from "../../../../../src/frameworks/services/machine/placement/rebalance-rules.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const ROUTED = { portDefinitions: [{ name: "http" }], routes: [{ host: "web.test" }] };

function start(t, fields = {}) {
  const cluster = new SilentCluster(2);
  const clock = new ManualClock();
  const read = (run) => cluster.machine.command(cluster.now, run);
  const histories = new Map();
  const recorder = new Recorder({ machine: { clock, read, command: async (run) => cluster.command(run) }, isCutOff: false }, histories);
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  cluster.apply({ instances: 2, constraints: [["hostname", "UNIQUE"]], ...fields }, { isAdmin: true });
  cluster.run(10_000);
  void recorder.run(stop.signal);
  return {
    cluster,
    recorder,
    histories,
    /** Calls `report` every 5 s. */
    async pass(ms, report = () => {}) {
      for (let passed = 0; passed < ms; passed += 5_000) {
        await new Promise(setImmediate);
        cluster.run(5_000);
        report();
        clock.advance(5_002);
      }
      await new Promise(setImmediate);
    },
    reportTask: ({ agentId, taskId }, cpus) => recorder.recordTasks({ agentId, tasks: [{ taskId, cpus, memoryBytes: 1_000 }] }),
    poll: (host, id = host) => read((state) => reportIngress(state, { id, host, httpPort: 80 })),
    reportTraffic: (host, requestsPerSecond, errorsPerSecond = 1, hang?) =>
      recorder.recordTraffic({ host, httpPort: 80, services: [{ id: "/web", requestsPerSecond, errorsPerSecond, hang }] }),
    latest: (series) => recorder.view("/web")[series].at(-1),
  };
}

test("an agent reports only its own instances, and a repeated report counts once", async (t) => {
  const { cluster, recorder, pass, reportTask, latest } = start(t);
  const [a, b] = cluster.instances();
  reportTask({ agentId: a.agentId, taskId: b.taskId }, 9);
  t.deepEqual(recorder.loadOf("/web"), { cpus: new Map(), requestsPerSecond: undefined });
  await pass(20_000, () => [a, a, b].forEach((each) => reportTask(each, 0.25)));
  t.deepEqual(recorder.loadOf("/web").cpus, new Map([a, b].map(({ taskId }) => [taskId, 0.25])));
  t.deepEqual(["cpus", "memoryBytes", "instances", "requestsPerSecond"].map(latest), [0.5, 2_000, 2, null]);
});

test("an agent that stops reporting makes the total unknown instead of lower", async (t) => {
  const { cluster, recorder, pass, reportTask, latest } = start(t);
  const [a, b] = cluster.instances();
  await pass(10_000, () => [a, b].forEach((each) => reportTask(each, 1)));
  await pass(40_000, () => reportTask(a, 1));
  t.deepEqual([...recorder.loadOf("/web").cpus.keys()], [a.taskId]);
  t.deepEqual(new Set(recorder.view("/web").cpus), new Set([null, 2]));
  t.is(latest("cpus"), null);

  cluster.cutOff(b.agentId);
  await pass(20_000, () => reportTask(a, 1));
  t.deepEqual(["cpus", "instances"].map(latest), [1, 1]);
  cluster.cutOff(a.agentId);
  await pass(20_000);
  t.deepEqual(["cpus", "instances"].map(latest), [null, 0]);
});

test("usage is unknown while all instances wait, and zero without instances", async (t) => {
  const { cluster, pass, latest } = start(t, { cpus: 1_000 });
  await pass(10_000);
  t.deepEqual(["cpus", "instances"].map(latest), [null, 0]);
  cluster.command((state) => commands.scale(state, "/web", 0, { force: true }));
  await pass(20_000);
  t.deepEqual(["cpus", "instances"].map(latest), [0, 0]);
});

test("requests are unknown while a live ingress is silent, and known again when it is gone", async (t) => {
  const { recorder, pass, poll, reportTraffic, latest } = start(t, ROUTED);
  const rate = () => recorder.loadOf("/web").requestsPerSecond;
  const serve = (host) => [poll(host), reportTraffic(host, 10)];
  t.is(rate(), undefined);
  await pass(20_000, () => ["a", "b"].forEach(serve));
  t.deepEqual([rate(), latest("requestsPerSecond"), latest("errorsPerSecond")], [20, 20, 2]);
  poll("b", "after a restart");
  reportTraffic("b", 10);
  reportTraffic("unknown", 10);
  t.is(rate(), 20);
  await pass(40_000, () => [serve("a"), poll("b")]);
  t.deepEqual([rate(), latest("requestsPerSecond")], [undefined, null]);
  await pass(20_000, () => serve("a"));
  t.is(rate(), 10);
  recorder.recordTraffic({ host: "a", httpPort: 80, services: [] });
  t.is(rate(), 0);
  await pass(20_000);
  t.is(rate(), undefined);
});

test("an ingress that has left with traffic is remembered for an hour", async (t) => {
  const { recorder, pass, poll, reportTraffic } = start(t, ROUTED);
  const serve = (host, rate = 10) => [poll(host), reportTraffic(host, rate)];
  await pass(20_000, () => [serve("a"), serve("idle", 0), serve("busy")]);
  t.is(recorder.loadOf("/web").departedIngress, undefined);
  await pass(3_500_000, () => serve("a"));
  t.like(recorder.loadOf("/web"), { requestsPerSecond: 10, departedIngress: "busy" });
  await pass(200_000, () => serve("a"));
  t.is(recorder.loadOf("/web").departedIngress, undefined);
});

test("an ingress that has left is remembered through takeovers, for an hour in all", (t) => {
  const { cluster, recorder, poll } = start(t, ROUTED);
  const departedAfter = (ms) => [cluster.takeOver(), cluster.run(ms), recorder.loadOf("/web").departedIngress].at(-1);
  poll("gone");
  cluster.run(0);
  t.is(departedAfter(31_000), "gone");
  cluster.skip(3_500_000);
  t.is(departedAfter(0), "gone");
  cluster.skip(200_000);
  t.is(departedAfter(0), undefined);
});

test("updates, restarts and rollbacks are marked, and scalings are not", async (t) => {
  const { cluster, recorder, pass } = start(t, { constraints: [] });
  const force = { force: true };
  const versions = [cluster.service().version];
  for (const change of [
    () => cluster.apply({ cmd: "serve 2" }, force),
    () => cluster.command((state) => commands.restart(state, "/web", force)),
    () => cluster.command((state) => commands.rollback(state, "/web", undefined, force)),
  ]) {
    versions.push(change().version);
    cluster.command((state) => commands.scale(state, "/web", versions.length + 2, force));
    await pass(5_000);
  }
  t.deepEqual(
    recorder.view("/web").rollouts.map(({ version }) => version),
    versions,
  );
});

test("a service that is created again has no history, and that of a removed one is dropped", async (t) => {
  const { cluster, recorder, histories, pass, reportTask } = start(t);
  const remove = () => [cluster.command((state) => commands.remove(state, "/web", { force: true })), cluster.run(10_000)];
  await pass(20_000, () => cluster.instances().forEach((each) => reportTask(each, 1)));
  remove();
  cluster.apply({}, { owner: { principal: "bob" } });
  t.deepEqual(new Set(recorder.view("/web").cpus), new Set([null]));
  t.is(recorder.view("/web").rollouts.length, 1);
  remove();
  await pass(5_000);
  t.is(histories.size, 0);
});

/** `send` passes time while one ingress reports these rates, or polls without reporting. */
function startRouted(t, fields = {}) {
  const { cluster, pass, poll, reportTraffic } = start(t, { ...ROUTED, ...fields });
  const send = (ms, requests?, errors?, hang?) => pass(ms, () => [poll("a"), requests !== undefined && reportTraffic("a", requests, errors, hang)]);
  return { cluster, send, state: () => cluster.service().health.state };
}

test("a service whose requests have mostly failed for a minute is degraded, and nothing else changes", async (t) => {
  const { cluster, send, state } = startRouted(t);
  const tasks = cluster.liveTasks();
  await send(40_000, 40, 39);
  t.is(state(), "healthy");
  await send(20_000, 40, 39);
  const { health, runVersion, failingRequests } = cluster.service();
  const began = new Date(failingRequests.since).toISOString();
  const cause = `98% of its requests fail with a 5xx status; that began at ${began}, with version ${runVersion}`;
  t.deepEqual(health, { state: "degraded", reason: cause });
  t.deepEqual(
    serviceProblems(cluster.service(), cluster.now).map((each) => [each.kind, each.cause]),
    [["route", cause]],
  );
  t.deepEqual([cluster.liveTasks(), cluster.listed().length], [tasks, 2]);
  t.true(cluster.command((machine) => isAtRest(machine, machine.services.get("/web"))));

  cluster.takeOver();
  await send(30_000);
  t.is(state(), "degraded");
  await send(10_000, 40, 1);
  t.is(state(), "healthy");
  const events = cluster.machine.queries.events("/web").filter(({ kind }) => kind === "health");
  t.deepEqual(events.map((event) => event.state).slice(-2), ["degraded", "healthy"]);
});

test("a minority of failures, little traffic, missing reports and expected errors leave a service healthy", async (t) => {
  for (const [fields, ...rates] of [[{}, 40, 15], [{}, 0.2, 0.2], [{}], [{ expectsErrors: true }, 40, 40]]) {
    const { send, state } = startRouted(t, fields);
    await send(120_000, ...rates);
    t.is(state(), "healthy");
  }
});

test("a service that has answered before is degraded while it hangs on nearly all requests", async (t) => {
  const hang = { unansweredPerSecond: 40, hasAnswered: true };
  const { cluster, send, state } = startRouted(t);
  await send(40_000, 40, 0, hang);
  t.is(state(), "healthy");
  await send(20_000, 40, 0, hang);
  t.regex(cluster.service().health.reason, /^100% of its requests get no response, and their clients give up/);
  await send(10_000, 40, 40);
  t.regex(cluster.service().health.reason, /^100% of its requests fail with a 5xx status/);
  await send(10_000, 40, 0);
  t.is(state(), "healthy");

  for (const [fields, other] of [[{ expectsErrors: true }], [{}, { hasAnswered: false }], [{}, { unansweredPerSecond: 30 }]]) {
    const { send, state } = startRouted(t, fields);
    await send(120_000, 40, 0, { ...hang, ...other });
    t.is(state(), "healthy");
  }
});

test("failing requests are no longer reported two minutes after the last ones", async (t) => {
  const { send, state } = startRouted(t);
  await send(60_000, 40, 40);
  await send(110_000, 0, 0);
  t.is(state(), "degraded");
  await send(20_000, 0, 0);
  t.is(state(), "healthy");
});
