import test from "ava";
import { ConstraintChecker } from "../../../src/frameworks/common/constraints.ts";
import { offerOf } from "../../sdk/tracker/fixtures.ts";

function check(checker: ConstraintChecker, value: string, hostname: string): { readonly isMet: boolean; readonly cost: number } {
  let cost = 0;
  const violated = checker.violated([{ field: "hostname", operator: "LIKE", value }], offerOf("a", [], { hostname }), (more) => (cost += more));
  return { isMet: violated === undefined, cost };
}

test("a list of 100 host names matches, and costs much less than a pattern that keeps all of its states active", (t) => {
  const checker = new ConstraintChecker();
  const list = Array.from({ length: 100 }, (_, i) => `node-${i}`).join("|");
  t.false(check(checker, list, "node-100").isMet);
  t.true(check(checker, list, "node-99").isMet);
  t.true(check(checker, "(.?){300}", "node-99").isMet);
  t.true(3 * check(checker, list, "node-99").cost < check(checker, "(.?){300}", "node-99").cost);
});

test("a compiled pattern is shared by constraints, until other patterns have filled the cache", (t) => {
  const checker = new ConstraintChecker();
  const first = check(checker, "a+", "aa");
  t.true(check(checker, "a+", "aa").cost < first.cost);
  for (let i = 0; i < 200; i += 1) check(checker, `(.?){300}|${i}`, "");
  t.deepEqual(check(checker, "a+", "aa"), first);
});
