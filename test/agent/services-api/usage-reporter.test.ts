/** An agent's reports about the usage of instances. */
import test from "ava";
import { reportUsage } from "../../../src/agent/services-api/usage-reporter.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

/** Runs the reporter for one round for each value of the CPU counter. Without a value, no task runs. Returns the time and CPUs of each report. */
async function reportsOf(counters, respond = () => ({ intervalMs: 5_000 })) {
  const clock = new ManualClock();
  const stop = new AbortController();
  const reports = [];
  let round = 0;
  const call = async ({ body }) => {
    reports.push([clock.now() / 1_000, body.tasks[0].cpus]);
    return respond(round);
  };
  const runningTasks = () => new Map(counters[round] === undefined ? [] : [["run", "web.1"]]);
  const measure = async () => new Map([["run", { cpusUserTimeSecs: counters[round], cpusSystemTimeSecs: 0 }]]);
  const done = reportUsage({ api: { call }, clock, agentId: () => "agent", runningTasks, measure, onError: () => {} }, stop.signal);
  while (round < counters.length) {
    await new Promise(setImmediate);
    round += 1;
    clock.advance(clock.nextDue() - clock.now());
  }
  stop.abort();
  await done;
  return reports;
}

const cpusOf = async (counters) => (await reportsOf(counters)).map(([, cpus]) => cpus);

test("an agent reports the average of the last 20 seconds, and nothing without instances", async (t) => {
  t.deepEqual(await cpusOf([undefined, 0, 5, 10, 15, 20, 20, 20, 20, 20, undefined]), [undefined, 1, 1, 1, 1, 0.75, 0.5, 0.25, 0]);
});

test("a counter that falls gives no value, and then a new average", async (t) => {
  t.deepEqual(await cpusOf([0, 10, 20, 1, 6]), [undefined, 2, 2, undefined, 1]);
});

test("the response sets the interval, an outage keeps it, and a refusal makes it a minute", async (t) => {
  const respond = (round) => (round === 0 ? { intervalMs: 40_000 } : Promise.reject(new MesarchError(round === 1 ? "unavailable" : "refused", "")));
  const reports = await reportsOf([0, 40, 80, 140], respond);
  t.deepEqual(reports.flat(), [0, undefined, 40, 1, 80, 1, 140, 1]);
});
