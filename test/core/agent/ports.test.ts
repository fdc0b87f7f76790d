import test from "ava";
import { isRelayedPort, unallocatedPorts } from "../../../src/core/agent/ports.ts";
import { LOOPBACK_PORTS_LABEL } from "../../../src/core/model/containers/loopback-ports.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, exited, launchId, RUNNING } from "./agent-world.ts";

test("a task that listens on an unallocated port fails with that reason, even across an agent restart", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { resources: "cpus:1;ports:[1000-1001]" });
  world.run(1, RUNNING);
  t.deepEqual(unallocatedPorts(world.machine.state.runs.get(launchId(1))!, [22, 1001, 1002]), [22, 1002]);
  world.take();
  world.step({ kind: "portsTaken", runId: launchId(1), ports: [22, 1002] });
  t.deepEqual(world.take(), ["kill 1 3000"]);
  // The violation is detected repeatedly until the task has ended.
  world.step({ kind: "portsTaken", runId: launchId(1), ports: [22] });
  t.deepEqual(world.take(), []);
  world.restart({ 1: RUNNING });
  world.run(1, exited(143, true));
  const { status } = world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!;
  t.like(status, {
    state: TaskState.TASK_FAILED,
    reason: Reason.REASON_CONTAINER_LIMITATION,
    message: "Killed, because it listened on ports 22, 1002, which it did not hold. Command exited with status 143 (signal 15)",
  });
  t.deepEqual(
    status?.limitation?.resources.map(({ name, ranges }) => [name, ranges?.range.map(({ begin }) => Number(begin))]),
    [["ports", [22, 1002]]],
  );
});

test("the loopback ports that the agent relays for a task are its own, unless another task holds them", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1);
  link.launch(2, { resources: "cpus:1;ports:[1000-1001]" });
  const { state } = world.machine;
  const value = JSON.stringify([5432, 1000].map((port) => ({ port, service: "db", targetPort: 1 })));
  state.tasks.get(launchId(1)).accepted.task.labels = { labels: [{ key: LOOPBACK_PORTS_LABEL, value }] };
  t.deepEqual(
    [5432, 5433, 1000].map((port) => isRelayedPort(state, launchId(1), port)),
    [true, false, false],
  );
  t.false(isRelayedPort(state, launchId(2), 5432));
});

test("a port violation after a kill request still results in TASK_KILLED", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1);
  world.run(1, RUNNING);
  link.kill(1);
  world.step({ kind: "portsTaken", runId: launchId(1), ports: [22] });
  world.run(1, exited(143, true));
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status?.state, TaskState.TASK_KILLED);
});

const eviction = { kind: "daemonPortTaken", runId: launchId(1), port: 8053, description: "UDP port 8053" };

test("a task that took a daemon's port is killed without a grace period, and fails with the reason", (t) => {
  const world = AgentWorld.started();
  world.confirmed().launch(1);
  world.run(1, RUNNING);
  world.take();
  world.step(eviction);
  t.deepEqual(world.take(), ["kill 1 0"]);
  world.run(1, exited(137, true));
  const { status } = world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!;
  t.is(status.state, TaskState.TASK_FAILED);
  t.regex(status.message, /^Killed, because it took UDP port 8053\. /);
});
