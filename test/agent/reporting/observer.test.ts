/** The agent's metrics, spans and log lines. */
import test from "ava";
import { AgentObserver } from "../../../src/agent/reporting/observer.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { ExecutorInfo_Type as ExecutorType } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, RUNNING } from "../../core/agent/agent-world.ts";

/** Creates an agent whose writes are passed to an observer immediately. */
function observed() {
  const telemetry = new TelemetryRecorder();
  const world = AgentWorld.started();
  const observer = new AgentObserver(telemetry, world.machine.state, () => world.now);
  world.onWrite = (write) => observer.decided(write);
  const measured = (name: string): unknown[] =>
    telemetry.measurements.filter((each) => each.name === name).map(({ value, attributes }) => [value, ...Object.values(attributes)]);
  const release = (): void => world.outputs.splice(0).forEach((output) => void observer.released(output));
  return { telemetry, world, measured, release };
}

test("the start duration ends when the task runs, even if the agent has no leader to report to", (t) => {
  const { telemetry, world, measured, release } = observed();
  const leader = world.confirmed(5);
  leader.launch(1);
  leader.close();
  world.pass(40);
  world.run(1, RUNNING);
  world.pass(5_000);
  const next = world.link();
  next.lead(6);
  next.confirm();
  release();
  t.deepEqual(measured("mesarch.agent.task.start.duration"), [[0.04]]);
  t.like(
    telemetry.spans.find(({ name }) => name === "mesarch.agent.launch"),
    { ended: true, attributes: { "mesos.task.state": "TASK_RUNNING" } },
  );
  t.true(telemetry.spans.some(({ name }) => name === "mesarch.status"));
});

test("an executor is not counted as a task, nor logged as one", (t) => {
  const { telemetry, world, measured } = observed();
  const leader = world.confirmed();
  const executor = { executorId: { value: "e" }, type: ExecutorType.DEFAULT, resources: [] };
  leader.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  leader.launch(1, { run: 9, task: { executor } });
  world.run(1, RUNNING);
  t.deepEqual(measured("mesarch.task.updates"), [[1, "TASK_RUNNING"]]);
  t.is(measured("mesarch.agent.task.start.duration").length, 1);
  t.deepEqual(
    telemetry.lines.map(({ message, fields }) => [message, fields.executor ?? fields.task]),
    [
      ["launching an executor", "e"],
      ["launching a task", "task-1"],
    ],
  );
});
