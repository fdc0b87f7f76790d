import test from "ava";
import { SimulatedCluster } from "../../driver.ts";

const STATEFUL = { role: "db", container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] } };

function removeOrigins(store: Map<string, Uint8Array>): void {
  for (const [key, value] of store) {
    if (key.startsWith("instance/")) store.set(key, Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(value)), origin: undefined })));
  }
}

test("10.10 a stateful instance starts if release e87e5cc9 crashed during its first launch", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = new SimulatedCluster(1, { term: { generation: 1, frameworkId: "services" } });
    const { takeOver, store } = cluster;
    cluster.takeOver = () => {
      removeOrigins(store);
      takeOver.call(cluster);
    };
    cluster.apply(STATEFUL);
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.is(cluster.liveTasks().length, 1, `after ${effects} writes and calls`);
  }
});

test("10.10 a stateful instance starts if its first launch was never sent and the master's answer is unknown", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = new SimulatedCluster(1, { term: { generation: 1, frameworkId: "services" } });
    cluster.scenario.settings.historyPerFramework = 1;
    cluster.apply({ id: "earlier", cmd: "crash" });
    cluster.run(5_000);
    const { takeOver, store } = cluster;
    cluster.takeOver = () => {
      removeOrigins(store);
      takeOver.call(cluster);
    };
    cluster.apply({ id: "earlier", cmd: "crash", instances: 0 }, { force: true });
    cluster.run(10_000);
    cluster.apply(STATEFUL);
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.is(cluster.liveTasks("/web").length, 1, `after ${effects} writes and calls`);
  }
});
