import test from "ava";
import { TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, exited, launchId, RUNNING } from "./agent-world.ts";

const IN_RUNTIME = { ...RUNNING, inRuntime: true };

function inRuntime() {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1);
  world.take();
  world.run(1, IN_RUNTIME);
  return { world, link };
}

test("8.19 a task is RUNNING when its program has started, and not when the runtime has", (t) => {
  const { world } = inRuntime();
  t.deepEqual(world.take(), []);
  world.run(1, RUNNING);
  t.deepEqual(world.take(), ["update 1.1 TASK_RUNNING"]);
});

test("8.19 a task whose runtime hung fails without having been RUNNING", (t) => {
  const { world } = inRuntime();
  world.run(1, { ...exited(125), inRuntime: true, isHung: true, launchError: "the container runtime hung" });
  t.is(world.update().status.labels.labels.at(-1).key, "mesarch.launch_hung");
  t.like(world.update().status, { reason: Reason.REASON_CONTAINER_LAUNCH_FAILED, message: "Failed to launch container: the container runtime hung" });
  t.is(world.take()[0], "update 1.1 TASK_FAILED");
});

test("8.19 a task can be killed while it is in the runtime", (t) => {
  const { world, link } = inRuntime();
  link.kill(1);
  world.step({ kind: "cancelled", runId: launchId(1), won: false });
  t.deepEqual(world.take(), ["cancel 1", "kill 1 3000"]);
  world.run(1, { ...exited(143, true), inRuntime: true });
  t.is(world.take()[0], "update 1.1 TASK_KILLED");
});

test("8.19 a restarted agent reports a task in the runtime as started, but not as RUNNING", (t) => {
  const { world } = inRuntime();
  world.restart({ 1: IN_RUNTIME });
  world.link().lead(6);
  t.like(world.report().held[0], { unstarted: false, seq: 0 });
});
