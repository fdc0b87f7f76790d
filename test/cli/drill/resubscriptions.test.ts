import test from "ava";
import { Resubscriptions } from "../../../src/cli/drill/resubscriptions.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { sampleReport } from "../../support/fakes/drill-report.ts";

const view = (connected, standing, more = {}) => ({ id: "f", connected, tasks: 1, record: { info: { name: "f" }, standing, ...more } });
const subscribed = (revision, connected = true) => view(connected, { $case: "subscribed", value: { generation: 1, revision } });
const left = (more) => view(false, { $case: "disconnectedAt", value: 1 }, more);
const removed = (more) => view(false, { $case: "removedAt", value: 1 }, more);
const RECOVERED_MS = 1_000;

/** No master leads until 200 ms. Afterwards `at` returns the framework's state, and `taskAt` that of its task. */
async function round(at, taskAt = () => TaskState.TASK_RUNNING) {
  let now = 0;
  const clock = { now: () => now, after: (ms, callback) => (queueMicrotask(() => ((now += ms), callback())), () => {}) };
  const recovered = new AbortController();
  const frameworks = async () => {
    if (now < 200) throw new Error("no leader");
    if (now >= RECOVERED_MS) recovered.abort();
    return [at(now)];
  };
  const tasks = async () => ({ tasks: [{ shownState: taskAt(now), record: {} }] });
  const resubscriptions = new Resubscriptions({ frameworks, tasks }, [subscribed(5), { ...left(), id: "away before" }], clock);
  await resubscriptions.follow(recovered.signal).catch(() => {});
  const reports = await resubscriptions.outcomes(new AbortController().signal, () => {});
  return { ...reports[0], count: reports.length, verdict: sampleReport("id", [{ frameworks: reports }]).verdict };
}

test("a framework's return is timed, also after the cluster has recovered", async (t) => {
  t.like(await round(() => subscribed(9)), { count: 1, outcome: "subscribed", after_ms: 200, verdict: "held" });
  t.like(await round(() => subscribed(5)), { outcome: "subscribed", after_ms: null, verdict: "held" });
  const slow = await round((now) => (now < 5_000 ? subscribed(5, false) : subscribed(9)));
  t.true(slow.after_ms >= 5_000 && slow.after_ms <= 5_250);
});

const finished = () => TaskState.TASK_FINISHED;

for (const [title, outcome, verdict, at, taskAt] of [
  ["never subscribes again", "absent", "failed", () => subscribed(5, false), finished],
  ["was lost in the failover", "absent", "failed", () => left({ lostByMaster: true }), finished],
  ["subscribes again and then crashes", "absent", "failed", (now) => (now < 500 ? subscribed(9) : left())],
  ["crashes before its task finishes", "absent", "failed", () => left(), (now) => (now < 500 ? TaskState.TASK_RUNNING : finished())],
  ["goes down with its task's host", "absent", "failed", () => left(), () => TaskState.TASK_GONE],
  ["is removed by its failover timeout", "absent", "failed", () => removed({ isAbandoned: true })],
  ["tears itself down", "removed", "held", () => removed()],
  ["leaves after its last task", "finished", "held", () => left(), finished],
  ["detaches", "finished", "held", () => left({ info: { labels: { labels: [{ key: "mesarch.detached" }] } } })],
]) {
  test(`the verdict is "${verdict}" if a framework ${title}`, async (t) => void t.like(await round(at, taskAt), { outcome, verdict }));
}
