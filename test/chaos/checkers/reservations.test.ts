/** Histories that the checkers of operations, volumes, quota and drains must accept and reject. */
import test from "ava";
import type { OperationRow, RowChange } from "../../../chaos/history/event.ts";
import { calm, SMALL, type Story, TOTAL } from "../history-builder.ts";
import { accepted, rejected, untested, verdictOn } from "../verdicts.ts";

const ADMIN = "operator/admin";
const DISK = { "disk db r1 ": 16_000 };

function agentRow(fields: Partial<Extract<RowChange, { table: "agent" }>>): RowChange {
  return { table: "agent", id: "s1", standing: "in", term: 1, total: TOTAL, ...fields };
}

function operationRow(uuid: string, fields: Partial<OperationRow> = {}): RowChange {
  const operation: OperationRow = {
    agent: "s1",
    framework: "f1",
    operation: "o1",
    state: "OPERATION_FINISHED",
    change: DISK,
    destroys: [],
    ...fields,
  };
  return { table: "operation", id: uuid, operation };
}

function reserved(): Story {
  return calm().commit(agentRow({ reserved: DISK }), operationRow("u1"));
}

function onVolume(story: Story, task: string, volume: string, found: readonly string[]): Story {
  return story
    .after(2_000)
    .running(task)
    .row(task, { volumes: [volume] })
    .observe("witnessVolume", `witness/${task}`, { task, found });
}

function destroyed(story: Story): Story {
  return story.commit(operationRow("u2", { operation: "o2", change: {}, destroys: ["r1"] }));
}

function draining(story: Story, deadlineMs = 0): Story {
  return story
    .call("drain", ADMIN, { agent: "s1", deadlineMs, markGone: false })
    .commit(agentRow({ drain: "draining", active: false }))
    .ok();
}

test("I39: an agent's row has the sum of its applied operations, also after a restore", (t) => {
  accepted(t, reserved(), "I39");
  rejected(t, reserved().commit(agentRow({})), "I39", /the row of s1 has 0 of "disk db r1", but its operations add up to 16000/);
  rejected(t, reserved().restored(calm().revision), "I39", /the row of s1 has 0 of/);
});

test("I39: an agent's journal and disk agree with its operations", (t) => {
  const holds = (value: Record<string, number>, stored: string[]): Story =>
    reserved().observe("agentReservations", "agent/h-s1", { agent: "s1", reserved: value, stored });
  accepted(t, holds(DISK, []), "I39");
  rejected(t, holds({}, []), "I39", /the journal of s1 has 0 of/);
  rejected(t, holds(DISK, ["db v1"]), "I39", /s1 still stores the volume db v1/);
});

test("I40: an id is applied again only after its acknowledgement, and with another offer", (t) => {
  const send = (story: Story, offer: string): Story =>
    story.call("operate", "framework/f1", { framework: "f1", agent: "s1", offers: [offer], operations: ["o1"] }).ok();
  const acknowledged = (): Story => send(reserved(), "a").call("acknowledgeOperation", "framework/f1", { framework: "f1", operation: "o1" }).ok();
  const again = (story: Story): Story => story.commit(agentRow({ reserved: { "disk db r1 ": 32_000 } }), operationRow("u2"));
  accepted(t, again(send(acknowledged(), "b")), "I40");
  rejected(t, again(send(acknowledged(), "a")), "I40", /o1 was applied twice/);
  rejected(t, again(send(send(reserved(), "a"), "b")), "I40", /o1 was applied twice/);
});

test("I40: a status matches what was applied", (t) => {
  const reported = (story: Story, state: OperationRow["state"]): Story =>
    story.observe("operationUpdate", "framework/f1", { framework: "f1", operation: "o1", state, uuid: "u1" });
  accepted(t, reported(reserved(), "OPERATION_FINISHED"), "I40");
  rejected(t, reported(calm(), "OPERATION_FINISHED"), "I40", /reported as finished before it was applied/);
  rejected(t, reported(reserved(), "OPERATION_DROPPED"), "I40", /reported as dropped, but was applied/);
});

test("I41: a task finds the data of its volume, and of no other", (t) => {
  const written = (): Story => onVolume(calm(), "t1", "r1", []).finished("t1");
  accepted(t, onVolume(written(), "t2", "r1", ["t1"]), "I41");
  rejected(t, onVolume(written(), "t2", "r1", []), "I41", /t2 did not find on volume r1 the data that t1 wrote/);
  rejected(t, onVolume(written(), "t2", "r2", ["t1"]), "I41", /t2 found on volume r2 the data that t1 wrote/);
});

test("I41: data is removed only after a committed DESTROY, when no task uses it, and for good", (t) => {
  const used = (): Story => onVolume(calm(), "t1", "r1", []);
  const removed = (story: Story): Story => story.observe("volumeRemoved", "agent/h-s1", { writers: ["t1"] });
  accepted(t, removed(destroyed(used().finished("t1"))), "I41");
  rejected(t, removed(used().finished("t1")), "I41", /removed without a committed DESTROY/);
  rejected(t, removed(destroyed(used())).finished("t1"), "I41", /removed while t1 used it/);
  rejected(t, onVolume(destroyed(calm()), "t2", "r1", []), "I41", /t2 ran on volume r1 after it was destroyed/);
});

