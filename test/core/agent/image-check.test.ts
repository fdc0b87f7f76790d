import { mock } from "node:test";
import test from "ava";
import { labelOf } from "../../../src/core/model/labels.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, launchId, RUNNING } from "./agent-world.ts";

const timing = { delaySeconds: 2, intervalSeconds: 7, timeoutSeconds: 3, gracePeriodSeconds: 300, maxConsecutiveFailures: 1 };
const facts = { volumes: [], ports: [], healthCheck: { command: { value: "from image" }, ...timing } };
const imageRead = { kind: "imageRead", runId: launchId(1), facts };
const exited = (status: number) => ({ kind: "checked", launchId: launchId(1), which: "health", finding: { kind: "exited", status } });

function running(before: object[], task: object = {}) {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task: { labels: { labels: [{ key: "mesarch.instance", value: "/web #0" }] }, discovery: {}, ...task } });
  for (const input of before) world.step(input);
  world.run(1, RUNNING);
  const first = world.update();
  link.acknowledge(first);
  world.take();
  return { world, link, first };
}

function checksAfter(world: AgentWorld, ms: number) {
  world.take();
  world.pass(ms);
  return world.outputs.flatMap(({ kind, task, timeoutMs }) => (kind === "check" ? [[task.task.healthCheck.command.value, timeoutMs]] : []));
}

test("7.7 the first update has the image's facts, and its check runs, also after a restart, and never kills", (t) => {
  const { world, first } = running([imageRead]);
  t.deepEqual(JSON.parse(labelOf(first.status, "mesarch.image")), facts);
  t.deepEqual(checksAfter(world, 2_000), [["from image", 3_000]]);
  for (const status of [0, 1, 1, 1, 1]) world.step(exited(status));
  t.false(world.outputs.some(({ kind }) => kind === "kill"));
  world.restart({ 1: RUNNING });
  t.deepEqual(checksAfter(world, 7_000), [["from image", 3_000]]);
});

test("7.7 a task's own check takes the timing of the image's", (t) => {
  const { world } = running([imageRead], { healthCheck: { command: { value: "own" } } });
  t.deepEqual(checksAfter(world, 2_000), [["own", 3_000]]);
});

test("7.7 facts that arrive after the start are reported once, and begin the check", (t) => {
  const { world, link } = running([]);
  world.step(imageRead);
  t.truthy(labelOf(world.update().status, "mesarch.image"));
  link.acknowledge(world.update());
  world.take();
  world.step(imageRead);
  t.deepEqual(world.said("update"), []);
  t.deepEqual(checksAfter(world, 1), [["from image", 3_000]]);
});

test("an upgraded agent adds the host paths to the facts of a running task", (t) => {
  const { world } = running([imageRead]);
  const hostPaths = [{ path: "/srv/db", isVolume: true }];
  world.step({ ...imageRead, facts: { ...facts, hostPaths } });
  t.deepEqual(JSON.parse(labelOf(world.update().status, "mesarch.image")), { ...facts, hostPaths });
});

test("7.7 an instance without checks in its own network reports each port that it opens beyond loopback", (t) => {
  const { world, link } = running([{ kind: "networksJoined", runId: launchId(1), networks: [{ ipAddresses: [], groups: [], portMappings: [] }] }]);
  world.pass(2_000);
  t.true(world.outputs.some(({ kind }) => kind === "scan"));
  const scan = (address: string, port: number) => {
    world.take();
    world.step({ kind: "scanned", launchId: launchId(1), sockets: [{ address, port }] });
    const updates = world.said("update");
    for (const update of updates) link.acknowledge(update);
    return updates.map(({ status }) => labelOf(status, "mesarch.open_ports"));
  };
  t.deepEqual([scan("127.0.0.1", 70), scan("0.0.0.0", 80), scan("::", 80), scan("::", 81)], [[], ["80"], [], ["80,81"]]);
});

test("7.7 a check whose result does not change parses no label", (t) => {
  const { world } = running([imageRead]);
  const runCheck = () => {
    t.is(checksAfter(world, 7_000).length, 1);
    world.step(exited(0));
  };
  runCheck();
  runCheck();
  const parse = mock.method(JSON, "parse");
  runCheck();
  parse.mock.restore();
  t.is(parse.mock.calls.filter(({ arguments: [text] }) => text.includes("from image")).length, 0);
});

test("6.14 a task whose image waits reports why, once, and then starts as usual", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task: { labels: { labels: [{ key: "mesarch.instance", value: "/web #0" }] }, discovery: {} } });
  for (const message of ["It waits", "It waits again"]) world.step({ kind: "imageAwaited", runId: launchId(1), message });
  const waiting = world.update();
  t.like(waiting.status, { state: TaskState.TASK_STARTING, message: "It waits" });
  link.acknowledge(waiting);
  world.take();
  world.step(imageRead);
  world.run(1, RUNNING);
  t.is(world.update().status.state, TaskState.TASK_RUNNING);
  t.deepEqual(JSON.parse(labelOf(world.update().status, "mesarch.image")), facts);
});
