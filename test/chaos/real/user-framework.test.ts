/** The verdict on a framework that records nothing itself. */
import test from "ava";
import { check } from "../../../chaos/checkers/index.ts";
import { assessFramework } from "../../../chaos/real/user-framework/assessment.ts";
import { withoutUserFramework } from "../../../chaos/real/user-framework/own-history.ts";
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

function assess(story, record = {}) {
  const usual = { command: "run", log: "out.log", readAt: Infinity, exit: undefined, connected: ["mine"], fates: { L1: "alive" } };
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
