/** What waits for a leader, in which order it is taken, and who has to wait with the rest (3.17, 3.18). */
import test from "ava";
import type { Input } from "../../../src/core/master/step/input.ts";
import { Inbox } from "../../../src/master/leading/inbox.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

const call = (session: number, token: number, type: Call_Type = Call_Type.ACCEPT): Input => ({ kind: "call", subscription: String(session), caller: { principal: "" }, call: Call.fromPartial({ type }), token, traceparent: "" });
const update = (session: number): Input => ({ kind: "agentPong", session, sequence: 0 });

function inbox({ capacity = 4, maxBytes = 1_000 } = {}) {
  const work = { mayBegin: true, mayRefuse: false };
  const box = new Inbox({ capacity, maxBytes, mayBegin: () => work.mayBegin, mayRefuse: () => work.mayRefuse, now: () => 0, schedule: (wake) => wake() });
  /** Calls by their tokens, and what agents said by its session. */
  const takeAll = (): string[] => {
    const taken: string[] = [];
    for (let next = box.take(); next !== undefined; next = box.take()) taken.push(next.kind === "call" ? `call ${next.token}` : `${next.kind} ${"session" in next ? next.session : "subscription" in next ? next.subscription : (next.accept?.subscription ?? "")}`);
    return taken;
  };
  return { box, work, takeAll };
}

/** Whether each has resolved by now. */
async function resolved(...promises: (Promise<void> | undefined)[]): Promise<boolean[]> {
  const done = promises.map(() => false);
  promises.forEach((promise, index) => void promise?.then(() => (done[index] = true)));
  await new Promise((resolve) => setImmediate(resolve));
  return done;
}

test("3.17 what agents say and acknowledgements go before calls, and frameworks take turns in the order of each", (t) => {
  const { box, takeAll } = inbox();
  for (const token of [1, 2, 3]) box.push(call(7, token), 0);
  box.push(call(8, 4), 0);
  box.push(call(7, 5, Call_Type.ACKNOWLEDGE), 0);
  box.push(update(9), 0);
  box.deliver({ kind: "schedulerClosed", subscription: "8", ours: false });
  t.deepEqual(takeAll(), ["call 5", "agentPong 9", "call 1", "call 4", "call 2", "schedulerClosed 8", "call 3"]);
  t.is(box.size, 0);
});

test("3.17 a call is served after every ten reports of agents", (t) => {
  const { box, takeAll } = inbox();
  for (let session = 1; session <= 500; session += 1) box.push({ kind: "agentReport", session, report: {} } as Input, 0);
  for (const token of [1, 2]) box.push(call(7, token), 0);
  const taken = takeAll();
  t.deepEqual([taken.indexOf("call 1"), taken.indexOf("call 2")], [10, 21]);
});

test("5.3 8.6 handshakes keep their order, and count only beyond the other inputs of agents, such as repeated reports", (t) => {
  const { box, takeAll } = inbox();
  const kinds = ["agentOpened", "agentReport", "agentReport", "agentPong", "agentClosed"];
  const counts = kinds.map((kind) => box.deliver({ kind, session: 1 } as Input) && box.handshakes);
  t.deepEqual(counts, [1, 2, 1, 0, 0]);
  t.deepEqual(takeAll(), kinds.map((kind) => `${kind} 1`));
  box.deliver({ kind: "agentOpened", session: 2 } as Input);
  t.is(box.handshakes, 1);
});

test("3.17, 10.8 what is left of a call comes before all others of its framework, but in turn", (t) => {
  const { box, takeAll } = inbox();
  const first = call(7, 1);
  for (const input of [first, call(7, 2), call(8, 3)]) box.push(input, 0);
  t.is(box.take(), first);
  box.putBack(first, { kind: "rest", work: "", accept: { subscription: "7", traceparent: "" } });
  t.deepEqual(takeAll(), ["call 3", "rest 7", "call 2"]);
});

const operator = ($case: string, token: number) =>
  ({ kind: "operator", token, caller: { kind: "viewer", principal: "eve" }, request: { call: { $case, value: {} } } }) as Input;

test("3.17 the long queries of one caller take turns with frameworks, and wait for agents", (t) => {
  const { box } = inbox();
  for (const input of [operator("listTasks", 1), operator("getTask", 2), update(9), call(7, 3), call(7, 4)]) box.push(input, 0);
  // Neither query ever ends.
  const taken = Array.from({ length: 9 }, () => {
    const input = box.take()!;
    const name = input.kind === "rest" ? input.work : "token" in input ? `${input.kind} ${input.token}` : input.kind;
    if (name.startsWith("operator")) box.putBack(input, { kind: "rest", work: name });
    return name;
  });
  t.deepEqual(taken, ["operator 1", "operator 2", "agentPong", "call 3", "operator 1", "call 4", "operator 2", "operator 1", "operator 2"]);
});

test("3.17 a query continues while the registry is stalled, and a command keeps its place", (t) => {
  const { box, work, takeAll } = inbox();
  Object.assign(work, { mayBegin: false, mayRefuse: true });
  box.push(operator("listTasks", 1), 0);
  for (let step = 0; step < 3; step++) box.putBack(box.take()!, { kind: "rest", work: "" });
  box.push(update(9), 0);
  t.deepEqual(takeAll(), ["agentPong 9", "rest "]);
  for (const input of [operator("drainAgent", 2), update(9)]) box.push(input, 0);
  box.putBack(box.take()!, { kind: "rest", work: "" });
  t.deepEqual(takeAll(), ["rest ", "agentPong 9"]);
});

