import test from "ava";
import { SimulatedCluster } from "../../driver.ts";

const healthChecks = [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 0 }];
const app = (id: string, fields: object) => ({ id, cmd: "serve", cpus: 0.1, mem: 32, ...fields });
const apps = [
  app("db", { cmd: "sick", healthChecks, constraints: [["hostname", "LIKE", ".*2.*"]] }),
  app("peer", { dependencies: ["db"], awaitOnlyStartOf: ["db"] }),
  app("init", { dependencies: ["db"], awaitOnlyStartOf: ["db"], releaseStep: true }),
  app("web", { dependencies: ["db"] }),
];

for (const takesOver of [false, true]) {
  test(`awaitOnlyStartOf waits for a running instance, but not for its health${takesOver ? ", after a takeover" : ""}`, (t) => {
    const cluster = new SimulatedCluster(2);
    const counts = () => apps.map(({ id }) => cluster.liveTasks(`/shop/${id}`).length);
    cluster.apply({ id: "shop", apps });
    if (takesOver) cluster.takeOver();
    cluster.run(3_000);
    t.deepEqual(counts(), [0, 0, 0, 0]);
    cluster.addAgent();
    cluster.run(10_000);
    t.deepEqual(counts(), [1, 1, 1, 0]);
  });
}