test("I42: a launch stays within the limit of the parent role under the next leader", (t) => {
  const launch = (story: Story, task: string): Story => story.launch(task).row(task, { role: "db/f1", unreserved: SMALL }).ok();
  const limited = (cpus: number): Story =>
    launch(calm().commit({ table: "quota", id: "all", limits: { db: { cpus } } }), "t1").failsOver("m2", "1-40");
  accepted(t, launch(limited(2_000), "t2"), "I42");
  rejected(t, launch(limited(1_500), "t2"), "I42", /role db consumes 2000 cpus .* above its limit of 1500/);
});

test("I42: within a batch, a launch must stay within the limit at its own position", (t) => {
  const limit = (cpus: number) => [{ table: "quota", id: "all", limits: { db: { cpus } } }];
  const launch = [calm().row("t1", { role: "db", unreserved: SMALL }).rowOf("t1")];
  const batch = (atoms, options = {}): Story =>
    calm()
      .commit(...limit(500))
      .launch("t1")
      .batch(atoms, options)
      .ok();
  accepted(t, batch([limit(1_000), launch, limit(500)]), "I42");
  rejected(t, batch([limit(900), launch, limit(500)]), "I42", /above its limit of 900/);
  rejected(t, batch([launch, limit(1_000)]), "I42", /above its limit of 500/);
  untested(t, batch([limit(1_000), launch, limit(500)], { isOrderRecorded: false }), "I42");
  rejected(t, batch([launch], { isOrderRecorded: false }), "I42", /above its limit of 500/);
});

test("I42: a staging task that is adopted after a restore is no launch", (t) => {
  const limited = (): Story => calm().commit({ table: "quota", id: "all", limits: { db: { cpus: 1_000 } } });
  const stage = (story: Story, task: string): Story => story.row(task, { role: "db", unreserved: SMALL });
  const restored = (): Story => stage(stage(limited().launch("t1"), "t1").restored(limited().revision).failsOver("m2", "2-5").launch("t2"), "t2");
  accepted(t, stage(restored(), "t1"), "I42");
  rejected(t, stage(restored().launch("t3"), "t3"), "I42", /consumes 2000 cpus/);
});

test("I46: a drain kills at its deadline, and finishes", (t) => {
  const evicted = draining(calm().running("t1")).row("t1", { killed: true, evicted: true }).signal("t1").exits("t1", 143).ended("t1", "TASK_KILLED");
  accepted(t, evicted.commit(agentRow({ drain: "drained", active: false })), "I46");
  rejected(t, draining(calm().running("t1")).failsOver("m2", "1-40").beats("t1", 20_000), "I46", /t1 was not killed at the deadline/);
  rejected(t, draining(calm()).after(20_000).commit(), "I46", /its drain did not finish/);
});

test("I46: a drain that a restore has lost has no deadline, even if the backup has an earlier one", (t) => {
  const first = (): Story => draining(calm().running("t1"), 600_000);
  const restoredTo = ({ revision }: Story): Story => draining(first()).restored(revision).failsOver("m2", "2-40").beats("t1", 20_000);
  t.is(verdictOn(restoredTo(first()).events, "I46").outcome, "held");
  rejected(t, restoredTo(draining(first())), "I46", /t1 was not killed at the deadline/);
});

test("I46: a drain does not disappear, evict early, or finish while a task runs", (t) => {
  rejected(t, draining(calm()).commit(agentRow({ active: false })), "I46", /disappeared at revision/);
  rejected(
    t,
    draining(calm().running("t1"), 5_000).row("t1", { killed: true, evicted: true }),
    "I46",
    /t1 was evicted from s1, but no drain was due/,
  );
  rejected(
    t,
    draining(calm().running("t1"))
      .commit(agentRow({ drain: "drained", active: false }))
      .beats("t1", 3_000),
    "I46",
    /s1 is drained while t1 still runs/,
  );
});

test("I46: a safe drain waits for a framework that moves its tasks, and for no other", (t) => {
  const safely = (movesTasks?: true): Story => {
    const story = calm().running("t1");
    for (const { op, value } of story.events) if (op === "subscribe") Object.assign(value, { movesTasks });
    return story
      .call("drain", ADMIN, { agent: "s1", deadlineMs: 0, markGone: false, safe: true })
      .commit(agentRow({ drain: "draining", active: false }))
      .ok();
  };
  accepted(t, safely(true).beats("t1", 20_000), "I46");
  rejected(t, safely(true).row("t1", { killed: true, evicted: true }), "I46", /by a safe drain/);
  rejected(t, safely().beats("t1", 20_000), "I46", /t1 was not killed at the deadline/);
});
