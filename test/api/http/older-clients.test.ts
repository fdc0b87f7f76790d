/** Mesos 4.8: a client generated from Mesos 1.8 can parse the events that it did not ask for. */
import test from "ava";
import { ALL_REASONS_LABEL } from "../../../src/core/model/labels.ts";
import { Event_Type as ExecutorEvent } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import * as mesos from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Event_Type as SchedulerEvent } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { RawAgent, Rig, task, until } from "../../hostile/rig.ts";
import { subscribe } from "../../support/api-framework.ts";
import { schedulerTransports } from "../../support/scheduler-transports.ts";

const { REASON_AGENT_DRAINING } = mesos.TaskStatus_Reason;
const { TASK_KILLED } = mesos.TaskState;

/** The enums whose values a master or an agent chooses, how many values each had in Mesos 1.8, and the later ones. */
const ENUMS = [
  // Only a scheduler that watches hosts or agents gets these two.
  ["scheduler events", SchedulerEvent, 12, ["HOSTS", "AGENTS"]],
  ["executor events", ExecutorEvent, 10, []],
  ["master capabilities", mesos.MasterInfo_Capability_Type, 2, ["AGENT_DRAINING", "QUOTA_V2"]],
  ["task states", mesos.TaskState, 14, []],
  ["status sources", mesos.TaskStatus_Source, 3, []],
  ["status reasons", mesos.TaskStatus_Reason, 34, ["REASON_AGENT_DRAINING"]],
  ["operation states", mesos.OperationState, 10, []],
  ["value types", mesos.Value_Type, 4, []],
  ["reservation types", mesos.Resource_ReservationInfo_Type, 3, []],
  ["disk sources", mesos.Resource_DiskInfo_Source_Type, 5, []],
  ["address protocols", mesos.NetworkInfo_Protocol, 2, []],
] as const;

test("every enum value that Mesos 1.8 lacks is known to be withheld from older clients", (t) => {
  for (const [name, values, count, later] of ENUMS) {
    const older = Object.keys(values).filter((key) => key !== "UNRECOGNIZED" && !later.includes(key));
    t.is(older.length, count, `handle new ${name} in src/core/model/older-clients.ts`);
  }
});

for (const [title, transportName, labels, reason] of [
  ["a JSON scheduler gets no REASON_AGENT_DRAINING", "HTTP and JSON", [], undefined],
  ["a JSON scheduler that asks for all reasons gets REASON_AGENT_DRAINING", "HTTP and JSON", [{ key: ALL_REASONS_LABEL }], REASON_AGENT_DRAINING],
  ["a protobuf scheduler gets REASON_AGENT_DRAINING", "HTTP and protobuf", [], REASON_AGENT_DRAINING],
] as const) {
  test(title, async (t) => {
    await using rig = await Rig.start({ warmUpRounds: 0 });
    using transport = await schedulerTransports[transportName]!(rig);
    const agent = new RawAgent(rig, "a");
    agent.greet();
    await agent.confirmed();
    const framework = await subscribe(transport, { labels: { labels } });
    await framework.launch((await framework.offer()).id!.value!, [task("t", agent.agentId)]);
    await until(() => agent.said("launch").length === 1, "the launch");
    agent.update(agent.said("launch")[0]!.launchId, 1, { taskId: { value: "t" }, state: TASK_KILLED, reason: REASON_AGENT_DRAINING }, TASK_KILLED);
    t.is((await framework.update(TASK_KILLED)).reason, reason);
  });
}
