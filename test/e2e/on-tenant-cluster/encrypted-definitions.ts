/** No revision in etcd contains the definition of a service or job in clear text (13.16). */
import { readFileSync, writeFileSync } from "node:fs";
import test from "ava";
import { ApiClient } from "../../../src/sdk/index.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { Root } from "../../support/prerequisites.ts";
import { borrowCluster } from "./cluster.ts";

const SMALL = { cpus: 0.1, mem: 32 };

test.serial.skipIf(Root.missing)("13.16 a snapshot contains no definition, run argument or failure message of services and cron", async (t) => {
  await using secured = await borrowCluster();
  const { cluster, file } = secured;
  for (const [name, start] of Object.entries({ services: startServices, cron: startCron })) {
    writeFileSync(file(`${name}.token`), await secured.admin("token", "create", "framework", name, "--role=%"));
    await start(cluster, `--token=${file(`${name}.token`)}`, `--identity=${file(name)}`);
  }
  const options = {
    identity: await secured.login("framework", "bob", "--user=daemon"),
    operator: secured.operatorOf("bob"),
    timeoutMs: WAIT_TIMEOUT_MS,
  };
  const call = async (name, method, path, body?) => (await new ApiClient({ name, ...options }).call({ method, path, body })).body;

  const healthChecks = [{ protocol: "COMMAND", command: { value: "true hunter2-check" }, delaySeconds: 0, intervalSeconds: 1 }];
  const web = { id: "web", cmd: "sleep 600 # hunter2-cmd", env: { A: "hunter2-env" }, labels: { a: "hunter2-label" }, healthChecks };
  const broken = { id: "broken", args: ["true", "hunter2-args"], fetch: [{ uri: file("hunter2-fetch") }], backoffSeconds: 300 };
  for (const app of [web, broken]) await call("services", "POST", "/v2/apps", { ...SMALL, ...app });
  const report = { name: "report", command: "true hunter2-command", environmentVariables: [{ name: "A", value: "hunter2-variable" }] };
  const failing = { name: "failing", command: "true", fetch: [{ uri: file("hunter2-uri") }], retries: 0 };
  for (const job of [report, failing]) await call("cron", "PUT", "/mesarch/v1/jobs", { ...SMALL, ...job });

  t.like(await secured.as("bob", "cron", "run", "report", "--arguments=hunter2-run", "--wait"), { code: 0 });
  await secured.as("bob", "cron", "run", "failing", "--wait");
  t.regex((await call("cron", "GET", "/mesarch/v1/jobs/failing")).last.message, /hunter2-uri/);
  const appOf = async (id) => (await call("services", "GET", `/v2/apps/${id}`)).app;
  t.regex((await eventually("a failure", async () => (await appOf("broken")).lastTaskFailure)).message, /hunter2-fetch/);
  await eventually("a healthy instance", async () => (await appOf("web")).tasksHealthy === 1);
  // The response comes after all earlier writes of the framework.
  await call("services", "DELETE", "/v2/apps/broken?force=true");

  t.like(await cluster.command("snapshot", "save", file("snapshot"), `--etcd-endpoints=${cluster.etcd.endpoints.join()}`), { code: 0 });
  const snapshot = readFileSync(file("snapshot"), "latin1");
  t.true(snapshot.includes("failure/broken"));
  t.deepEqual([...new Set(snapshot.match(/hunter2-[a-z]+/g))], []);
});
