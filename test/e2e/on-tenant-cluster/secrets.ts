/** The commands that could destroy a tenant's secret. */
import { writeFileSync } from "node:fs";
import test from "ava";
import { startCron } from "../../support/clusters/cron-process.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { borrowCluster } from "./cluster.ts";

test.serial("a secret is erased, or removed while a job may use it, only with an option", async (t) => {
  await using secured = await borrowCluster();
  const credentials = async (name: string): Promise<string[]> => {
    writeFileSync(secured.file(`${name}.token`), await secured.admin("token", "create", "framework", name, "--role=%"));
    return [`--token=${secured.file(`${name}.token`)}`, `--identity=${secured.file(name)}`];
  };
  await startServices(secured.cluster, ...(await credentials("services")));
  const cron = await startCron(secured.cluster, ...(await credentials("cron")));
  await secured.login("framework", "sam");
  const secret = (...args: string[]) => secured.as("sam", "secret", ...args);
  writeFileSync(secured.file("value"), "hunter2");
  writeFileSync(secured.file("empty"), "");
  for (const name of ["key", "unused", "other"]) t.like(await secret("set", name, secured.file("value")), { code: 0 });

  t.regex((await secret("set", "key", secured.file("empty"))).err, /is empty[^]*--allow-empty/);
  t.like(await secret("set", "key", secured.file("empty"), "--allow-empty"), { code: 0 });

  t.like(await secured.as("sam", "cron", "add", "report", "--service-secret=KEY=key", "--", "true"), { code: 0 });
  t.regex((await secret("remove", "key")).err, /used by the job report/);
  t.like(await secret("remove", "unused"), { code: 0 });
  await secured.cluster.kill(cron.process);
  t.regex((await secret("remove", "other")).err, /cron did not report whether a job uses/);
  t.like(await secret("remove", "key", "--force"), { code: 0 });
});
