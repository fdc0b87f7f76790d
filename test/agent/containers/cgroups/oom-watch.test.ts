import test from "ava";
import { OomWatch } from "../../../../src/agent/containers/cgroups/oom-watch.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { eventually } from "../observed-runs.ts";

test("a run has one poll interval to exit by itself, also if its OOM kill happens just before a check of all runs", async (t) => {
  const clock = new ManualClock();
  const checked = [];
  const check = async (runId) => void checked.push(runId);
  using _watch = new OomWatch({ clock, runs: () => ["modest", "greedy"], hasOomKill: (runId) => runId === "greedy", check });
  const poll = async () => {
    clock.advance(clock.nextDue() - clock.now());
    await eventually(() => clock.nextDue() !== undefined, "the end of the poll");
  };
  await poll();
  t.deepEqual(checked, []);
  await poll();
  t.deepEqual(checked, ["greedy"]);
});
