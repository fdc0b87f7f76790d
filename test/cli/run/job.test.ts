import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { Job } from "../../../src/cli/run/job.ts";
import { scalarResource, type SchedulerSession } from "../../../src/sdk/index.ts";
import { Offer, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const offer = Offer.fromPartial({ id: { value: "o" }, hostname: "h", resources: [scalarResource("cpus", 1), scalarResource("mem", 64)] });

/** A job whose only instance has been launched, and the names of the calls that it has made since. */
function launchedJob(): { job: Job; calls: string[]; report: (state: TaskState) => Promise<void> } {
  const calls: string[] = [];
  const methods = ["launch", "decline", "suppress", "revive", "kill", "acknowledge"].map((name) => [name, async () => void calls.push(name)]);
  const job = new Job(Object.fromEntries(methods) as SchedulerSession, {
    instances: 1,
    task: { name: "job", command: "true" },
    constraints: [],
    note: () => {},
    tell: () => {},
    onOutput: async () => {},
  });
  job.handle({ type: "offers", offers: [offer] });
  calls.length = 0;
  const report = (state: TaskState): Promise<void> => {
    job.handle({ type: "update", status: { taskId: { value: job.taskIds[0] }, state } });
    return turn();
  };
  return { job, calls, report };
}

test("a dropped task is launched again with a new id", async (t) => {
  const { job, calls, report } = launchedJob();
  const [first] = job.taskIds;
  await report(TaskState.TASK_DROPPED);
  job.handle({ type: "offers", offers: [offer] });
  t.deepEqual(calls, ["acknowledge", "revive", "launch", "suppress"]);
  t.not(job.taskIds[0], first);
  t.false(job.finished);
});

for (const state of ["TASK_DROPPED", "TASK_UNKNOWN"] as const) {
  test(`after Ctrl-C, ${state} ends the job and nothing is launched again`, async (t) => {
    const { job, calls, report } = launchedJob();
    job.onEnd = () => void calls.push("end");
    job.kill();
    await report(TaskState[state]);
    job.handle({ type: "offers", offers: [offer] });
    t.deepEqual(calls, ["kill", "acknowledge", "end", "decline"]);
    t.true(job.finished);
  });
}
