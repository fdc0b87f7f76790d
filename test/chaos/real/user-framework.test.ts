/** The verdict on a framework that records nothing itself. */
import test from "ava";
import { check } from "../../../chaos/checkers/index.ts";
import { assessFramework } from "../../../chaos/real/user-framework/assessment.ts";
import { withoutUserFramework } from "../../../chaos/real/user-framework/own-history.ts";
import { pendingUpdates } from "../../../chaos/real/user-framework/proof.ts";
import { calm } from "../history-builder.ts";
import { OPTIONS } from "../verdicts.ts";

const taskRow = (launch, state, more = {}) => ({
  table: "task",
  id: launch,
  task: {
    task: "web",
    framework: "mine",
    agent: "s1",
    state,
    latest: state,
    seq: 0,
    uuid: "",
    killed: false,
    settled: false,
    resources: {},
    ...more,
  },
});
const started = () => calm().framework("mine", "subscribed").commit(taskRow("L1", "TASK_RUNNING"));
const failedOver = () =>
  started().fault("kill-leader", "master/m1").failsOver("m2", "1-50").framework("f1", "subscribed").over("kill-leader", "master/m1");
const back = () => failedOver().after(700).framework("mine", "subscribed");

const PROOF = { killed: "web", unacknowledged: [], hasLaunched: true };

function assess(story, record = {}) {
  const usual = { command: "run", log: "out.log", readAt: Infinity, exit: undefined, connected: ["mine"], fates: { L1: "alive" }, proof: PROOF };
  const { verdict, lines, notJudged } = assessFramework(story.events, { ...usual, ...record });
  return { outcome: verdict.outcome, findings: verdict.findings.map(({ what }) => what).join("\n"), lines, notJudged };
}

test("a framework passes if its task survives and it subscribes to the next leader", (t) => {
  const { outcome, lines } = assess(back());
  t.is(outcome, "held");
  t.is(lines[0], "1 task ran, 1 through a fault: 1 still ran at the end, 0 were lost.");
  t.regex(lines[1], /^It subscribed again after 1 of 1 change of leader, within 70\dms\.$/);
});

test("a framework fails if it does not subscribe again, or comes back with a new id", (t) => {
  t.like(assess(failedOver(), { connected: [] }), {
    outcome: "violated",
    findings: "the framework mine did not subscribe again; its output is in out.log",
  });
  t.regex(assess(failedOver().framework("other", "subscribed"), { connected: ["other"] }).findings, /must keep its framework id/);
});

test("a lost task fails the framework, unless a fault hit the task's host", (t) => {
  const lose = (story) => assess(story.commit(taskRow("L1", "TASK_GONE")), { fates: { L1: "lost" } });
  t.like(lose(back()), { outcome: "violated", findings: "its task web on h-s1 was lost without a request" });
  t.like(lose(back().fault("lose-agent-power", "host/h-s2")), { outcome: "violated" });
  t.regex(lose(back().fault("lose-agent-power", "host/h-s1")).lines[0], /1 ended with a fault of their host, 0 were lost/);
});

test("a task that runs twice at the same time fails the framework, but a later launch of its id does not", (t) => {
  const fates = { L1: "ended", L2: "alive" };
  t.regex(assess(back().commit(taskRow("L2", "TASK_RUNNING")), { fates }).findings, /web ran twice/);
  t.is(assess(back().commit(taskRow("L1", "TASK_FINISHED")).commit(taskRow("L2", "TASK_RUNNING")), { fates }).outcome, "held");
});

test("tasks that end with their framework's removal are harmed, unless its command has ended successfully", (t) => {
  const story = back().framework("mine", "removed").commit(taskRow("L1", "TASK_KILLED"));
  const record = { connected: [], fates: { L1: "killed" } };
  t.regex(assess(story, record).findings, /because the framework was removed \(is its failover_timeout long enough\?\)/);
  t.is(assess(story, { ...record, exit: { at: 800, status: 0 } }).outcome, "held");
  t.regex(assess(back(), { exit: { at: 800, status: 1 } }).findings, /its command ended \(1\)/);
});

test("the assessment states what the run could not show", (t) => {
  const early = started().commit(taskRow("L1", "TASK_FINISHED")).framework("mine", "removed").after(100).fault("kill-leader", "master/m1");
  const { outcome, findings, notJudged } = assess(early, { connected: [], fates: {}, exit: { at: 50, status: 0 } });
  t.deepEqual([outcome, findings], ["untested", "none of its tasks ran through a fault: let them run for longer"]);
  t.regex(notJudged.join("; "), /^the faults after its command ended \(0\) after 0 s; whether it subscribes to a new leader/);
  t.regex(assess(back(), { fates: {} }).notJudged[0], /the end of 1 task that the masters no longer list/);
});

test("without the user's framework, the history still shows a task that appears in the harness's framework without a launch", (t) => {
  const findings = (events) =>
    check(events, OPTIONS)
      .find(({ invariant }) => invariant === "I6")
      .findings.map(({ what }) => what);
  const { events } = started()
    .running("t1")
    .commit(taskRow("L9", "TASK_RUNNING", { task: "stray", framework: "f1" }));
  t.is(findings(events).length, 2);
  t.deepEqual(findings(withoutUserFramework(events)), ["stray appears, and nobody had launched it"]);
});

