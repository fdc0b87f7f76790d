import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { routes } from "../../../chaos/checkers/routes.ts";

const ROUTE = "web.example";

/** The events are one millisecond apart. A table is fetched at the time of its event. */
function outcome(invariant: string, ...events): string {
  const history = events.map(([op, value], t) => ({ t, seq: t, actor: "test", kind: "observe", op, value: { fetchedAt: t, ...value } }));
  return routes(new Evidence(history)).find((verdict) => verdict.invariant === invariant).outcome;
}

const started = ["witnessStart", { task: "a", nonce: "1" }];
const exited = ["witnessExit", { task: "a", nonce: "1" }];
const reported = (state: string = "TASK_RUNNING") => ["update", { framework: "services", task: "a", state }];
const term = (generation: number) => ["frameworkTerm", { framework: "services", generation }];
const table = (backends: string[], more: object = {}) => [
  "ingressTable",
  { backends: { [ROUTE]: backends }, generation: 1, ready: { [ROUTE]: backends }, stopping: [], ...more },
];
const killed = (more: object = {}) => ["serviceKill", { task: "a", waitedMs: 2_500, termMs: 60_000, polledMsAgo: 100, ...more }];
const drained = ["ingressDrained", { task: "a" }];
const serving = [term(1), started, reported(), table(["a"])];

test("I63: a route without a backend is a violation while an instance that was ready runs", (t) => {
  t.is(outcome("I63", ...serving), "held");
  t.is(outcome("I63", ...serving, table([])), "violated");
  t.is(outcome("I63", term(1), started, reported(), table([], { ready: { [ROUTE]: ["a"] } })), "violated");
  t.is(outcome("I63", ...serving, exited, table([])), "held");
  t.is(outcome("I63", ...serving, reported("TASK_UNREACHABLE"), table([])), "held");
  t.is(outcome("I63", ...serving, table([], { stopping: ["a"] })), "held");
  t.is(outcome("I63", ...serving, table([], { ready: {} })), "held");
});

test("I63: a route that a restore has lost must keep the instances that the new masters report", (t) => {
  const lost = table([], { generation: 2, ready: {} });
  t.is(outcome("I63", ...serving, term(2), reported(), lost), "violated");
  t.is(outcome("I63", ...serving, term(2), lost), "held");
});

test("I64: a kill before the ingress has drained the instance is a violation", (t) => {
  t.is(outcome("I64", ...serving, table([]), drained, killed()), "held");
  t.is(outcome("I64", ...serving, killed()), "violated");
  t.is(outcome("I64", ...serving, table([]), killed()), "violated");
  t.is(outcome("I64", ...serving, table([]), drained, table(["a"]), killed()), "violated");
  t.is(outcome("I64", ...serving, killed({ termMs: 2_999, polledMsAgo: undefined })), "violated");
  t.is(outcome("I64", ...serving, killed({ termMs: 29_000, polledMsAgo: undefined, pausedMs: 28_000 })), "violated");
  t.is(outcome("I64", ...serving, killed({ polledMsAgo: 29_000 })), "violated");
});

test("I64: a kill that a replaced framework has decided on is not tested", (t) => {
  t.is(outcome("I64", ...serving, term(1), killed()), "untested");
  t.is(outcome("I64", ...serving, term(1), killed({ termMs: 0 })), "violated");
});

test("I64: a kill beyond its bounds is not tested", (t) => {
  for (const facts of [
    { waitedMs: 30_000 },
    { polledMsAgo: 30_000 },
    { polledMsAgo: undefined },
    { pausedMs: 30_000 },
    { isServiceDown: true },
    { isUnreachable: true },
  ]) {
    t.is(outcome("I64", ...serving, killed(facts)), "untested");
  }
});
