import test from "ava";
import { ChangeFeed, type ChangeFilter } from "../../../src/api/master/change-feed.ts";
import { CHANGE_KINDS } from "../../../src/core/model/browser/browser-api.ts";

const task = (launchId: string) => ({ event: { $case: "task", value: { record: { launchId, agentId: "a1" } } } });
const agent = (id: string) => ({ event: { $case: "agent", value: { id } } });

/** A feed at a leader, once its subscription has taken effect. `emit` returns the number of events that had to be redacted. */
function subscribed(filter: Partial<ChangeFilter> = {}) {
  const sinks = new Set<any>();
  const subscribe = (sink: any) => (sinks.add(sink), () => void sinks.delete(sink));
  const feed = new ChangeFeed({ subscribe }, { principal: "" }, { kinds: [], id: "", limit: 0, ...filter });
  const first = feed.take(true, 1);
  const [sink] = sinks;
  sink.onLive();
  const second = feed.take(true, 1);
  const emit = (...events: object[]) => events.filter((event) => sink.wants(event) && (sink.send(event), true)).length;
  return { feed, sinks, sink, emit, first, second };
}

test("the summary that covers the start of a subscription reports every kind", (t) => {
  const { feed, first, second } = subscribed();
  t.deepEqual([first.changed, second.changed, feed.take(true, 2).changed], [[], [...CHANGE_KINDS], []]);
});

test("the work for a summary does not grow with the number of events", (t) => {
  const { feed, emit } = subscribed({ limit: 2 });
  for (const count of [100, 10_000]) {
    t.is(emit(...Array.from({ length: count }, (_, i) => task(`t${i}`)), agent("a1"), agent("a2")), 4);
    t.deepEqual(feed.take(true, 2), { stale: false, changed: ["task", "agent"], events: [task("t0"), task("t1")], dropped: true } as never);
  }
});

test("a filter keeps only its kinds and its id", (t) => {
  const { feed, emit } = subscribed({ kinds: ["task"], id: "t2", limit: 5 });
  t.is(emit(task("t1"), agent("t2"), task("t2")), 1);
  t.deepEqual(feed.take(true, 2), { stale: false, changed: ["task"], events: [task("t2")], dropped: false } as never);
});

test("the feed continues as a standby's, and subscribes again when the master leads", (t) => {
  const { feed, sinks, sink } = subscribed({ kinds: ["agent"] });
  sinks.clear();
  sink.close();
  t.like(feed.take(false, 1), { stale: true, changed: ["agent"] });
  t.deepEqual(feed.take(false, 1).changed, []);
  t.deepEqual(feed.take(false, 2).changed, ["agent"]);
  t.like(feed.take(true, 2), { stale: false, changed: ["agent"] });
  t.is(sinks.size, 1);
  feed[Symbol.dispose]();
  t.is(sinks.size, 0);
});