const agentEvent = (t, op, uuid, state?) => ({
  t,
  actor: "agent/h-s1",
  kind: "observe",
  op,
  value: { agent: "s1", launch: "L1", task: "web", uuid, state },
});
const withEvents = ({ events }, ...more) => ({ events: [...events, ...more].toSorted((a, b) => a.t - b.t) });

test("an update is pending until the latest one of its launch is acknowledged", (t) => {
  const events = [
    agentEvent(1, "agentUpdate", "a", "TASK_RUNNING"),
    agentEvent(2, "agentUpdate", "b", "TASK_KILLED"),
    agentEvent(3, "agentAcknowledged", "a"),
  ];
  t.deepEqual([...pendingUpdates(events)], [["L1", "TASK_KILLED"]]);
  t.is(pendingUpdates([agentEvent(4, "agentAcknowledged", "b"), ...events]).size, 0);
});

test("a subscribed framework fails if it ignores the kill of its task, but it may give up", (t) => {
  const proof = { ...PROOF, unacknowledged: ["TASK_KILLED of web"], hasLaunched: false };
  t.regex(assess(back(), { proof }).findings, /did not acknowledge 1 update within 30 s, such as TASK_KILLED of web/);
  t.is(assess(back(), { proof: { ...proof, exit: 1 } }).outcome, "held");
  t.is(assess(back(), { proof: { error: "no leader" } }).outcome, "untested");
});

test("a replacement is required only on request, and a missing proof is stated", (t) => {
  const proof = { ...PROOF, hasLaunched: false };
  t.like(assess(back(), { proof }), { outcome: "held", notJudged: ["whether it can still launch tasks (--proof replace requires that)"] });
  t.regex(assess(back(), { proof, mustReplace: true }).findings, /did not replace its task web/);
  for (const none of ["skipped", undefined]) {
    t.like(assess(back(), { proof: none }), { outcome: "held", notJudged: ["whether it still works after the faults"] });
  }
});

test("a framework without tasks must have acknowledged an update after a failover", (t) => {
  const story = back().commit(taskRow("L1", "TASK_FINISHED"));
  const record = { fates: { L1: "ended" }, proof: { unacknowledged: [], hasLaunched: false } };
  t.is(assess(story, record).outcome, "untested");
  t.is(assess(withEvents(story, agentEvent(story.events.at(-1).t, "agentAcknowledged", "a")), record).outcome, "held");
});

test("exit code 0 excuses neither abandoned tasks nor missing acknowledgements", (t) => {
  const record = { proof: undefined, exit: { at: 20_000, status: 0 } };
  t.regex(assess(back(), record).findings, /left 1 task running/);
  t.is(assess(back(), { ...record, fates: { L1: "ended" } }).outcome, "held");
  t.regex(assess(withEvents(back(), agentEvent(100, "agentUpdate", "a", "TASK_RUNNING")), record).findings, /never acknowledged/);
});

test("the user's check must exit with 0", (t) => {
  t.is(assess(back(), { check: { status: 0, log: "check.log" } }).lines.at(-1), "Your check passed.");
  t.like(assess(back(), { check: { status: 2, log: "check.log" } }), {
    outcome: "violated",
    findings: "the command of --check failed (2); its output is in check.log",
  });
});

const failsOverAtRest = (story = started()) =>
  story.after(10_000).framework("f1", "subscribed").fault("kill-leader", "master/m1").failsOver("m2", "1-50").framework("mine", "subscribed");
const launch = (id, more = {}) => taskRow(id, "TASK_RUNNING", { task: id, ...more });
const KILL = taskRow("L1", "TASK_RUNNING", { killed: true });

test("killing its tasks after a failover fails a framework, unless it also kills at other times", (t) => {
  const killed = () => failsOverAtRest().commit(KILL).commit(launch("L2"));
  t.regex(assess(killed()).findings, /^after the failover at 10 s it killed 1 of its 1 task;/);
  t.is(assess(killed(), { allowsChurn: true }).outcome, "held");
  const routine = assess(
    killed()
      .after(8_000)
      .commit(launch("L2", { killed: true })),
  );
  t.is(routine.outcome, "held");
  t.is(routine.lines[2], "Failover at 10 s, with 1 task: it killed 1 and launched 1; later it killed 1 and launched 0.");
});

test("starting its tasks again after a failover fails a framework, unless the launches have another explanation", (t) => {
  t.regex(assess(failsOverAtRest().commit(launch("L2"))).findings, /launched 1 task beside the 1 that still ran/);
  const explained = {
    "it was starting up": back().commit(launch("L2")),
    "it launches regularly": failsOverAtRest().commit(launch("L2")).after(8_000).commit(launch("L3")),
    "its next stage began": failsOverAtRest().commit(taskRow("L1", "TASK_FINISHED"), launch("L2"), launch("L3")),
    "an agent was cut off": failsOverAtRest(started().fault("cut-agent", "link/agent/h-s1~master/m1")).commit(launch("L2")),
  };
  for (const [reason, story] of Object.entries(explained)) t.is(assess(story).outcome, "held", reason);
});
