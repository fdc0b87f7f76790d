/** Published clients of Chronos' API work with cron, unchanged. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { startCron } from "../support/clusters/cron-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { missingPrerequisites } from "./host.ts";

const folder = join(import.meta.dirname, "../../.tools/chronos-clients");
const Clients = {
  missingPublished: missingPrerequisites("Chronos' clients", {
    "run scripts/interop chronos where pip is installed": existsSync(join(folder, ".complete")),
  }),
};
let cluster, port;

test.before(async (t) => {
  t.timeout(240_000);
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 } });
  ({ port } = await startCron(cluster));
});
test.beforeEach((t) => t.timeout(240_000));
test.after.always(() => cluster?.[Symbol.asyncDispose]());

for (const version of ["v1", "legacy"]) {
  test.serial.skipIf(Clients.missingPublished)(
    `chronos-python adds, changes, runs and deletes dependent jobs through the ${version} API`,
    async (t) => {
      const args = [join(import.meta.dirname, "chronos-client.py"), `127.0.0.1:${port}`, version];
      const { stdout } = await promisify(execFile)("python3", args, {
        env: { ...process.env, PYTHONPATH: join(folder, "python") },
        timeout: 200_000,
      });
      t.deepEqual(JSON.parse(stdout), {
        jobs: [
          ["py first", "changed", 1],
          ["py-second", "", 1],
        ],
        graph: ["node,py first,success,idle", "node,py-second,success,idle", "link,py first,py-second"],
        runs: 1,
        medians: ["py first", "py-second"],
        left: [],
      });
    },
  );
}

test.serial.skipIf(Clients.missingPublished)("the npm package mesos creates, starts, finds and destroys a job", async (t) => {
  const chronos = createRequire(join(folder, "package.json"))("mesos").Chronos({ host: "127.0.0.1", port });
  const call = (part: string, method: string, options: object): Promise<any> => promisify(chronos[part][method]).call(chronos[part], options);
  const name = "npm-job";
  await call("job", "create", { name, schedule: "R/2014-01-01T00:00:00Z/P1Y", command: "true", epsilon: "PT5M", owner: "team@example.com" });
  await call("job", "start", { name });
  await eventually("the run", async () => (await call("job", "stats", { name })).histogram.count === 1, 200_000);
  t.like(await call("job", "search", { any: "npm", limit: 1 }), [{ name, successCount: 1 }]);
  t.like(await call("job", "stats", { percentile: "99thPercentile" }), [{ jobNameLabel: name }]);
  await call("task", "kill", { job: name });
  await call("job", "destroy", { name });
  t.deepEqual(await call("job", "list", {}), []);
});
