import test from "ava";
import { HostAccessFeed } from "../../../src/api/master/host-access-feed.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

function feedOf(agents: number) {
  const clock = new ManualClock();
  const state = { access: { isRestricted: false, sources: "" }, messages: 0, received: new Map<number, string>() };
  const masters = { clusterId: "c", masters: [{ name: "m", address: "10.0.0.5:6050" }] };
  const feed = new HostAccessFeed<number>({
    clock,
    read: () => state.access,
    masters: () => masters,
    send(stream, { sources }) {
      state.messages += 1;
      state.received.set(stream, sources);
    },
  });
  for (let stream = 0; stream < agents; stream += 1) feed.add(stream);
  const change = (sources: string): void => {
    state.access = { isRestricted: true, sources };
    feed.refresh();
  };
  return { clock, state, feed, change };
}

test("19.6 connected agents get each change, with the hosts of the masters", (t) => {
  const { state, feed, change } = feedOf(2);
  feed.delete(1);
  change("10.0.0.1");
  t.deepEqual([...state.received.values()], ["10.0.0.1 10.0.0.5", ""]);
});

test("19.6 a large list is sent in turns, and the changes meanwhile are sent together", (t) => {
  const { clock, state, change } = feedOf(100);
  change("a".repeat(64 * 1024));
  t.is(state.messages, 108);
  for (const sources of ["b", "c", "d"]) change(sources);
  clock.advance(1_000);
  t.is(state.messages, 300);
  t.deepEqual(new Set(state.received.values()), new Set(["d 10.0.0.5"]));
});
