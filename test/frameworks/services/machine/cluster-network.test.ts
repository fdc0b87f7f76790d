import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../../src/core/model/network/cluster-network.ts";
import { SimulatedCluster } from "../driver.ts";

test("only services in the cluster network avoid an agent that lacks it", (t) => {
  const [inside, outside] = [{ name: "cluster" }, { mode: "host" }].map((network) => {
    const cluster = new SimulatedCluster([{ attributes: { [NO_NETWORK_ATTRIBUTE]: "true" } }]);
    cluster.apply({ networks: [network] });
    cluster.run(20_000);
    return cluster;
  });
  t.deepEqual([inside.liveTasks().length, outside.liveTasks().length], [0, 1]);
  t.regex(inside.service().waiting[0].message, /lacks the cluster network/);
});
