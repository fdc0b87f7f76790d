import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { stableAddresses } from "../../../chaos/checkers/stable-addresses.ts";

function outcome(...events): string {
  const history = events.map(([op, value], t) => ({ t, seq: t, actor: "test", kind: "observe", op, value }));
  return stableAddresses(new Evidence(history))[0].outcome;
}

const sent = (...services) => [
  "stableAddresses",
  { services: services.map(([service, address, createdAt = "1"]) => ({ service, address, createdAt })) },
];
const table = (web: string[], host: string = "a1") => ["stableTable", { host, backends: { web } }];
const follower = (state: string, clients?: string[]) => ["stableFollower", { host: "a1", state, clients }];
const killed = (more: object = {}) => ["serviceKill", { task: "a", waitedMs: 2_500, termMs: 60_000, ...more }];
const term = ["frameworkTerm", { framework: "services" }];
const reported = (states: object) => ["hostReport", { framework: "services", states, complete: false }];
const serving = [term, follower("polling"), table(["a"])];

test("I78: a service keeps an address of its own for as long as it exists", (t) => {
  t.is(outcome(sent(["/a", "x"], ["/b", "y"]), sent(["/b", "y"])), "held");
  t.is(outcome(sent(["/a", "x"], ["/b", "y"]), sent(["/b", "x"])), "violated");
  t.is(outcome(sent(["/a", "x"], ["/b", "y"]), sent(["/b", "x", "2"])), "held");
  t.is(outcome(sent(["/a", "x"], ["/b", "x"])), "violated");
  t.is(outcome(sent(["/a", "x"], ["/b", undefined])), "violated");
});

test("I78: a kill is a violation while a host's table leads to the instance", (t) => {
  t.is(outcome(...serving, table([]), killed()), "held");
  t.is(outcome(...serving, killed(), table([])), "violated");
  t.is(outcome(...serving, table([], "a2"), killed()), "violated");
  t.is(outcome(...serving, table([]), table(["a"]), killed()), "violated");
});

test("I78: a kill beyond its bounds is not tested", (t) => {
  for (const facts of [{ waitedMs: 30_000 }, { isServiceDown: true }, { isUnreachable: true }]) t.is(outcome(...serving, killed(facts)), "untested");
  t.is(outcome(...serving, killed({ waitedMs: 29_999 })), "violated");
  t.is(outcome(...serving, killed({ isUnreachable: true }), killed()), "untested");
  t.is(outcome(...serving, follower("lost"), killed()), "untested");
});

test("I78: a late agent is awaited unless its host has been silent", (t) => {
  const [silent, back] = [reported({ a1: "silent" }), reported({ a1: "responding" })];
  t.is(outcome(...serving, follower("late"), killed()), "violated");
  t.is(outcome(...serving, silent, follower("late"), killed()), "untested");
  t.is(outcome(...serving, follower("late"), silent, back, killed()), "untested");
  t.is(outcome(...serving, silent, back, follower("late"), killed()), "violated");
  t.is(outcome(...serving, reported({ a2: "silent" }), follower("late"), killed()), "violated");
  t.is(outcome(...serving, silent, killed()), "violated");
});

test("I78: a new term awaits an agent that has not found it, while one of its instances runs", (t) => {
  const early = killed({ termMs: 0 });
  const ended = ["update", { framework: "services", task: "c", state: "TASK_KILLED" }];
  t.is(outcome(...serving, term, follower("late", ["c"]), early), "violated");
  t.is(outcome(...serving, term, follower("late", ["c"]), ended, early), "untested");
  t.is(outcome(...serving, term, follower("late", ["c", "d"]), ended, early), "violated");
  t.is(outcome(...serving, term, follower("late", []), early), "untested");
});

test("I78: a kill that a replaced framework has decided on does not excuse that of its successor", (t) => {
  t.is(outcome(...serving, term, killed()), "untested");
  t.is(outcome(...serving, term, killed(), killed({ termMs: 0 })), "violated");
});

test("I78: in the end, each host's table leads to exactly the instances that run", (t) => {
  const wanted = ["stableWanted", { hosts: ["a1"], backends: { web: ["a", "b"] } }];
  t.is(outcome(table(["a"]), table(["a", "b"]), wanted, table([])), "held");
  for (const last of [table(["a"]), table(["a", "b", "c"]), table(["a", "b"], "a2")]) t.is(outcome(last, wanted), "violated");
});
