/** Each test shows a history that an exemption in a checker accepts, and similar ones that the checker still rejects. */
import test from "ava";
import { calm, SMALL, type Story, TOTAL } from "../history-builder.ts";
import { accepted, exempt, rejected } from "../verdicts.ts";

const ADMIN = "operator/admin";

const agentRow = (fields = {}) => ({ table: "agent", id: "s1", standing: "in", term: 1, total: TOTAL, ...fields });
const drain = (story: Story, fields = {}): Story => story.call("drain", ADMIN, { agent: "s1", deadlineMs: 0, markGone: false, ...fields });
/** Follows a drain. */
const evicted = (story: Story): Story => story.commit(agentRow({ drain: "draining" })).row("t1", { evicted: true, killed: true });
const setDown = (story: Story, down: boolean, host = "h-s1"): Story => story.call("setDown", ADMIN, { host, down });
const markGone = (story: Story, agent = "s1"): Story => story.call("markGone", ADMIN, { agent });
const mark = (story: Story, name: string, master = "m1"): Story => story.observe("mark", `master/${master}`, { name });
const contact = (story: Story, agent = "s1", epoch = story.epoch): Story => story.observe("agentContact", "master/m1", { agent }, { epoch });

function operationRow(id: string, fields = {}) {
  const operation = { agent: "s1", framework: "f1", operation: id, state: "OPERATION_FINISHED", change: {}, destroys: [], ...fields };
  return { table: "operation", id, operation };
}

/** Adds events about one object to the operators' stream, each as a state and a revision. */
function stream(story: Story, table: string, id: string, ...events: [string, number][]): Story {
  for (const [state, revision] of events)
    story.observe("news", "operator/m1", { stream: "1", snapshot: false, table, id, state }, { epoch: story.epoch, revision });
  return story;
}

test("I3: a command is without effect only for an agent that is gone", (t) => {
  const deactivate = (story: Story): Story => story.call("setActive", ADMIN, { agent: "s1", active: false }).ok();
  exempt(t, deactivate(markGone(calm()).commit(agentRow({ standing: "gone", active: true }))), "I3");
  rejected(t, deactivate(calm().commit(agentRow({ standing: "unreachable", active: true }))), "I3", /whether s1 is in service/);
});

test("I7: TASK_DROPPED follows TASK_ERROR only if the ACCEPT was repeated", (t) => {
  const sent = (): Story => calm().offer("o-t1").launch("t1");
  const invalid = (story = sent()): Story => story.toldByMaster("t1", "TASK_ERROR", "REASON_TASK_INVALID");
  const dropped = (story: Story): Story => story.toldByMaster("t1", "TASK_DROPPED", "REASON_INVALID_OFFERS");
  const finding = /after it had ended as TASK_ERROR/;
  exempt(t, dropped(invalid().subscribed()).ok(), "I7");
  exempt(t, dropped(invalid(sent().unknown().launch("t1"))).ok(), "I7");
  rejected(t, dropped(invalid().ok().subscribed()), "I7", finding);
  rejected(t, dropped(invalid().subscribed("f2")), "I7", finding);
  rejected(t, dropped(invalid().subscribed().staged("t1")), "I7", finding);
  rejected(t, invalid().subscribed().toldByMaster("t1", "TASK_RUNNING", "REASON_INVALID_OFFERS"), "I7", finding);
});

test("I7: TASK_GONE_BY_OPERATOR comes from an agent only after a drain that removes it", (t) => {
  const running = (): Story => calm().running("t1");
  const gone = (story: Story, reason = "REASON_AGENT_DRAINING"): Story => {
    evicted(story).exits("t1", 143).journals("t1", "TASK_KILLED").row("t1", { state: "TASK_GONE_BY_OPERATOR", uuid: "u-t1-2", seq: 2 });
    return story.told("t1", { state: "TASK_GONE_BY_OPERATOR", reason });
  };
  exempt(t, gone(drain(running(), { markGone: true })), "I7");
  rejected(t, gone(drain(running(), { markGone: true }), ""), "I7", /comes from its agent/);
  rejected(t, gone(drain(running())), "I7", /comes from its agent/);
});

test("I7: only the row of an evicted task has TASK_GONE_BY_OPERATOR", (t) => {
  const running = (): Story => calm().running("t1");
  const written = (story: Story, state: string): Story => story.exits("t1", 143).row("t1", { state, uuid: "u2", seq: 2 });
  exempt(t, written(evicted(drain(running())), "TASK_GONE_BY_OPERATOR"), "I7");
  rejected(t, written(running(), "TASK_GONE_BY_OPERATOR"), "I7", /says TASK_GONE_BY_OPERATOR/);
  rejected(t, written(evicted(drain(running())), "TASK_UNREACHABLE"), "I7", /says TASK_UNREACHABLE/);
});

