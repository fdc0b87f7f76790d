/** The agent's reactions in docs/reference/reactions.md. Task 1 has the fault, and task 2 is its neighbour. */
import test from "ava";
import { parseAddress } from "../../../src/core/model/network/cluster-network.ts";
import { HealthCheck, HealthCheck_Type, NetworkInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, launchId, RUNNING } from "./agent-world.ts";

const healthCheck = HealthCheck.fromPartial({
  type: HealthCheck_Type.COMMAND,
  command: { value: "true" },
  delaySeconds: 0,
  gracePeriodSeconds: 0,
  consecutiveFailures: 2,
});

function killedAfter(...inputs) {
  const world = AgentWorld.started();
  const link = world.confirmed();
  for (const n of [1, 2]) {
    link.launch(n, { task: { healthCheck } });
    const networks = [NetworkInfo.fromPartial({ name: "cluster", ipAddresses: [{ ipAddress: `10.${n}.0.2` }] })];
    world.step({ kind: "networksJoined", runId: launchId(n), networks });
    world.run(n, RUNNING);
  }
  for (const input of inputs) world.step(input);
  return world.take().flatMap((output) => /^kill (\d)/.exec(output)?.[1] ?? []);
}

test("failed health checks kill only the task that has reached its own limit", (t) => {
  const failed = (n) => ({ kind: "checked", launchId: launchId(n), which: "health", finding: { kind: "exited", status: 1 } });
  t.deepEqual(killedAfter(failed(1), failed(2), failed(1)), ["1"]);
});

test("a forbidden port kills only the task that listens on it", (t) => {
  t.deepEqual(killedAfter({ kind: "portsTaken", runId: launchId(1), ports: [22] }), ["1"]);
  t.deepEqual(killedAfter({ kind: "daemonPortTaken", runId: launchId(1), port: 8053, description: "UDP port 8053" }), ["1"]);
});

test("a lost subnet kills only the tasks that have an address in it", (t) => {
  t.deepEqual(killedAfter({ kind: "subnetLost", subnet: parseAddress("10.1.0.0") }), ["1"]);
});

test("a time limit kills only the task that has it", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task: { maxCompletionTime: { nanoseconds: 5_000_000_000n } } });
  link.launch(2);
  for (const n of [1, 2]) world.run(n, RUNNING);
  world.pass(6_000);
  t.deepEqual(
    world.take().flatMap((output) => /^kill (\d)/.exec(output)?.[1] ?? []),
    ["1"],
  );
});
