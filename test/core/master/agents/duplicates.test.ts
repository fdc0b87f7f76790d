import test from "ava";
import { duplicateCondition } from "../../../../src/core/model/problems/duplicates.ts";
import { problemOf } from "../../../../src/core/model/problems/problem.ts";
import { faultsOf } from "../../../../src/core/views/faults.ts";
import { Refusal_Kind as Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentDouble } from "../kit/agent-double.ts";
import { Scenario } from "../kit/scenario.ts";

const machineOf = (name) => ({ name, address: `${name}:6051`, fingerprint: name });
const [HOME, OTHER] = [machineOf("home"), machineOf("other")];
const RECORDED = { starts: 5, nonce: "recorded" };
const historyWith = (changes) => ({ processes: [{ ...RECORDED, diskChecks: 7, ...changes }] });

function world(reported = { machine: HOME }) {
  const s = new Scenario();
  const original = new AgentDouble(s, { automatic: false });
  original.incarnation = RECORDED;
  Object.assign(original.reported, reported);
  original.connectAndReport();
  s.step({ kind: "agentPong", session: original.session, sequence: 0, diskChecks: 7 });

  /** Starts a process on a copy of the original's work directory. */
  const start = (starts, fields) => {
    const process = original.copy();
    process.incarnation = { starts, nonce: s.random.hex(8) };
    Object.assign(process.reported, { listed: true, ...fields });
    process.connectAndReport();
    return process;
  };
  const problems = () => (faultsOf(s.tables, undefined, []).duplicates?.hosts ?? []).map(duplicateCondition).map(problemOf);
  return { s, original, start, problems };
}

function outcomeOf(process) {
  if (process.confirmed) return "admitted";
  const { kind, isFinal, recordedStarts } = process.received("refusal").at(-1);
  if (kind === Kind.KIND_LATER) return "delayed";
  return isFinal ? "refused" : `restarted above ${recordedStarts}`;
}

for (const [what, starts, fields, outcome] of [
  ["a restarted agent", 6, {}, "admitted"],
  ["a host with a new address", 6, { machine: { ...HOME, address: "new:6051" } }, "admitted"],
  ["a host with new hardware", 6, { machine: { ...HOME, fingerprint: "new" } }, "admitted"],
  ["a host that was restored from a snapshot of its last process", 6, { history: historyWith({ diskChecks: 1 }) }, "admitted"],
  ["a host that was restored from an older snapshot", 2, {}, "restarted above 5"],
  ["a moved disk", 6, { machine: OTHER, history: historyWith({}) }, "delayed"],
  ["a clone of an older snapshot", 5, { machine: OTHER }, "refused"],
  ["a clone that was booted several times", 9, { machine: OTHER, history: historyWith({ nonce: "own" }) }, "refused"],
  ["a clone of the running host", 6, { machine: OTHER, history: historyWith({ diskChecks: 6 }) }, "refused"],
]) {
  test(`8.22 while the recorded process is off, ${what} is ${outcome}`, (t) => {
    const { original, start, problems } = world();
    original.disconnect();
    t.is(outcomeOf(start(starts, fields)), outcome);
    t.is(problems().length, outcome === "refused" ? 1 : 0);
  });
}

test("8.22 a refused clone stays refused after a failover, and the original keeps its task", (t) => {
  const { s, original, start, problems } = world();
  const framework = s.subscribe();
  s.settle();
  framework.launch(original, "t1");
  original.run("t1");
  const clone = start(6, { machine: OTHER });
  original.pong();
  t.is(outcomeOf(clone), "refused");

  s.failover();
  const row = s.agentRow(original);
  for (const address of [OTHER.address, "new:6051", HOME.address]) {
    const again = start(7, { machine: { ...OTHER, address } });
    t.is(outcomeOf(again), "refused");
  }
  t.is(s.agentRow(original), row);
  t.like(problems(), [{ severity: "warning", subject: "host1: other:6051 (other)" }]);

  original.connectAndReport();
  t.true(original.confirmed);
  t.is(s.taskRow("t1").state, TaskState.TASK_RUNNING);
});

test("8.22 each clone with the original's fingerprint is listed, and stays refused while the original is off", (t) => {
  const { original, start, problems } = world();
  const clones = ["first:6051", "second:6051"].map((address) => ({ machine: { ...HOME, address } }));
  for (const clone of clones) {
    start(6, clone);
    original.pong();
  }
  t.like(problems(), [{ subject: "host1: first:6051 (home)" }, { subject: "host1: second:6051 (home)" }]);

  original.disconnect();
  for (const clone of clones) t.is(outcomeOf(start(7, clone)), "refused");
  t.is(outcomeOf(start(6, { machine: { ...HOME, address: "new:6051" } })), "admitted");
});

test("8.22 a refused clone of release 0.6.0 is recognized by its address", (t) => {
  const { original, start } = world({});
  start(6, { address: "other:6051" });
  original.pong();
  original.disconnect();
  t.is(outcomeOf(start(7, { address: "other:6051" })), "refused");
  t.is(outcomeOf(start(6, {})), "admitted");
});

test("8.22 a moved disk is admitted after ten seconds, unless the recorded process returns", (t) => {
  for (const returns of [false, true]) {
    const { s, original, start } = world();
    s.failover();
    const moved = start(6, { machine: OTHER });
    if (returns) original.connectAndReport();
    s.advance(10_000);
    moved.report();
    if (returns) original.pong();
    t.is(outcomeOf(moved), returns ? "refused" : "admitted");
  }
});

test("8.22 neither a half-open connection nor the late report of a dead process is listed as a duplicate", (t) => {
  const { s, start, problems } = world();
  const rebooted = start(7, {});
  s.advance(5_000);
  t.true(rebooted.confirmed);
  start(6, {});
  rebooted.pong();
  t.deepEqual(problems(), []);
});

test("8.22 a reclaim succeeds only while the other machine is silent, and that machine is refused from then on", (t) => {
  const { original, start, problems } = world();
  const reclaim = { machine: OTHER, isReclaiming: true };
  const early = start(6, reclaim);
  original.pong();
  t.is(outcomeOf(early), "refused");

  original.disconnect();
  const reclaimed = start(7, reclaim);
  t.true(reclaimed.confirmed);
  t.deepEqual(problems(), []);

  reclaimed.disconnect();
  t.is(outcomeOf(start(20, {})), "refused");
  t.like(problems(), [{ subject: "host1: home:6051 (home)" }]);
});

test("8.22 a duplicate with running tasks is a failure", (t) => {
  const { original, start, problems } = world();
  start(6, { machine: OTHER, held: [{ launchId: "0".repeat(32), state: TaskState.TASK_RUNNING, unstarted: false }] });
  original.pong();
  t.like(problems(), [{ severity: "failure" }]);
});

test("8.22 a row keeps eight duplicates, until they join as new agents or an operator removes them", (t) => {
  const { s, original, start, problems } = world();
  original.disconnect();
  for (let i = 0; i < 10; i++) t.is(outcomeOf(start(2, { machine: machineOf(`clone${i}`) })), "refused");
  t.is(problems().length, 8);

  const joined = new AgentDouble(s, { hostname: "clone3" });
  joined.reported.machine = machineOf("clone3");
  joined.connect();
  s.settle();
  t.is(problems().length, 7);

  s.operator({ $case: "forgetDuplicates", value: { agentId: original.id } });
  t.deepEqual(problems(), []);
});
