import test from "ava";
import { latestUpdate } from "../../../src/core/agent/state.ts";
import { HELD_LABEL, labelOf } from "../../../src/core/model/labels.ts";
import { AgentWorld, RUNNING } from "./agent-world.ts";

test("7.7 a held task's statuses show whether its own framework has sent it a message, also after a restart", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task: { labels: { labels: [{ key: HELD_LABEL, value: "true" }] } } });
  world.run(1, RUNNING);
  const first = world.update();
  t.is(labelOf(first.status, HELD_LABEL), "true");
  link.acknowledge(first);
  const send = (frameworkId: string, executorId: string) => {
    world.take();
    link.say({ $case: "executorMessage", value: { frameworkId, executorId, data: Uint8Array.of(1) } });
    const updates = world.said("update");
    for (const update of updates) link.acknowledge(update);
    return updates.map(({ status }) => labelOf(status, HELD_LABEL));
  };
  const taskId = first.status.taskId.value;
  t.deepEqual([send("other", taskId), send("framework-1", "other")], [[], []]);
  t.deepEqual([send("framework-1", taskId), send("framework-1", taskId)], [["false"], []]);
  world.restart({ 1: RUNNING });
  const [task] = world.machine.state.tasks.values();
  t.is(labelOf(latestUpdate(task)?.status, HELD_LABEL), "false");
});
