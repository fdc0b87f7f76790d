/** Backpressure for applications that read events too slowly or not at all. */
import test from "ava";
import { setImmediate as turn } from "node:timers/promises";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { commandTask, FrameworkFailedOverError, TaskState, type SchedulerEvent } from "../../../src/sdk/index.ts";
import { openSession } from "../../../src/sdk/scheduler/scheduler.ts";
import { Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { FakeMaster, type FakeSession } from "../../support/fakes/fake-master.ts";
import { connect, isKind, nextEvent, offers, update } from "../../support/fakes/fake-session.ts";
import { ScriptedTransport } from "../../support/fakes/scripted-transport.ts";

const { TASK_RUNNING, TASK_LOST, TASK_DROPPED } = TaskState;

/** Sends the events in one message, so that the reader cannot run between them. */
function sendBatch(stream: FakeSession, events: readonly object[]): void {
  stream.send(...events.map((value) => ({ $case: "event" as const, value: value as never })));
}

test("a session whose reader falls behind resubscribes instead of buffering without limit", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master], { maxQueuedEvents: 10 });
  master.onCall = (call) => call.kind === "SUBSCRIBE" && master.answer(call);
  sendBatch(master.sessions[0]!, Array.from({ length: 20 }, (_, i) => update(`t${i}`, TASK_RUNNING)));
  await t.throwsAsync(session.kill("t", { timeoutMs: 50 }));
  t.is(master.sessions.length, 1, "it does not resubscribe until the reader has caught up");
  const { reason } = await nextEvent(session, "disconnected");
  t.regex(reason, /10 events waited/);
  t.true((await nextEvent(session, "subscribed")).resumed);
});

test("updates without a uuid are not dropped, because they are never resent", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master], { maxQueuedEvents: 10 });
  const { session: stream } = await master.calls.next(isKind("SUBSCRIBE"));
  const sent = Array.from({ length: 20 }, (_, i) => update(`t${i}`, i % 4 === 0 ? TASK_LOST : TASK_RUNNING, i % 4 === 0 ? "" : undefined));
  sendBatch(stream, sent);
  const seen: SchedulerEvent[] = [];
  for await (const event of session.events) {
    seen.push(event);
    if (event.type === "disconnected") break;
  }
  const lost = seen.flatMap((event) => (event.type === "update" && event.status.state === TASK_LOST ? [event.status.taskId?.value] : []));
  t.deepEqual(lost, ["t0", "t4", "t8", "t12", "t16"]);
});

test("I6: the update for a rejected launch is delivered even if the queue is full, because its call succeeded", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master], { maxQueuedEvents: 10 });
  master.onCall = (call) => {
    if (call.kind === "ACCEPT") sendBatch(call.session, [...Array.from({ length: 30 }, (_, i) => update(`t${i}`, TASK_LOST, "")), update("new", TASK_DROPPED, "")]);
    master.answer(call);
  };
  await session.launch("o1", [commandTask({ id: "new", command: "true" })]);
  const seen: (string | undefined)[] = [];
  for await (const event of session.events) {
    if (event.type === "update") seen.push(event.status.taskId?.value);
    if (event.type === "disconnected") break;
  }
  t.is(seen.at(-1), "new");
  t.true(seen.length <= 21, "the other updates are kept only up to the queue's limit");
});

test("launches are rejected while too many events are unread, and accepted again once they are read", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master], { maxQueuedEvents: 10 });
  master.onCall = (call) => {
    const launched = call.call.accept?.operations[0]?.launch?.taskInfos[0]?.taskId?.value;
    if (launched !== undefined) call.session.event(update(launched, TASK_DROPPED, ""));
    master.answer(call);
  };
  const launch = (id: string): Promise<void> => session.launch("dead", [commandTask({ id, command: "true" })]);
  let launched = 0;
  const { message } = (await t.throwsAsync(
    async () => {
      for (; launched < 100; launched += 1) await launch(`t${launched}`);
    },
    { code: "exhausted" },
  ))!;
  t.regex(message, /30 events wait to be read/);
  const seen: (string | undefined)[] = [];
  for await (const event of session.events) {
    if (event.type === "update") seen.push(event.status.taskId?.value);
    if (seen.length === launched) break;
  }
  t.deepEqual(seen, Array.from({ length: launched }, (_, i) => `t${i}`), "every rejected launch is reported");
  await t.notThrowsAsync(launch("next"));
});

