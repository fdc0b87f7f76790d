/** Runs the commands of docs/mesos/moving.md. A second mesarch cluster stands for Mesos, with its APIs of Marathon and Chronos. */
import { execFile, spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { startCron } from "../support/clusters/cron-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { FakeZooKeeper } from "../support/fakes/fake-zookeeper.ts";
import { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { startServices, webService } from "../support/clusters/web-service.ts";
import { missingPrerequisites } from "./host.ts";

const root = join(import.meta.dirname, "../..");
const guide = readFileSync(join(root, "docs/mesos/moving.md"), "utf8");
const Tools = {
  missing: missingPrerequisites("the guide's tools", { "install curl and jq": spawnSync("sh", ["-c", "curl -V && jq -V"]).status === 0 }),
};
const PERIOD_MS = 5_000;
const JSON_TYPE = { "Content-Type": "application/json" };

/** The tasks of each site have its name in SITE. */
async function startSite(name, zk, resources) {
  const [httpPort, ...taskPorts] = await freePorts(9);
  const cluster = await ProcessCluster.start({
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    httpPorts: [httpPort],
    resources: `cpus:4;mem:2048;ports:[${taskPorts.map((port) => `${port}-${port}`).join(",")}]`,
    masterFlags: [`--zk=${zk}`],
    agentFlags: [`--executor-environment-variables=${JSON.stringify({ SITE: name })}`],
  });
  resources.use(cluster);
  const [services, cron] = await Promise.all([startServices(cluster), startCron(cluster)]);
  return { cluster, httpPort, marathon: services.url, chronos: cron.url };
}

/** Waits until the site has this many instances, all healthy, and returns their URLs. */
function instancesOf({ marathon }, count) {
  return eventually(`${count} healthy instances`, async () => {
    const { app } = await (await fetch(`${marathon}/v2/apps/web`)).json();
    const isDone = app.tasks.length === count && app.tasksHealthy === count && app.deployments.length === 0;
    return isDone && app.tasks.map(({ ports }) => `http://127.0.0.1:${ports[0]}`);
  });
}

/** A load balancer with one client. It sends requests to its backends in turn, and retries none. */
class Traffic {
  failures = [];
  #served = [];
  #backends;
  #isStopped = false;

  constructor(backends) {
    this.#backends = backends;
    this.done = this.#run();
  }

  /** Resolves when the new backends have served some requests, and none to a removed backend is open. */
  async use(backends) {
    this.#backends = backends;
    const start = this.#served.length + 1;
    await eventually("every backend serves", () => backends.every((url) => this.#served.slice(start).includes(url)));
  }

  async [Symbol.asyncDispose]() {
    this.#isStopped = true;
    await this.done;
  }

  async #run() {
    for (let turn = 0; !this.#isStopped; turn += 1) {
      const url = this.#backends[turn % this.#backends.length];
      const text = await fetch(url)
        .then((response) => response.text())
        .catch(String);
      if (text === "one") this.#served.push(url);
      else this.failures.push(`${url}: ${text}`);
      await delay(20);
    }
  }
}

test.skipIf(Tools.missing)("a service and a job move to mesarch and back, with no failed request and no repeated run", async (t) => {
  t.timeout(600_000);
  await using resources = new AsyncDisposableStack();
  const zooKeeper = resources.use(await FakeZooKeeper.start());
  const zk = `zk://${zooKeeper.address}/mesos`;
  const old = await startSite("old", zk, resources);
  await eventually("the old leader is published", () => zooKeeper.children("/mesos").length === 1);

  // The new cluster has the old one's path by mistake.
  const next = await startSite("new", zk, resources);
  await eventually("the status warns", async () => /stay out of ZooKeeper/.test((await next.cluster.command("status")).out));
  t.deepEqual(
    zooKeeper.children("/mesos").map(({ data }) => JSON.parse(data).port),
    [old.httpPort],
  );

  const { directory } = next.cluster;
  const log = join(directory, "runs");
  const runs = () => (existsSync(log) ? readFileSync(log, "utf8").trim().split("\n") : []).map((line) => line.split(" "));
  const untilRunsOn = (site) =>
    eventually(
      `the job runs on the ${site} cluster`,
      () =>
        String(
          runs()
            .slice(-2)
            .map(([name]) => name),
        ) === `${site},${site}`,
    );
  const job = { name: "report", schedule: "R/2020-01-01T00:00:00Z/PT5S", command: `echo $SITE $CHRONOS_JOB_RUN_TIME >> ${log}` };
  const create = (url, body) =>
    eventually(url, async () => (await fetch(url, { method: "POST", headers: JSON_TYPE, body: JSON.stringify(body) })).ok);
  await create(`${old.marathon}/v2/apps`, webService("/web", { instances: 2 }));
  await create(`${old.chronos}/v1/scheduler/iso8601`, job);
  const original = await instancesOf(old, 2);
  const traffic = resources.use(new Traffic(original));
  await untilRunsOn("old");

  writeFileSync(join(directory, "mesarch"), `#!/bin/sh\nexec "${process.execPath}" "${join(root, "dist/src/cli/main.js")}" "$@"\n`);
  chmodSync(join(directory, "mesarch"), 0o755);
  const steps = guide.slice(guide.indexOf("\n## 2. "));
  const blocks = Array.from(steps.matchAll(/^```sh\n([^]*?)^```/gm), ([, block]) => block);
  const env = {
    PATH: `${directory}:${process.env.PATH}`,
    HOME: directory,
    MESARCH_MASTERS: next.cluster.addresses.join(","),
    MARATHON: old.marathon,
    CHRONOS: old.chronos,
  };
  const runNextBlock = (more) =>
    promisify(execFile)("bash", ["-euo", "pipefail", "-c", blocks.shift()], { cwd: directory, env: { ...env, ...more } });

  await runNextBlock();
  const moved = await instancesOf(next, 2);
  await traffic.use([...original, ...moved]);
  await traffic.use(moved);
  await runNextBlock();
  await instancesOf(old, 0);
  await runNextBlock();
  await untilRunsOn("new");

  // The way back.
  await runNextBlock();
  await traffic.use(await instancesOf(old, 2));
  await runNextBlock();
  await instancesOf(next, 0);
  await runNextBlock();
  await runNextBlock({ NEXT: new Date(Math.ceil(Date.now() / PERIOD_MS) * PERIOD_MS).toISOString() });
  await untilRunsOn("old");

  t.deepEqual(blocks, []);
  t.deepEqual(traffic.failures, []);
  const dueTimes = runs().map(([, time]) => Number(time));
  t.true(dueTimes.every((time) => time % PERIOD_MS === 0));
  t.deepEqual(dueTimes, [...new Set(dueTimes)]);
});
