import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../../src/core/model/network/cluster-network.ts";
import { SimulatedCluster } from "../driver.ts";
import { DATABASE, HomeCluster } from "./homes/home-cluster.ts";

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

const networks = [{ name: "cluster" }];
const withVolume = (volume) => ({ networks, container: { docker: { image: "app" }, volumes: [volume] } });
const HOLDER = withVolume({ containerPath: "data", persistent: { size: 10 } });
const GUEST = { ...withVolume({ containerPath: "/x", sharedPath: "data/x" }), volumesFrom: "/holder" };

for (const [name, fields, version] of [
  ["a volume", HOLDER, "2"],
  ["a shared volume", GUEST, "2"],
  ["a host path", DATABASE, "2"],
  ["everyHost", { everyHost: true }, "2"],
  ["a constraint", { constraints: [["hostname", "IS", "agent0"]] }, "2"],
  ["nothing", {}, "1"],
]) {
  test(`29.4 an update on a host that is cut off ${version === "2" ? "completes" : "waits"} if ${name} ties the instance to it`, (t) => {
    const cluster = new HomeCluster(1);
    const deploy = (V) => {
      const apps = [
        { id: "holder", cmd: "serve", ...HOLDER },
        { id: "web", cmd: "serve", networks, env: { V }, ...fields },
      ];
      cluster.deploy({ apps });
    };
    deploy("1");
    const [{ tables }, { id }] = [cluster.scenario, cluster.home];
    const network = { subnet: 0, endpoint: 0, generation: 0, problem: "", isCutOff: true };
    tables.apply({ table: "agents", id, record: { ...tables.agents.get(id), network } });
    deploy("2");
    t.is(
      cluster
        .liveTasks("/web")
        .map(({ env }) => env["V"])
        .join(),
      version,
    );
  });
}
