import test from "ava";
import { TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent } from "../kit/scenes.ts";

const TASKS = 6_000;

test("13.8 killTask searches for a prefix over several steps, and then kills the one task that has it", (t) => {
  const s = new Scenario();
  s.checking = false;
  const agent = confirmedAgent(s);
  const framework = s.subscribe(AWARE);
  for (let number = 1; number <= TASKS; number++) {
    const launchId = number.toString(16).padStart(32, "0");
    const info = { taskId: { value: number === TASKS ? "web-1" : `job-${number}` } };
    const state = TaskState.TASK_RUNNING;
    const record = TaskRecord.fromPartial({ launchId, frameworkId: framework.id, agentId: agent.id, role: "*", state, latestState: state, info });
    s.tables.apply({ table: "tasks", id: launchId, record });
  }
  const request = { allowStale: false, call: { $case: "killTask", value: { id: "web" } } };
  const first = s.machine.step({ kind: "operator", token: 1, caller: { principal: "" }, request }, s.now);
  t.deepEqual(first.messages, []);
  s.step(first.continuation!);
  t.deepEqual(
    agent.received("kill").map(({ launchId }) => launchId),
    [s.taskRow("web-1")!.launchId],
  );
});
