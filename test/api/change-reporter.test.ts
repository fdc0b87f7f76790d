import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { ChangeReporter } from "../../src/api/change-reporter.ts";
import { actorOf } from "../../src/core/model/change-history.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

function start() {
  const [clock, sent, warnings] = [new ManualClock(), [], []];
  const leader = { answer: undefined };
  let keys = 0;
  const send = async (report) => (sent.push(report), leader.answer ?? Promise.reject(new Error("no leader")));
  const reporter = new ChangeReporter({ send, newKey: () => `k${++keys}`, clock, log: { warn: (message) => warnings.push(message) } });
  const report = (principal: string) => reporter.report(actorOf({ principal }, undefined, "192.0.2.7"), { action: "task.exec", subject: "" });
  const retry = async () => (clock.advance(1_000), nextTurn());
  return { leader, sent, warnings, report, retry };
}

test("31.6 without a leader an action proceeds, and its report is repeated in order, with its key and its age", async (t) => {
  const { leader, sent, report, retry } = start();
  await report("shop");
  await report("ads");
  await retry();
  leader.answer = true;
  await retry();
  t.deepEqual(
    sent.map(({ key, ageMs }) => `${key} ${ageMs}`),
    ["k1 0", "k1 1000", "k1 2000", "k2 2000"],
  );
});

test("31.6 one team cannot fill the queue, and a report that is lost is logged", async (t) => {
  const { leader, sent, warnings, report, retry } = start();
  for (let i = 0; i <= 500; i++) await report("shop");
  await report("ads");
  t.is(warnings.length, 1);
  leader.answer = true;
  await retry();
  t.is(sent.at(-1).entry.team, "ads");
  leader.answer = false;
  await report("ads");
  t.regex(warnings[1], /refused/);
});
