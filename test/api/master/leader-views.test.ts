import test from "ava";
import { LeaderViews } from "../../../src/api/master/leader-views.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

test("in-process followers are notified of the leader and are not counted as clients", (t) => {
  const views = new LeaderViews("m1", new ManualClock());
  const received: string[] = [];
  views.follow({ send: ({ leader }) => received.push(leader) });
  t.is(views.watching, 0);
  views.leaderIs({ master: "m2", address: "m2:1", epoch: { generation: 1, revision: 5 } });
  t.deepEqual(received, ["", "m2"]);
  views.close();
  views.leaderIs(undefined);
  t.is(received.length, 2);
});
