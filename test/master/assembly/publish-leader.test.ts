import test from "ava";
import { LeaderViews } from "../../../src/api/master/leader-views.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { publishLeader } from "../../../src/master/assembly/publish-leader.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { eventually } from "../../support/time/eventually.ts";
import { FakeZooKeeper } from "../../support/fakes/fake-zookeeper.ts";

test("a master that is moved to another ZooKeeper is published there and removed from the old one", async (t) => {
  await using before = await FakeZooKeeper.start();
  await using after = await FakeZooKeeper.start();
  const views = new LeaderViews("m1", new ManualClock());
  t.teardown(() => views.close());
  const http = { hostname: "m1.example", ip: "10.0.0.1", port: 5050 };
  views.clusterIs("c1");
  views.leaderIs({ master: "m1", address: "10.0.0.1:6050", epoch: { generation: 1, revision: 5 }, http });
  const at = (zooKeeper: FakeZooKeeper) => ({ servers: [zooKeeper.address], path: "/mesos" });
  const isPublished = (zooKeeper: FakeZooKeeper) => zooKeeper.children("/mesos").length > 0;
  const publication = publishLeader(at(before), http, views, new TelemetryRecorder().log);
  await eventually("the master is published", () => isPublished(before));
  publication.moveTo({ ...at(after), credentials: "user:new" });
  await eventually("the publication has moved", () => isPublished(after) && !isPublished(before));
  t.deepEqual(new Set(after.credentials), new Set(["digest user:new"]));
  await publication.stop();
  // A stop waits only briefly for the server. The fake expires no session by itself.
  await eventually("the master is removed", () => !isPublished(after));
});
