import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { EtcdTroubles } from "../../../src/master/assembly/etcd-troubles.ts";
import { StoreUnavailable } from "../../../src/core/interfaces/store-errors.ts";

test("a store without quorum is told apart from one that is not reached, member by member", (t) => {
  const clock = new ManualClock();
  const troubles = new EtcdTroubles(["http://e1", "http://e2", "http://e3"], clock);
  const fails = (member: string, said: string): void => troubles.heard(new StoreUnavailable("barrier", `http://${member}`, said, true));
  t.is(troubles.describe(), "");
  fails("e1", "14 UNAVAILABLE: connect ECONNREFUSED 10.0.0.1:2379");
  t.is(troubles.describe(), "", "two of three are a quorum");
  fails("e2", "no answer within 1000 ms");
  const parts = () => troubles.describe().split(". ").slice(0, 2);
  t.deepEqual(parts(), [
    "too few etcd members can be reached: http://e1 refuses connections; http://e2 does not answer; http://e3 answers",
    "etcd waits for e1 and e2",
  ]);
  t.regex(troubles.describe({ leader: "http://e2" }), /^etcd answers but commits nothing: run mesarch host restart etcd on e2,/);
  fails("e3", "etcdserver: no leader");
  t.deepEqual(parts(), [
    "etcd has no quorum (a majority of its members must be running): http://e1 refuses connections; http://e2 does not answer; http://e3 answers, but has no etcd leader",
    "etcd waits for e1 and e2",
  ]);
  fails("e1", "sslv3 alert bad certificate");
  t.regex(troubles.describe(), /^too few etcd members can be reached: .* A certificate is refused/);
  clock.advance(20_000);
  t.is(troubles.describe(), "", "long ago");
});