test("I7: a deleted row returns in a new generation, but not after a mere failover", (t) => {
  const returned = (epoch: string): Story =>
    calm().launched("t1").after(80_000).cutOff("s1").past("t1").failsOver("m2", epoch).agent("s1", "in").staged("t1");
  exempt(t, returned("2-40"), "I7");
  rejected(t, returned("1-40"), "I7", /came back after it had been forgotten/);
});

test("I11: a kill needs no request if the task is evicted, or its own framework or agent is being removed", (t) => {
  const killed = (cause: (story: Story) => Story): Story => cause(calm().running("t1")).ordered("kill", "t1");
  const timesOut = (story: Story): Story => story.disconnected().framework("f1", "disconnected").beats("t1", 600_000, 900).framework("f1", "removed");
  const causes = [(story) => evicted(drain(story)), (story) => story.teardown(), timesOut, markGone];
  for (const cause of causes) exempt(t, killed(cause), "I11");
  const others = [
    (story) => story.teardown().fail(),
    (story) => markGone(story).fail(),
    (story) => story.framework("f2", "removed"),
    (story) => markGone(story, "s2"),
  ];
  for (const other of others) rejected(t, killed(other), "I11", /was ordered to kill t1/);
});

test("I12: an exit may be missing from the registry only if a restore removed the task's row", (t) => {
  const restored = (revision: number): Story => calm().running("t1").finished("t1").restored(revision).after(20_000).commit();
  exempt(t, restored(calm().revision), "I12");
  rejected(t, restored(calm().running("t1").revision), "I12", /t1 exited/);
});

test("I17: an agent discards unacknowledged updates only after a cancellation or a teardown", (t) => {
  const pending = (): Story => calm().launched("t1").journals("t1", "TASK_RUNNING");
  exempt(t, pending().ordered("cancel", "t1").forgets("t1"), "I17");
  exempt(t, pending().teardown().forgets("t1"), "I17");
  rejected(t, pending().forgets("t1").ordered("cancel", "t1"), "I17", /t1 was forgotten/);
  rejected(t, pending().teardown().fail().forgets("t1"), "I17", /t1 was forgotten/);
});

test("I20: only a stall of the leader itself explains a late record of a disconnection", (t) => {
  const removed = (master: string): Story => {
    const story = mark(calm().subscribes("f2", { failoverTimeoutMs: 30_000 }), "mute leader", master);
    return story.after(4_000).framework("f2", "disconnected").after(26_000).framework("f2", "removed");
  };
  exempt(t, removed("m1"), "I20");
  rejected(t, removed("m2"), "I20", /f2 was removed after/);
});

test("I22: the window restarts with a response of this agent to this leader, and not with a write of its row", (t) => {
  const silent = (): Story => calm().after(70_000);
  const lost = (story: Story): Story => story.after(10_000).cutOff("s1");
  const deactivated = silent()
    .call("setActive", ADMIN, { agent: "s1", active: false })
    .commit(agentRow({ active: false }))
    .ok();
  exempt(t, lost(deactivated.commit(agentRow({ active: false }))), "I22");
  exempt(t, lost(contact(silent(), "s2")), "I22");
  exempt(t, lost(contact(silent(), "s1", "1-4")), "I22");
  exempt(t, lost(contact(silent()).after(65_000)), "I22");
  rejected(t, lost(contact(silent())), "I22", /s1 is unreachable .* 10002 ms after/);
});

test("I22: a response is ignored only while the verdict may be waiting for its commit", (t) => {
  const silent = (): Story => calm().after(80_000);
  const stalled = (story: Story): Story => mark(story, "mute leader");
  exempt(t, contact(silent()).after(4_000).cutOff("s1"), "I22");
  exempt(t, contact(stalled(silent())).after(8_000).cutOff("s1"), "I22");
  rejected(t, contact(contact(silent()).after(6_000)).cutOff("s1"), "I22", /s1 is unreachable/);
  rejected(t, stalled(contact(silent()).after(8_000)).cutOff("s1"), "I22", /s1 is unreachable/);
  rejected(t, contact(silent()).after(3_000).cutOff("s1"), "I22", /s1 is unreachable/, { policy: { unreachableAfterMs: 8_000 } });
});

