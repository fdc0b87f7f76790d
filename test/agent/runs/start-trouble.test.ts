import test from "ava";
import { StartTrouble } from "../../../src/agent/runs/start-trouble.ts";

test("8.15 after three failures in a row nothing is started for a while, longer each time, until one succeeds", (t) => {
  const trouble = new StartTrouble();
  const fail = (now: number, times = 1): void => {
    for (let i = 0; i < times; i++) trouble.failed("disk full", now);
  };
  fail(0, 2);
  t.is(trouble.refusal(0), undefined);
  // Those under way meanwhile change nothing.
  fail(0, 30);
  t.regex(trouble.refusal(4_999) ?? "", /failed.*disk full/);
  t.is(trouble.refusal(5_000), undefined);
  fail(5_000);
  t.truthy(trouble.refusal(14_999));
  t.is(trouble.refusal(15_000), undefined);
  trouble.succeeded();
  fail(15_000, 2);
  t.is(trouble.refusal(15_000), undefined);
});
