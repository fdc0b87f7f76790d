import test from "ava";
import { originOf } from "../../../src/core/agent/leftovers.ts";
import { AGENT, AgentWorld, CLUSTER, launchId } from "./agent-world.ts";

const leftover = (n, changes = {}) => ({
  runId: launchId(n),
  monitorPid: n,
  clusterId: CLUSTER,
  agentId: "earlier",
  taskId: `task-${n}`,
  ports: [1000 + n, 1000 + n],
  isOfOwnPath: true,
  ...changes,
});

function worldWith(...runs) {
  const world = AgentWorld.started();
  world.step({ kind: "leftovers", runs });
  return world;
}

const ping = (link) => link.say({ $case: "ping", value: { sequence: 1 } });

test("8.20 leftover tasks are reported before the agent registers, after each ping, and when they end", (t) => {
  const world = worldWith(leftover(1), leftover(2));
  const link = world.link();
  link.lead(5);
  t.deepEqual(world.outputs.map(({ message }) => message?.body.$case).slice(-2), ["leftovers", "report"]);
  link.confirm();
  ping(link);
  world.step({ kind: "leftovers", runs: [] });
  ping(link);
  const groups = [{ agentId: "earlier", count: 2, taskIds: ["task-1", "task-2"], monitorPids: [1, 2], ports: [1001, 1002] }];
  t.deepEqual(world.said("leftovers"), [{ groups }, { groups }, { groups: [] }]);
});

test("8.20 runs of another cluster's directory, and strays of the agent itself, are neither reported nor ended", (t) => {
  const world = worldWith(leftover(1, { clusterId: "other", isOfOwnPath: false }), leftover(2, { agentId: AGENT }));
  const link = world.confirmed();
  ping(link);
  link.say({ $case: "endLeftovers", value: { agentIds: ["earlier", AGENT] } });
  t.deepEqual(
    world.outputs.map(({ message }) => message?.body.$case),
    ["pong"],
  );
});

test("8.20 only the tasks of the agents that the leader names are ended", (t) => {
  const world = worldWith(leftover(1), leftover(2, { agentId: "another" }), leftover(3, { isOfOwnPath: false }));
  world.confirmed().say({ $case: "endLeftovers", value: { agentIds: ["earlier"] } });
  t.deepEqual(world.outputs, [{ kind: "endLeftovers", runIds: [launchId(1), launchId(3)] }]);
});

test("8.20 a launch with the port of a leftover task is dropped", (t) => {
  const world = worldWith(leftover(1));
  const link = world.confirmed();
  link.launch(7, { resources: "ports:[1000-1001]" });
  t.regex(world.update().status.message, /earlier agent has left/);
  t.is(world.take()[0], "update 7.1 TASK_DROPPED");
  link.launch(8, { resources: "ports:[1002-1003]" });
  t.deepEqual(world.take(), ["start 8"]);
  t.deepEqual(originOf(world.machine.state, launchId(8)), { clusterId: CLUSTER, agentId: AGENT, taskId: "task-8", ports: [1002, 1003] });
});