for (const [invariant, effect, finding] of [
  ["I22", (story: Story) => story.cutOff("s1"), /s1 is unreachable/],
  ["I46", (story: Story) => story.launch("t1").row("t1", { evicted: true }), /t1 was evicted/],
] as const) {
  test(`${invariant}: maintenance is an excuse only while the agent's own machine may be down`, (t) => {
    const down = (): Story => setDown(calm(), true).ok();
    const upAgain = (): Story => setDown(down(), false).ok().after(10_000);
    exempt(t, effect(down()), invariant);
    exempt(t, effect(upAgain().restored(calm().revision)), invariant);
    rejected(t, effect(upAgain()), invariant, finding);
    rejected(t, effect(setDown(calm(), true).fail()), invariant, finding);
    rejected(t, effect(setDown(calm(), true, "h-s2").ok()), invariant, finding);
  });
}

test("I22: a drain makes an agent gone only if it was requested with mark_gone", (t) => {
  exempt(t, drain(calm(), { markGone: true }).agent("s1", "gone"), "I22");
  rejected(t, drain(calm()).agent("s1", "gone"), "I22", /s1 is gone/);
});

test("I22: a full store resets the brake only between two verdicts, and with a short window", (t) => {
  const options = { policy: { unreachableAfterMs: 20_000 } };
  const silent = (): Story => calm().joins("s2").after(80_000);
  const between = mark(silent().cutOff("s1"), "read-only leader").after(20_000).cutOff("s2");
  const before = mark(silent(), "read-only leader").cutOff("s1").after(20_000).cutOff("s2");
  accepted(t, between, "I22", options);
  rejected(t, between, "I22", /2 agents became unreachable/);
  rejected(t, before, "I22", /2 agents became unreachable/, options);
});

test("I23: the row of a replaced agent may remain only if a restore undid its removal", (t) => {
  const replaced = (story = calm()): Story => {
    markGone(story).agent("s1", "gone").ok().observe("agentSetUp", "agent/h-s1", { agent: "s1" });
    return story.observe("agentObeys", "agent/h-s1", { agent: "s2" }, { epoch: story.epoch });
  };
  const backup = calm().revision;
  exempt(t, replaced().restored(backup).phase("final"), "I23");
  rejected(t, replaced().restored(replaced().revision).agent("s1", "in").phase("final"), "I23", /s1 is in the registry/);
  const duplicate = replaced(calm().agent("s7", "in").agent("s7", "gone"));
  rejected(t, duplicate.restored(backup + 1).phase("final"), "I23", /s7 is in the registry/);
});

test("I13: a restored row of a task that has ended may remain only on a replaced agent", (t) => {
  const restored = (replacedAgent: string): Story => {
    const story = calm().running("t1");
    const backup = story.revision;
    story.finished("t1").observe("agentSetUp", "agent/h-s1", { agent: replacedAgent });
    return story.restored(backup).after(120_000).phase("final").cutOff("s1");
  };
  exempt(t, restored("s1"), "I13");
  rejected(t, restored("s7"), "I13", /has t1 as TASK_RUNNING/);
});

test("I25: an event may be replaced at the next revision only if its own batch changed the state again", (t) => {
  // t1 is staging at revision 13, and running from 14 on.
  const story = (): Story =>
    calm().launched("t1").journals("t1", "TASK_STARTING").journals("t1", "TASK_RUNNING", [1]).written("t1").commit().commit();
  const replaced = (state: string, revision: number): Story => stream(story(), "task", "L-t1", [state, revision], ["TASK_RUNNING", revision + 1]);
  exempt(t, replaced("TASK_STARTING", 14), "I25");
  rejected(t, replaced("TASK_STARTING", 15), "I25", /L-t1 is TASK_STARTING/);
  rejected(t, replaced("TASK_KILLING", 14), "I25", /L-t1 is TASK_KILLING/);
  rejected(t, replaced("TASK_FAILED", 14), "I25", /L-t1 is TASK_FAILED/);
  rejected(t, stream(story(), "agent", "s1", ["unreachable", 14], ["in", 15]), "I25", /s1 is unreachable/);
});

test("I25: a final state is never replaced, even within one revision", (t) => {
  exempt(t, stream(calm(), "framework", "f1", ["disconnected", 12], ["subscribed", 12]), "I25");
  rejected(t, stream(calm(), "framework", "f1", ["removed", 12], ["subscribed", 12]), "I25", /f1 is removed/);
  rejected(t, stream(calm(), "agent", "s1", ["gone", 11], ["in", 12]), "I25", /s1 is gone/);
  const finished = calm().running("t1").finished("t1");
  rejected(t, stream(finished, "task", "L-t1", ["TASK_FINISHED", 14], ["TASK_RUNNING", 14]), "I25", /L-t1 is TASK_FINISHED/);
});

test("I39: an operation stays pending only for a while, or on an unreachable agent", (t) => {
  const pending = (ms: number): Story =>
    calm()
      .commit(operationRow("u1", { state: "OPERATION_PENDING" }))
      .after(ms)
      .commit();
  exempt(t, pending(15_000), "I39");
  exempt(t, pending(80_000).cutOff("s1"), "I39");
  rejected(t, pending(25_000), "I39", /u1 on s1 is still pending/);
});

