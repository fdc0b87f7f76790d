import test from "ava";
import { SimulatedCluster } from "./driver.ts";

const STATEFUL = { role: "db", container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] } };

test("10.10 a stateful instance starts if release e87e5cc9 crashed during its first launch", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = new SimulatedCluster(1, { term: { generation: 1, frameworkId: "services" } });
    const { takeOver, store } = cluster;
    cluster.takeOver = () => {
      for (const [key, value] of store) {
        if (key.startsWith("instance/")) store.set(key, Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(value)), origin: undefined })));
      }
      takeOver.call(cluster);
    };
    cluster.apply(STATEFUL);
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.is(cluster.liveTasks().length, 1, `after ${effects} writes and calls`);
  }
});