test("a loop that awaits each call can process ten times as many events as the queue holds", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  const unacknowledged = new Set(Array.from({ length: 100 }, (_, i) => `t${i}`));
  const repeat = (): void => sendBatch(master.sessions.at(-1)!, Array.from(unacknowledged, (id) => update(id, TASK_RUNNING)));
  master.onCall = (call) => {
    master.answer(call);
    if (call.kind === "SUBSCRIBE") setImmediate(repeat);
    if (call.kind === "ACKNOWLEDGE") unacknowledged.delete(call.call.acknowledge!.taskId!.value!);
  };
  await using session = await connect([master], { maxQueuedEvents: 10 });
  for await (const event of session.events) {
    if (event.type === "update") await session.acknowledge(event.status);
    if (unacknowledged.size === 0) break;
  }
  t.true(master.sessions.length <= 20, `each of ${master.sessions.length} subscriptions should deliver about one full queue`);
});

test("a session with a stalled reader and no pending call disconnects, so that other frameworks get its offers", async (t) => {
  const transport = new ScriptedTransport();
  const clock = new ManualClock();
  const opening = openSession({ masters: "m1", framework: { name: "test" }, maxQueuedEvents: 10, clock }, { transport, random: seededRandom(1) });
  await turn();
  transport.streams[0]!.subscribed();
  const session = await opening;
  transport.streams[0]!.events(...Array.from({ length: 20 }, (_, i) => update(`t${i}`, TASK_RUNNING)));
  await turn();
  t.false(transport.streams[0]!.cancelled);
  for (let s = 0; s < 10; s += 1) {
    clock.advance(1_000);
    await turn();
  }
  t.true(transport.streams[0]!.cancelled);
  t.is(transport.streams.length, 1);
  await nextEvent(session, "disconnected");
  for (let s = 0; s < 3; s += 1) {
    clock.advance(1_000);
    await turn();
  }
  t.is(transport.streams.length, 2);
  await session.close({ timeoutMs: 0 });
});

test("offers lost with their stream are reported as rescinded, however often the reader falls behind", async (t) => {
  const transport = new ScriptedTransport();
  const clock = new ManualClock();
  const opening = openSession({ masters: "m1", framework: { name: "test" }, maxQueuedEvents: 10, clock }, { transport, random: seededRandom(1) });
  await turn();
  transport.streams[0]!.subscribed();
  const session = await opening;
  transport.streams[0]!.events(offers("o1"));
  await nextEvent(session, "offers");
  session.kill("t").catch(() => {}); // a pending call makes the session resubscribe without waiting for the reader
  const updates = Array.from({ length: 20 }, (_, i) => update(`t${i}`, TASK_RUNNING));
  for (const stream of [0, 1]) {
    transport.streams[stream]!.events(...updates);
    transport.streams[stream]!.end("the connection broke", true);
    await turn();
    clock.advance(1_000);
    await turn();
    transport.streams[stream + 1]!.subscribed();
    await turn();
  }
  const seen: SchedulerEvent[] = [];
  for await (const event of session.events) {
    seen.push(event);
    if (event.type === "subscribed") break;
  }
  const otherEvents = seen.filter(({ type }) => type !== "update");
  t.deepEqual(otherEvents[0], { type: "rescinded", offerIds: ["o1"], cause: "leader" });
  t.deepEqual(otherEvents.map(({ type }) => type), ["rescinded", "disconnected", "subscribed"]);
  await session.close({ timeoutMs: 0 });
});

for (const [title, end] of [
  ["close", undefined],
  ["close after another process took over", "Framework failed over"],
] as const) {
  test(`${title} does not wait for a reader`, async (t) => {
    await using master = await FakeMaster.start("m1");
    master.lead(5);
    const session = await connect([master], { maxQueuedEvents: 3 });
    master.sessions[0]!.event(offers("o1", "o2", "o3"));
    await nextEvent(session, "offers");
    if (end !== undefined) {
      master.sessions[0]!.event({ type: Event_Type.ERROR, error: { message: end } });
      await t.throwsAsync(nextEvent(session, "offers"), { instanceOf: FrameworkFailedOverError });
    }
    await session.close();
    t.pass();
  });
}
