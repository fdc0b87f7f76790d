import test, { type ExecutionContext } from "ava";
import { TaskState, TaskTracker, TrackerDriver, type TrackerDriverOptions } from "../../../src/sdk/index.ts";
import { RecordingSession } from "../../support/fakes/recording-session.ts";
import { cpus, desired, offered, subscribed, typesOf, updated } from "./fixtures.ts";

async function running(t: ExecutionContext, options: TrackerDriverOptions = {}) {
  const fake = new RecordingSession();
  const tracker = new TaskTracker({ suppress: false });
  tracker.add(desired("t"));
  const done = new TrackerDriver(fake.session, tracker, options).run();
  done.catch(() => {});
  t.teardown(() => fake.events.end());
  await fake.deliver();
  fake.calls.length = 0;
  return { fake, tracker, done };
}

test("a launch and an acknowledgement are sent only after their changes are stored", async (t) => {
  const batches: string[][] = [];
  let write = Promise.withResolvers<void>();
  const persist: TrackerDriverOptions["persist"] = (changes) => (batches.push(typesOf(changes)), (write = Promise.withResolvers()).promise);
  const { fake } = await running(t, { persist });
  const finished = updated("t", TaskState.TASK_FINISHED);
  for (const [events, calls] of [
    [[offered("a", [cpus(1)])], ["accept"]],
    [[finished, finished], Array(2).fill("acknowledge")],
  ]) {
    for (const event of events) await fake.deliver(event);
    t.deepEqual(fake.calls, []);
    write.resolve();
    await fake.deliver();
    t.deepEqual(fake.calls.splice(0), calls);
  }
  t.deepEqual(batches, [["launched"], ["ended"]]);
});

test("if a change cannot be stored, nothing is sent and run rejects", async (t) => {
  const { fake, done } = await running(t, { persist: () => Promise.reject(new Error("fenced")) });
  await fake.deliver(offered("a", [cpus(1)]));
  await t.throwsAsync(done, { message: "fenced" });
  t.deepEqual(fake.calls, []);
});

test("10.8 reconciliation waits for the answers to earlier launches", async (t) => {
  const { fake } = await running(t);
  const answer = Promise.withResolvers<void>();
  fake.respond = () => answer.promise;
  await fake.deliver(offered("a", [cpus(1)]), subscribed);
  t.deepEqual(fake.calls, ["accept"]);
  answer.resolve();
  await fake.deliver();
  t.deepEqual(fake.calls, ["accept", "reconcile"]);
});

test("many kills at the same time stay below the session's limit of pending calls", async (t) => {
  const { fake, tracker } = await running(t);
  const answer = Promise.withResolvers<void>();
  fake.respond = () => answer.promise;
  for (let i = 0; i < 6_000; i++) {
    tracker.adopt(`k${i}`, { taskId: `k${i}` });
    tracker.kill(`k${i}`);
  }
  await fake.deliver();
  t.is(fake.calls.length, 5_000);
  answer.resolve();
  await fake.deliver();
  t.is(fake.calls.filter((name) => name === "kill").length, 6_000);
});

test("run rejects with the error that ends the session", async (t) => {
  const { fake, done } = await running(t);
  fake.events.end(new Error("failed over"));
  await t.throwsAsync(done, { message: "failed over" });
});
