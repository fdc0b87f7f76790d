import { readFileSync } from "node:fs";
import test from "ava";
import { planOfSeed } from "../../../chaos/sim/built-in/plan.ts";
import { judgeWithHistory } from "../../../chaos/sim/judge.ts";

test("I76 and I77: a problem and a count outlast a takeover, a failing channel and lost reports", async (t) => {
  const plan = JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/monitoring.json", import.meta.url), "utf8"));
  const { judged, history } = await judgeWithHistory(plan);
  t.deepEqual(judged.flaws, []);
  const valuesOf = (name) => history.flatMap(({ op, value }) => (op === name ? [value] : []));
  const answered = valuesOf("alertReceived").filter(({ channel, isUnanswered }) => channel === "chat" && !isUnanswered);
  t.deepEqual(
    answered.map(({ event, subjects }) => `${event} ${subjects}`),
    ["problem service//down", "recovery service//down"],
  );
  t.like(answered, [{ isRefused: undefined }, { isRefused: true }]);
  t.deepEqual(
    valuesOf("autoscaleResize").map(({ to }) => to),
    [3, 1],
  );
  t.is(valuesOf("autoscaleTerm").at(-1).count, 3);
});

test("a sixteenth of the seeds have notifications and autoscaling, and half of those that lose hosts have notifications", (t) => {
  const plans = Array.from({ length: 64 }, (_, index) => planOfSeed(1e6 + index));
  const withAlerts = plans.filter(({ builtIn }) => builtIn?.alerts !== undefined);
  t.is(withAlerts.filter(({ builtIn }) => builtIn.autoscale !== undefined).length, 4);
  t.is(withAlerts.filter(({ zones }) => zones !== undefined).length, 4);
});
