import test from "ava";
import { Job, type JobOptions } from "../../../src/cli/run/job.ts";
import { scalarResource } from "../../../src/sdk/index.ts";
import { Offer, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { RecordingSession } from "../../support/fakes/recording-session.ts";

const offer = Offer.fromPartial({ id: { value: "o" }, hostname: "h", resources: [scalarResource("cpus", 1), scalarResource("mem", 64)] });

/** A job whose only instance has been launched, and the names of the calls that it has made since. */
async function launchedJob(onOutput: JobOptions["onOutput"] = async () => {}) {
  const fake = new RecordingSession();
  const job = new Job(fake.session, { instances: 1, task: { name: "job", command: "true" }, constraints: [], note() {}, tell() {}, onOutput });
  const running = job.run();
  const sendOffer = (): Promise<void> => fake.deliver({ type: "offers", offers: [offer] });
  await sendOffer();
  fake.calls.length = 0;
  job.onEnd = () => void fake.calls.push("end");
  const report = (state: TaskState): Promise<void> =>
    fake.deliver({ type: "update", status: { taskId: { value: job.taskIds[0] }, state, uuid: Uint8Array.of(state) } });
  return { job, calls: fake.calls, report, sendOffer, [Symbol.asyncDispose]: () => (fake.events.end(), running) };
}

test("a dropped task is launched again with a new id", async (t) => {
  await using launched = await launchedJob();
  const { job, calls, report, sendOffer } = launched;
  const [first] = job.taskIds;
  await report(TaskState.TASK_DROPPED);
  await sendOffer();
  t.deepEqual(calls, ["acknowledge", "revive", "accept", "suppress"]);
  t.not(job.taskIds[0], first);
  t.false(job.finished);
});

for (const state of ["TASK_DROPPED", "TASK_UNKNOWN"] as const) {
  test(`after Ctrl-C, ${state} ends the job and nothing is launched again`, async (t) => {
    await using launched = await launchedJob();
    const { job, calls, report, sendOffer } = launched;
    job.kill();
    await report(TaskState[state]);
    await sendOffer();
    t.deepEqual(calls, ["kill", "acknowledge", "end", "decline"]);
    t.true(job.finished);
  });
}

test("the end of a task is acknowledged only after its output has been read, even if it is redelivered", async (t) => {
  const output = Promise.withResolvers<void>();
  await using launched = await launchedJob(() => output.promise);
  const { job, calls, report, sendOffer } = launched;
  for (const state of [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED, TaskState.TASK_FINISHED]) await report(state);
  await sendOffer();
  t.deepEqual(calls.splice(0), ["acknowledge", "decline"]);
  output.resolve();
  await report(TaskState.TASK_FINISHED);
  t.like(calls, ["acknowledge"]);
  t.like(job, { finished: true, exitCode: 0 });
});
