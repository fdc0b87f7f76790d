import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { restartPolicy } from "../../../chaos/checkers/restart-policy.ts";

/** Each argument is a list of events. */
function outcome(...parts): string {
  const history = parts.flat().map(([op, value, more], t) => ({ t, seq: t, actor: "test", kind: "observe", op, value, ...more }));
  return restartPolicy(new Evidence(history))[0].outcome;
}

const launched = (task: string, more: object = {}) => [["workLaunch", { task, index: 0, runVersion: "1", isCurrent: true, ...more }]];
const started = (task: string, more: object = {}) => [...launched(task, more), ["witnessStart", { task, nonce: "1" }]];
const reported = (state: string, reason: string = "") => [["update", { framework: "services", task: "a", uuid: state, state, reason }]];
const exited = (status: number) => [["witnessExit", { task: "a", nonce: "1", status }], ...reported(status === 0 ? "TASK_FINISHED" : "TASK_FAILED")];
const defined = (indexes: number[], runVersion: string) => [["workDefinition", { indexes, runVersion }]];
const wanted = (indexes: number[], runVersion: string) => [["workWanted", { indexes, runVersion }]];
const succeeded = [...started("a"), ...exited(0)];

test("I79: an index that has succeeded does not start again", (t) => {
  t.is(outcome(succeeded, started("b")), "violated");
  t.is(outcome(succeeded, started("b", { index: 1 })), "held");
  t.is(outcome(succeeded, launched("b")), "held");
  t.is(outcome(started("a"), exited(1), started("b")), "untested");
});

test("I79: it starts again only after its version has changed, or its index was removed", (t) => {
  t.is(outcome(succeeded, defined([0], "2"), started("b")), "held");
  t.is(outcome(succeeded, defined([], "1"), defined([0], "1"), started("b")), "held");
  t.is(outcome(succeeded, defined([0, 1], "1"), started("b")), "violated");
  t.is(outcome(succeeded, started("b"), defined([0], "2")), "violated");
  t.is(outcome(defined([0], "0"), succeeded, started("b")), "violated");
});

test("I79: the success of an instance that was stopped, replaced or given up does not count", (t) => {
  const causes = [[["instanceStopping", { task: "a" }]], [["instanceReplaced", { task: "a" }]], reported("TASK_UNREACHABLE"), launched("c")];
  for (const cause of causes) {
    t.is(outcome(started("a"), cause, exited(0), started("b")), "untested");
    t.is(outcome(started("a"), exited(0), cause, started("b")), "violated");
  }
  t.is(outcome(started("a"), reported("TASK_FINISHED", "REASON_AGENT_DRAINING"), started("b")), "untested");
  t.is(outcome(started("a", { isCurrent: false }), exited(0), started("b")), "untested");
});

test("I79: a restore loses only the successes that its backup may lack", (t) => {
  const acknowledged = [["acknowledge", { task: "a", uuid: "TASK_FINISHED" }, { kind: "invoke", call: 1 }]];
  const lostCommit = [["commit", { rows: [] }, { revision: 2, epoch: "1-1" }]];
  const restored = [["restored", { to: 1 }, { revision: 3 }]];
  t.is(outcome(succeeded, lostCommit, acknowledged, restored, started("b")), "held");
  t.is(outcome(succeeded, acknowledged, lostCommit, restored, started("b")), "violated");
  t.is(outcome(lostCommit, restored, succeeded, started("b")), "violated");
});

test("I79: in the end, each index has succeeded in the current version", (t) => {
  t.is(outcome(succeeded, wanted([0], "1")), "held");
  t.is(outcome(started("a"), exited(1), wanted([0], "1")), "violated");
  t.is(outcome(succeeded, wanted([0], "2")), "violated");
  t.is(outcome(succeeded, wanted([0, 1], "1")), "violated");
});