test("I41: only the leader that destroyed a volume may have an offer of it in flight", (t) => {
  const destroyed = (): Story =>
    calm()
      .commit(operationRow("u1", { destroys: ["r1"] }))
      .failsOver("m2", "1-40")
      .commit();
  const offered = (offer: string): Story =>
    destroyed().observe("offer", "framework/f1", { framework: "f1", offer, agent: "s1", role: "db", resources: {}, volumes: ["r1"] });
  exempt(t, offered("1-5-0a0a0a0a-O1"), "I41");
  rejected(t, offered("1-40-0b0b0b0b-O1"), "I41", /r1 was offered after it was destroyed/);
});

test("I42: an adopted task or an operator's reservation excuses only its own amount, and under the same leader", (t) => {
  const limited = (): Story => calm().commit({ table: "quota", id: "all", limits: { db: { cpus: 1_000 } } });
  const launch = (story: Story, task: string, fields = {}): Story => story.launch(task).row(task, { role: "db", unreserved: SMALL, ...fields });
  const change = { "cpus db r1 ": 1_000 };
  const reserved = (framework = ""): Story => limited().commit(agentRow({ reserved: change }), operationRow("u1", { framework, change }));
  const adopted = (): Story => launch(limited(), "t0", { state: "TASK_RUNNING" });
  for (const story of [reserved, adopted]) {
    exempt(t, launch(story(), "t1"), "I42");
    rejected(t, launch(launch(story(), "t1"), "t2"), "I42", /consumes 3000 cpus/);
    rejected(t, launch(story().failsOver("m2", "1-40"), "t1"), "I42", /consumes 2000 cpus/);
  }
  rejected(t, launch(reserved("f1"), "t1"), "I42", /consumes 2000 cpus/);
});

test("I46: an acknowledged drain is missing only if the agent is gone, or a concurrent command ended it", (t) => {
  const cancelling = (agent = "s1"): Story => calm().call("cancelDrain", ADMIN, { agent });
  const activating = (active: boolean): Story => calm().call("setActive", ADMIN, { agent: "s1", active });
  const inactive = (story: Story): Story => story.commit(agentRow({ active: false }));
  exempt(t, drain(markGone(calm()).agent("s1", "gone")).ok(), "I46");
  exempt(t, inactive(drain(cancelling())).ok(), "I46");
  exempt(
    t,
    drain(activating(true))
      .commit(agentRow({ active: true }))
      .ok(),
    "I46",
  );
  for (const story of [calm(), cancelling().ok(), cancelling("s2"), activating(false)]) rejected(t, drain(story).ok(), "I46", /is not in its row/);
});

test("I46: a response without a revision allows for a late watcher, within a bound", (t) => {
  const seenAfter = (ms: number): Story =>
    drain(calm())
      .ok({ revision: undefined })
      .after(ms)
      .commit(agentRow({ drain: "draining" }));
  exempt(t, seenAfter(100), "I46");
  rejected(t, seenAfter(20_000), "I46", /is not in its row/);
});

test("I46: only an unreachable agent is drained while a task runs", (t) => {
  const drained = (standing: string): Story =>
    drain(calm().running("t1").fault("cutAgentFromAll", "link/s1").beats("t1", 80_000, 900))
      .commit(agentRow({ standing, drain: "drained" }))
      .beats("t1", 3_000);
  exempt(t, drained("unreachable"), "I46");
  rejected(t, drained("in"), "I46", /drained while t1 still runs/);
});

test("complaints: a wrong backup excuses only later errors about that backup", (t) => {
  const logged = (story: Story, message: string): Story => story.observe("complaint", "master/m1", { of: "m1", message });
  exempt(t, logged(calm().fault("mistakeBackup"), "etcd was set back"), "complaints");
  rejected(t, logged(calm(), "etcd was set back").fault("mistakeBackup"), "complaints", /set back/);
  rejected(t, logged(calm().fault("mistakeBackup"), "assertion failed"), "complaints", /assertion failed/);
});

test("I22: an agent that responds may become unreachable only after its work disk has failed for a whole window", (t) => {
  const lostAfter = (ms, fault, target) => contact(calm().after(80_000).fault(fault, target).after(ms)).after(10_000).cutOff("s1");
  exempt(t, lostAfter(70_000, "failDisk", "agent/h-s1"), "I22");
  rejected(t, lostAfter(30_000, "failDisk", "agent/h-s1"), "I22", /s1 is unreachable/);
  rejected(t, lostAfter(70_000, "hangSecondDisk", "secondDisk/h-s1"), "I22", /s1 is unreachable/);
});
