/** A rollback without a version deploys only a version that has worked. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";

const OPTIONS = { force: true, owner: { principal: "alice" } };

/** A version with the command `sick` never becomes healthy. */
function deployed(...programs: string[]): SimulatedCluster {
  const cluster = new SimulatedCluster(2);
  for (const cmd of programs) {
    cluster.apply({ cmd, cpus: 0.1, mem: 32, healthChecks: [{ protocol: "TCP" }] }, OPTIONS);
    cluster.run(20_000);
  }
  return cluster;
}

function rollback(cluster: SimulatedCluster, version?: string) {
  const result = cluster.command((state) => commands.rollback(state, "/web", version, OPTIONS));
  cluster.run(20_000);
  return result;
}

test("a second rollback changes nothing and gives the reason, unless it names the version that never worked", (t) => {
  const cluster = deployed("v1", "sick");
  const { version: broken } = cluster.service();
  rollback(cluster);
  const { version } = cluster.service();
  const { changes, warnings } = rollback(cluster);
  t.like(changes, [{ action: "none" }]);
  t.regex(warnings.join(), new RegExp(`rolled back already.*${broken}`));
  t.like(cluster.service(), { version, status: "running", app: { cmd: "v1" } });
  rollback(cluster, broken);
  t.is(cluster.service().app.cmd, "sick");
});

test("a rollback does not return to a first version that never worked", (t) => {
  const cluster = deployed("sick", "v2");
  t.throws(() => rollback(cluster), { code: "conflict", message: /no other version of \/web has worked/ });
  t.is(cluster.service().app.cmd, "v2");
});

test("a second rollback does not return to an unfinished rollout that had a ready instance, also after a takeover", (t) => {
  const cluster = deployed("v1");
  const fields = {
    cmd: "v2",
    cpus: 0.1,
    mem: 32,
    instances: 3,
    constraints: [["hostname", "UNIQUE"]],
    upgradeStrategy: { minimumHealthCapacity: 0 },
  };
  cluster.apply(fields, OPTIONS);
  cluster.run(30_000);
  t.like(cluster.service(), { status: "deploying", counts: { updated: 2 } });
  rollback(cluster);
  cluster.takeOver();
  cluster.run(20_000);
  t.regex(rollback(cluster).warnings.join(), /rolled back already/);
  t.is(cluster.service().app.cmd, "v1");
});

test("a second rollback returns to a version that has worked", (t) => {
  const cluster = deployed("v1", "v2");
  rollback(cluster);
  rollback(cluster);
  t.is(cluster.service().app.cmd, "v2");
});

test("the UI gets the version that a rollback would deploy, and none after that rollback", async (t) => {
  const { succeed } = await startApi(t);
  const target = async () => (await succeed("GET /mesarch/v1/pages/services/web")).rollbackTarget;
  const { version } = await succeed("PUT /mesarch/v1/services", idle("web"));
  t.is(await target(), undefined);
  await succeed("PUT /mesarch/v1/services", idle("web", { cmd: "v2" }));
  t.is(await target(), version);
  await succeed("POST /mesarch/v1/rollback/web");
  t.is(await target(), undefined);
});
