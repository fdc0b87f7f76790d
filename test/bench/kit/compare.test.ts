import test from "ava";
import { compare } from "../../../scripts/bench/kit/compare.ts";

test("two checkouts run in alternating order, and the ratio is that of their medians", async (t) => {
  const [order, values] = [[], [100, 150, 170, 900, 120, 160, 5, 80]];
  const { lines, report } = await compare("lives", 2, async (isBaseline) => {
    order.push(isBaseline ? "old" : "new");
    return { report: {}, lines: [], conditions: [], figures: { rate: values.shift() } };
  });
  t.is(order.join(" "), "old new new old old new new old");
  t.deepEqual(lines, [{ name: "lives: rate", value: "1.41 x  (here 150, 170, 160, 5; baseline 100, 900, 120, 80)" }]);
  t.deepEqual(report.lives_compared.rate.baseline, [100, 900, 120, 80]);
});

test("checkouts that run together have both started before either ends, and both reports are kept", async (t) => {
  const bothStarted = Promise.withResolvers();
  const measure = async (isBaseline) => {
    if (!isBaseline) bothStarted.resolve();
    await bothStarted.promise;
    return { report: { isBaseline }, lines: [], conditions: [], figures: { mb: isBaseline ? 100 : 60 } };
  };
  const { lines, report } = await compare("rest", 1, measure, "together");
  t.deepEqual(lines, [{ name: "rest: mb", value: "0.60 x  (here 60; baseline 100)" }]);
  t.deepEqual(report.rest_reports, { baseline: [{ isBaseline: true }], own: [{ isBaseline: false }] });
});
