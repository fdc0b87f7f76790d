/** Published clients of Marathon's API work with the services framework, unchanged. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";
import { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { startServices, webService } from "../support/clusters/web-service.ts";
import { missingPrerequisites } from "./host.ts";

const tools = join(import.meta.dirname, "../../.tools");
const folder = join(tools, "marathon-clients");
const prometheus = join(tools, "usr/bin/prometheus");
const Clients = {
  missingPublished: missingPrerequisites("Marathon's clients", {
    "run scripts/interop marathon where pip is installed": existsSync(join(folder, ".complete")),
  }),
  missingPrometheus: missingPrerequisites("Prometheus", { "run scripts/interop marathon on Debian": existsSync(prometheus) }),
};
const requireClient = createRequire(join(folder, "package.json"));
/** The package marathon uses `collections.Iterable`, which Python 3.10 removed. */
const RUN_SCRIPT =
  "import collections.abc, runpy, sys; collections.Iterable = collections.abc.Iterable; del sys.argv[0]; runpy.run_path(sys.argv[0], run_name='__main__')";
const python = async (...args) =>
  (await promisify(execFile)("python3", ["-c", RUN_SCRIPT, ...args], { env: { ...process.env, PYTHONPATH: join(folder, "python") } })).stdout;
let cluster, url;

test.before(async (t) => {
  t.timeout(240_000);
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 } });
  ({ url } = await startServices(cluster));
  writeFileSync(join(cluster.directory, "web.json"), JSON.stringify(webService("/web")));
  t.is((await cluster.command("service", "apply", join(cluster.directory, "web.json"), "--timeout=60s")).code, 0);
});
test.beforeEach((t) => t.timeout(240_000));
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const webApp = async () => ((await (await fetch(`${url}/v2/apps/web`)).json()) as any).app;

test.serial.skipIf(Clients.missingPublished)(
  "the Python package marathon creates, scales, rolls back and removes an app, and parses every event",
  async (t) => {
    t.deepEqual(JSON.parse(await python(join(import.meta.dirname, "marathon-client.py"), url)), {
      ping: '"pong"',
      name: "services",
      created: "/py/app",
      "kept by a round trip": true,
      healthy: [2],
      "rolled back": 1,
      killed: "/py/app",
      groups: ["/group", "/py"],
      events: [
        "api_post_event",
        "app_terminated_event",
        "deployment_failed",
        "deployment_info",
        "deployment_success",
        "event_stream_attached",
        "health_status_changed_event",
        "status_update_event",
      ],
    });
  },
);

test.serial.skipIf(Clients.missingPublished)("marathon-deploy updates an app and waits for its deployment", async (t) => {
  const file = join(cluster.directory, "next.json");
  writeFileSync(file, JSON.stringify(webService("/web", { env: { TEXT: "two" } })));
  await python(join(folder, "python/bin/marathon-deploy"), "--marathon", url, "--put", file);
  const { tasks } = await webApp();
  t.is(await (await fetch(`http://127.0.0.1:${tasks.at(-1).ports[0]}`)).text(), "two");
});

test.serial.skipIf(Clients.missingPublished)(
  "the npm packages mesos, marathon-node and marathon-event-bus-client list, scale and observe an app",
  async (t) => {
    const { hostname: host, port } = new URL(url);
    const [connected, succeeded] = [Promise.withResolvers<void>(), Promise.withResolvers<any>()];
    const handlers = { deployment_success: (_name, data) => succeeded.resolve(data) };
    const bus = new (requireClient("marathon-event-bus-client"))({
      marathonHost: host,
      marathonPort: port,
      eventTypes: Object.keys(handlers),
      handlers,
    });
    bus.on("subscribed", connected.resolve).on("error", () => {});
    bus.subscribe();
    t.teardown(() => bus.unsubscribe());
    await connected.promise;
    const { deploymentId } = await requireClient("marathon-node")(url).apps.update("web", { instances: 2 }, true);
    t.is((await succeeded.promise).id, deploymentId);
    const { app: apps } = new (requireClient("mesos").Marathon)({ host, port });
    t.like(await promisify(apps.list.bind(apps))({}), [{ id: "/web", tasksHealthy: 2 }]);
  },
);

test.serial.skipIf(Clients.missingPrometheus)("Prometheus discovers the instances of a service", async (t) => {
  const [port] = await freePorts(1);
  const config = join(cluster.directory, "prometheus.json");
  const job = { job_name: "services", scrape_interval: "1h", marathon_sd_configs: [{ servers: [url], refresh_interval: "1s" }] };
  writeFileSync(config, JSON.stringify({ scrape_configs: [job] }));
  const flags = [`--config.file=${config}`, `--storage.tsdb.path=${join(cluster.directory, "tsdb")}`, `--web.listen-address=127.0.0.1:${port}`];
  const server = spawn(prometheus, flags, { stdio: "ignore" });
  t.teardown(() => server.kill("SIGKILL") && once(server, "exit"));
  const expected = (await webApp()).tasks.map(({ host, ports }) => `${host}:${ports[0]}`).sort();
  const targets = await eventually("the targets", async () => {
    const { data } = (await (await fetch(`http://127.0.0.1:${port}/api/v1/targets`)).json()) as any;
    return data.activeTargets.length > 0 ? data.activeTargets : undefined;
  });
  t.deepEqual(targets.map(({ labels }) => labels.instance).sort(), expected);
});
