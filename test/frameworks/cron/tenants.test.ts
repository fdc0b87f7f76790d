/** One owner can neither fill cron's store nor learn about another's jobs. */
import test from "ava";
import { applyAs } from "../../../src/frameworks/cron/api/access.ts";
import { remove, runNow } from "../../../src/frameworks/cron/machine/commands.ts";
import { MesarchError, storeLimits, TaskState } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster } from "./driver.ts";

const SHARE = 100 * 1024;
const storedBytes = ({ store }) =>
  [...store]
    .filter(([key]) => key !== "generation")
    .reduce((sum, [key, value]) => sum + storeLimits.entryOverheadBytes + Buffer.byteLength(key + value), 0);

/** Repeats the action until it is refused, and returns how often it succeeded. */
function untilExhausted(action): number {
  for (let count = 0; ; count += 1) {
    try {
      action(count);
    } catch (error) {
      if (error.code === "exhausted") return count;
      throw error;
    }
  }
}

test("the arguments of waiting runs count against their owner, also after a takeover, until the job is removed", (t) => {
  const cluster = new SimulatedCluster({ maxBytes: 2 * SHARE });
  const request = (name) => cluster.change(name, (state, job) => runNow(state, job, { arguments: "\u0001".repeat(1_024) }));
  for (const name of "abc") cluster.apply({ name, historyLimit: 1 }, "eve");
  for (const name of "abc") untilExhausted(() => request(name));
  t.true(storedBytes(cluster) <= SHARE);
  cluster.takeOver();
  t.throws(() => request("c"), { message: /principal 'eve' may store at most 100 KiB/ });
  cluster.apply({ name: "other" }, "bob");
  t.is(request("other"), 1);
  cluster.change("a", remove);
  t.is(request("c"), 1);
});

test("long messages shorten only their owner's history, and its jobs keep running", (t) => {
  const cluster = new SimulatedCluster({ maxBytes: 2 * SHARE });
  cluster.endOf = (start) => void cluster.update(start, TaskState.TASK_FAILED, { message: "\u0001".repeat(300) });
  const count = untilExhausted((i) => cluster.apply({ name: `eve-${i}`, schedule: "* * * * *" }, "eve"));
  cluster.apply({ name: "other", schedule: "* * * * *" }, "bob");
  for (let round = 0; round < 6; round += 1) {
    cluster.takeOver();
    cluster.pass(10 * MINUTE);
  }
  t.deepEqual([cluster.starts.length, cluster.history("other").length], [60 * (count + 1), 50]);
  cluster.change("other", remove);
  t.true(storedBytes(cluster) <= SHARE + 2_048);
});

test("an owner's limit shrinks with the store", (t) => {
  const cluster = new SimulatedCluster();
  cluster.machine.storeBytes = 2 * SHARE;
  untilExhausted((i) => cluster.apply({ name: `eve-${i}`, command: "x".repeat(10_000), historyLimit: 1 }, "eve"));
  t.true(storedBytes(cluster) <= SHARE);
});

test("a job does not inherit the dependent jobs of another owner's removed job", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ name: "a" }, "bob");
  cluster.apply({ name: "c", parents: ["a"] }, "bob");
  t.true(cluster.machine.hasDependents("a"));
  cluster.change("a", remove);
  cluster.apply({ name: "a" }, "eve");
  t.false(cluster.machine.hasDependents("a"));
});

test("a caller that may not define jobs is refused before its document is parsed", async (t) => {
  const user = { principal: "otto", require: () => Promise.reject(new MesarchError("refused", "no")) };
  await t.throwsAsync(applyAs({}, { user, body: Buffer.from("{ malformed") }), { code: "refused" });
});

test("an owner's jobs write at a bounded rate and take turns, while another owner's job stays on time", (t) => {
  const cluster = new SimulatedCluster();
  const names = Array.from({ length: 100 }, (_, i) => `eve-${i}`);
  cluster.endOf = ({ name }) => (name === "other" ? TaskState.TASK_FINISHED : undefined);
  cluster.apply({ name: "other", schedule: "* * * * * *" }, "bob");
  for (const name of names) {
    cluster.apply({ name, schedule: "* * * * * *" }, "eve");
    cluster.change(name, (state, job) => runNow(state, job, { arguments: "x".repeat(50_000) }));
  }
  cluster.pass(10_000);
  let written = 0;
  cluster.store.set = (key, value) => ((written += value.length), Map.prototype.set.call(cluster.store, key, value));
  cluster.pass(10_000);
  t.true(written < 11 * 1024 * 1024);
  t.is(cluster.minutes("other").length, 20);
  t.true(names.every((name) => cluster.machine.view(name).last.endedAt > cluster.now.wall - 10_000));
});
