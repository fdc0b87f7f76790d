import test from "ava";
import { awaitResubscriptions } from "../../../src/cli/drill/resubscriptions.ts";
import { describeFramework } from "../../../src/cli/drill/show.ts";

const view = (id, revision, connected = true) => ({
  id,
  connected,
  record: {
    info: { name: id },
    standing: revision === undefined ? { $case: "removedAt", value: 1 } : { $case: "subscribed", value: { generation: 1, revision } },
  },
});

test("a framework counts as back only when it has subscribed to a later leader", async (t) => {
  let now = 0;
  const clock = { now: () => now, after: (ms, callback) => (queueMicrotask(() => ((now += ms), callback())), () => {}) };
  const before = ["quick", "slow", "finished", "stuck"].map((id) => view(id, 5));
  const frameworks = async () => {
    // The old leader still answers, and then no master leads.
    if (now < 50) return before;
    if (now < 200) throw new Error("no leader");
    return [view("quick", 9), now < 5_000 ? view("slow", 5, false) : view("slow", 9), view("finished"), view("stuck", 5, false), view("new", 9)];
  };
  const reports = await awaitResubscriptions({ frameworks }, before, new AbortController().signal, clock);
  const [quick, finished, slow, stuck, ...others] = reports.map(describeFramework);
  t.is(quick, "quick subscribed again after 200ms");
  t.regex(slow, /^slow subscribed again after 5\.[012]\ds$/);
  t.deepEqual([finished, stuck, others], ["finished (finished) was removed", "stuck (stuck) did not subscribe again within a minute", []]);
});
