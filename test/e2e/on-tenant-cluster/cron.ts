/** Cron on a secured cluster: a caller can do nothing through it that its own permissions forbid (6.11). */
import { writeFileSync } from "node:fs";
import test from "ava";
import { startCron } from "../../support/clusters/cron-process.ts";
import { Root } from "../../support/prerequisites.ts";
import { borrowCluster } from "./cluster.ts";

test.serial.skipIf(Root.missing)("a tenant's job runs as its user, and other tenants can neither see nor use it", async (t) => {
  await using secured = await borrowCluster();
  writeFileSync(secured.file("token"), await secured.admin("token", "create", "framework", "cron", "--role=%"));
  await startCron(secured.cluster, `--token=${secured.file("token")}`, `--identity=${secured.file("cron")}`);
  await secured.login("framework", "bea", "--user=daemon");
  await secured.login("framework", "eve");
  await secured.login("operator", "otto");
  const cron = (name: string, command: string, ...args: string[]) => secured.as(name, "cron", command, ...args);
  const list = async (name: string) => JSON.parse((await cron(name, "list", "--show-secrets", "-o", "json")).out).items;

  t.like(await cron("bea", "add", "payroll", "--role=bea", "--env=PASSWORD=hunter2", "--", "echo $(id -un) $PASSWORD"), { code: 0 });
  t.like(await cron("bea", "run", "payroll", "--wait"), { code: 0 });
  t.like(await cron("bea", "logs", "payroll"), { code: 0, out: "daemon hunter2\n" });
  t.like(await list("bea"), [{ owner: { principal: "bea" }, spec: { environmentVariables: [{ value: "hunter2" }] } }]);

  t.deepEqual(await list("eve"), []);
  for (const command of ["run", "history", "logs", "pause", "resume", "kill", "remove"]) {
    t.regex((await cron("eve", command, "payroll")).err, /job 'payroll' not found/, command);
  }
  t.regex((await cron("eve", "add", "spy", "--after=payroll", "--", "true")).err, /parents: job 'payroll' not found/);
  for (const flags of [
    ["payroll", "--replace"],
    ["x", "--user=root"],
    ["x", "--role=bea"],
    ["x", "--volume=/etc:/host"],
  ]) {
    const { code, err } = await cron("eve", "add", ...flags, "--", "true");
    t.not(code, 0);
    t.regex(err, /'eve'/, flags.join(" "));
  }
  t.like(await cron("eve", "add", "own", "--", "true"), { code: 0 });
  t.like(await cron("eve", "run", "own", "--wait"), { code: 0 });

  t.like(await list("otto"), [{ name: "own" }, { spec: { environmentVariables: [{ value: "(hidden)" }] } }]);
  t.like(await cron("otto", "pause", "payroll"), { code: 0 });
  for (const command of ["run", "resume"]) t.regex((await cron("otto", command, "payroll")).err, /'otto' may not/);

  await secured.admin("identity", "revoke", "--principal=bea");
  const refused = await cron("ann", "run", "payroll", "--wait");
  t.is(refused.code, 1);
  t.regex(refused.err, /run 2: failed: .*bea/);
});
