import test from "ava";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent } from "../kit/scenes.ts";

test("21.9 a task whose agent restarts while it prepares the volumes is dropped, because it never ran", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const framework = s.subscribe(AWARE);
  framework.launch(agent, "t1");
  agent.hold("t1");
  agent.update("t1", TaskState.TASK_STARTING);
  agent.byTask("t1").unstarted = true;
  agent.restartAndList();
  t.is(framework.updates.at(-1)!.state, TaskState.TASK_DROPPED);
});