test("3.17 no new work is taken while much waits for the registry; the rest is, and the loop hears when there is room", async (t) => {
  const { box, work, takeAll } = inbox();
  work.mayBegin = false;
  box.push(call(7, 1), 0);
  const ready = box.ready();
  t.deepEqual(await resolved(ready as unknown as Promise<void>), [false]);
  box.push(update(9), 0);
  t.true(await ready);
  t.deepEqual(takeAll(), ["agentPong 9"]);
  const again = box.ready();
  work.mayBegin = true;
  box.wake();
  t.true(await again);
  t.deepEqual(takeAll(), ["call 1"]);
});

test("3.6, 3.17 where calls are refused they need not wait; the rest of one that was begun does", (t) => {
  const { box, work, takeAll } = inbox();
  const first = call(7, 1);
  for (const input of [first, call(7, 2), call(8, 3), call(9, 4)]) box.push(input, 0);
  t.is(box.take(), first);
  box.putBack(first, { kind: "rest", work: "", accept: { subscription: "7", traceparent: "" } });
  work.mayBegin = false;
  t.deepEqual(takeAll(), []);
  work.mayRefuse = true;
  t.deepEqual(takeAll(), ["call 3", "call 4"]);
  work.mayBegin = true;
  t.deepEqual(takeAll(), ["rest 7", "call 2"]);
});

test("3.17 however much agents say, a call has its turn", (t) => {
  const { box, takeAll } = inbox({ capacity: Infinity });
  box.push(call(7, 1), 0);
  for (let i = 0; i < 5_000; i += 1) box.push(update(9), 0);
  const at = takeAll().indexOf("call 1");
  t.true(at > 100 && at <= 1_000, `${at}`);
});

test("3.18, 13.4 beyond the bounds streams are read no further, in count and in bytes, until there is room", async (t) => {
  const { box, takeAll } = inbox();
  for (let i = 0; i < 3; i += 1) box.push(update(1), 0);
  t.is(box.room("words", 1), undefined);
  t.true(box.push(update(2), 0), "nobody is refused");
  const held = [box.room("words", 1), box.room("words", 2), box.room("words", 3)];
  t.deepEqual(await resolved(...held), [false, false, false]);
  box.take();
  t.deepEqual(await resolved(...held), [true, false, false], "the first to wait first");
  takeAll();
  t.deepEqual(await resolved(...held), [true, true, true]);

  box.push(call(7, 1), 1_000);
  box.push(call(7, 2), 1_000);
  const flood = box.room("calls", "7");
  t.is(box.room("calls", "8"), undefined, "of whom nothing waits is read");
  t.deepEqual(await resolved(flood), [false]);
  takeAll();
  t.deepEqual(await resolved(flood), [true]);
});

test("3.18 what goes first is bounded, too, and who waits behind the rest of a long call is read on after it", async (t) => {
  const { box } = inbox({ capacity: 2 });
  const long = call(7, 1);
  for (const input of [long, call(8, 2), call(8, 3), call(8, 4)]) box.push(input, 0);
  for (const token of [5, 6]) box.push(call(9, token, Call_Type.ACKNOWLEDGE), 0);
  const acknowledging = box.room("calls", "9");
  t.deepEqual(await resolved(acknowledging), [false]);
  for (let i = 0; i < 2; i += 1) box.take();
  t.deepEqual(await resolved(acknowledging), [true]);
  t.is(box.take(), long);
  box.putBack(long, { kind: "rest", work: "", accept: { subscription: "7", traceparent: "" } });
  const accepting = box.room("calls", "7");
  t.deepEqual(await resolved(accepting), [false]);
  while (box.take()?.kind !== "rest") box.push(call(8, 7), 0);
  t.deepEqual(await resolved(accepting), [true]);
});

test("3.18 who leaves, and the end of the leadership, ends the wait", async (t) => {
  const { box } = inbox({ capacity: 1 });
  box.push(update(1), 0);
  box.push(call(7, 1), 0);
  const held = [box.room("words", 1), box.room("words", 2), box.room("calls", "7")];
  box.deliver({ kind: "agentClosed", session: 1 });
  t.deepEqual(await resolved(...held), [true, false, false]);
  box.close();
  t.deepEqual(await resolved(...held), [true, true, true]);
  t.is(box.room("words", 1), undefined);
});

test("13.17 a principal has one turn, however many subscriptions it has, and they share it", (t) => {
  const { box, takeAll } = inbox();
  const by = (principal: string, input: Input): Input => ({ ...input, caller: { kind: "framework", principal } }) as Input;
  for (const [session, token] of [[1, 11], [1, 12], [2, 21], [3, 31]] as const) box.push(by("greedy", call(session, token)), 0);
  const long = by("modest", call(4, 41));
  box.push(long, 0);
  box.push(by("modest", call(4, 42)), 0);
  t.like(box.take(), { token: 11 });
  t.is(box.take(), long);
  box.putBack(long, { kind: "rest", work: "", accept: { subscription: "4", traceparent: "" } });
  t.deepEqual(takeAll(), ["call 21", "rest 4", "call 31", "call 42", "call 12"]);
});
