/** A web service and its database run as containers on three hosts, and a client calls through the ingresses. Each test continues from the previous one. */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import ava, { type ExecutionContext } from "ava";
import type { Exchange } from "../../support/clusters/app-cluster/client.ts";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer, programLayer } from "../../support/clusters/app-cluster/layers.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import type { IsolatedHost } from "../../support/hosts/isolated-hosts.ts";

const missing = AppCluster.missing ?? missingProgram("redis-server");
const test = ava.serial.skipIf(missing);

const SHOP = "http://shop.example/";
const DAEMONS = ["etcd", "master", "agent", "services", "cron", "ingress"];
const COMMON = { cpus: 0.5, mem: 256, networks: [{ name: "cluster" }] };
const CHECK = { delaySeconds: 0, intervalSeconds: 2, timeoutSeconds: 60 };
const DATABASE = {
  id: "shop/db",
  ...COMMON,
  role: "shop",
  container: {
    docker: { image: "redis:7" },
    volumes: [
      { containerPath: "data", persistent: { size: 64 } },
      { containerPath: "/data", hostPath: "data" },
    ],
  },
  // A single database cannot move, so its host is neither drained nor powered off.
  constraints: [["hostname", "IS", "h1"]],
  healthChecks: [{ protocol: "TCP", port: 6379, ...CHECK }],
};
const web = (version: string) => ({
  id: "shop/web",
  ...COMMON,
  instances: 3,
  constraints: [["hostname", "MAX_PER", "2"]],
  container: { docker: { image: `registry.example/shop:${version}` } },
  healthChecks: [{ path: "/health", port: 8000, ...CHECK }],
  routes: [{ host: "shop.example", port: 8000 }],
});

let cluster: AppCluster;
let h1: IsolatedHost, h2: IsolatedHost, h3: IsolatedHost;
/** The ids of all requests that have succeeded. */
const acknowledged: string[] = [];

const failed = (exchanges: Exchange[]) => exchanges.filter(({ status }) => status !== 200);
const onAllHosts = (script: string) => Promise.all(cluster.hosts.map((host) => host.sh(script)));
const idsOf = (instances) => instances.map(({ taskId }) => taskId).sort();

/** Waits until three instances are ready and every ingress uses exactly those. Returns the instances. */
function untilServing(hosts = cluster.hosts) {
  return eventually("three instances behind every ingress", async () => {
    const { instances } = await cluster.admin.callServices("GET", "/mesarch/v1/services/shop/web");
    const running = instances.filter(({ host }) => hosts.some(({ name }) => name === host));
    if (running.length !== 3) throw new Error(JSON.stringify(instances));
    for (const { address } of hosts) {
      const exchanges = await Promise.all(Array.from({ length: 6 }, () => cluster.client.request(address, SHOP, "POST")));
      if (failed(exchanges).length > 0) throw new Error(JSON.stringify(failed(exchanges)));
      const tasks = new Set(exchanges.map(({ body }) => JSON.parse(body).task));
      if (String([...tasks].sort()) !== String(idsOf(running))) return false;
    }
    return running;
  });
}

/** Waits until each host has one instance. None moves after that. */
function untilSpread() {
  return eventually("an instance on each host", async () => {
    const instances = await untilServing();
    return new Set(instances.map(({ host }) => host)).size === 3 && instances;
  });
}

/** Returns the client's exchanges from before the event until after it. */
async function during(t: ExecutionContext, event: () => Promise<unknown>, ingresses = cluster.hosts): Promise<Exchange[]> {
  t.teardown(async () => t.passed || t.log(await cluster.logs()));
  const addresses = ingresses.map(({ address }) => address);
  await cluster.client.start(addresses, SHOP, "POST", 300);
  await cluster.client.progress();
  await event();
  await cluster.client.progress();
  const exchanges = await cluster.client.stop();
  const successes = exchanges.filter(({ status }) => status === 200);
  acknowledged.push(...successes.map(({ id }) => id));
  t.log(`${successes.length} of ${exchanges.length} requests succeeded, within ${Math.max(...successes.map(({ durationMs }) => durationMs))} ms`);
  return exchanges;
}

/** Asserts that no request fails, and that the same instances serve after the cluster has recovered. */
async function goesUnnoticed(t: ExecutionContext, fault: () => Promise<unknown>): Promise<void> {
  const before = idsOf(await untilSpread());
  const exchanges = await during(t, async () => {
    await fault();
    await cluster.untilComplete();
    await untilRoutesChange();
    t.deepEqual(idsOf(await untilServing()), before);
  });
  t.deepEqual(failed(exchanges), []);
}

/** Adds a route, and waits until all ingresses serve it. They then have a table of the current framework. */
async function untilRoutesChange(): Promise<void> {
  const host = `${crypto.randomUUID()}.shop.example`;
  const routes = [...web("2").routes, { host, port: 8000 }];
  await eventually("a new route", () => cluster.admin.callServices("PUT", "/mesarch/v1/services", { ...web("2"), routes }));
  for (const address of cluster.addresses) {
    await eventually(`the route at ${address}`, async () => (await cluster.client.request(address, `http://${host}/health`)).status === 200);
  }
}

ava.before(async () => {
  if (missing) return;
  cluster = await AppCluster.start({ hosts: 3, hostsDiffer: true });
  [h1, h2, h3] = cluster.hosts;
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("after setup and join, an application answers at its URL on every host, and finds its database by name", async (t) => {
  const server = readFileSync(new URL("shop-server.ts", import.meta.url), "utf8");
  const layers = [programLayer(process.execPath), fileLayer({ "/app/server.mts": server })];
  for (const version of ["1", "2"]) {
    await cluster.pushImage(`shop:${version}`, layers, { Cmd: ["/usr/bin/node", "/app/server.mts"], Env: [`VERSION=${version}`] });
  }
  await cluster.pushImage("redis:7", [programLayer("redis-server")], {
    Cmd: "redis-server --protected-mode no --dir /data --appendonly yes".split(" "),
  });
  t.regex(await cluster.apply([DATABASE, web("1")]), /http:\/\/shop\.example/);
  await untilServing();
});

test("no request fails during a rolling update", async (t) => {
  const exchanges = await during(t, () => cluster.apply(web("2")));
  t.deepEqual(failed(exchanges), []);
  t.like(
    [exchanges[0], exchanges.at(-1)].map(({ body }) => JSON.parse(body)),
    [{ version: "1" }, { version: "2" }],
  );
});

test("no request fails when the leader is killed", (t) =>
  goesUnnoticed(t, async () => {
    const leader = await eventually("a leader", cluster.admin.leader);
    await cluster.signal(cluster.hosts[cluster.addresses.indexOf(leader)], "master", "KILL");
  }));

test("no request fails when every daemon is restarted", (t) => goesUnnoticed(t, () => onAllHosts("mesarch host restart")));

test("no request fails when every daemon is killed", (t) =>
  goesUnnoticed(t, () => Promise.all(cluster.hosts.flatMap((host) => DAEMONS.map((daemon) => cluster.signal(host, daemon, "KILL"))))));

test("no request fails during a minute without masters", (t) =>
  goesUnnoticed(t, async () => {
    await onAllHosts("mesarch host stop master");
    await delay(60_000);
    await onAllHosts("mesarch host start master");
  }));

/** Returns a host that has an instance of the web service, but not the database. */
async function webHost(): Promise<IsolatedHost> {
  const instances = await untilServing();
  return [h2, h3].find(({ name }) => instances.some(({ host }) => host === name))!;
}

test("no request fails while a host is drained, or while an instance moves back to it", async (t) => {
  const { name } = await webHost();
  t.deepEqual(failed(await during(t, () => h1.sh(`mesarch agent drain ${name} --deadline 10min`))), []);
  t.false((await untilServing()).some(({ host }) => host === name));
  const activate = async (): Promise<void> => {
    await h1.sh(`mesarch agent activate ${name}`);
    await untilSpread();
  };
  t.deepEqual(failed(await during(t, activate)), []);
});

test("when the host with an instance and all leaders loses power, only earlier requests fail, and none when it returns", async (t) => {
  const victim = await webHost();
  const survivors = cluster.without(victim);
  await cluster.moveFramework("services", victim);
  await cluster.moveLeader(victim);
  await cluster.moveEtcdLeader(victim);
  await untilRoutesChange();
  let cutAt = 0;
  const cutPower = async (): Promise<void> => {
    await victim.setLink("down");
    cutAt = Date.now();
    await victim.powerOff();
    await untilServing(survivors);
  };
  // A load balancer or a floating address moves the clients of the host's own ingress; see ingress-hosts.test.ts.
  const lost = failed(await during(t, cutPower, survivors));
  // The ingress responds with 502 or 504 only if an instance has accepted the request's connection. If the client's
  // connection was reused, HAProxy closes it instead.
  const wasAccepted = ({ status, body }: Exchange) => [502, 504].includes(status) || body === "Error: socket hang up";
  t.deepEqual(
    lost.filter((exchange) => exchange.sentAt > cutAt || !wasAccepted(exchange)),
    [],
  );

  const powerOn = async (): Promise<void> => {
    await cluster.powerOn(victim);
    await untilRoutesChange();
    await untilServing();
  };
  t.deepEqual(failed(await during(t, powerOn, survivors)), []);
});

test("the database has every acknowledged request, and none twice", async (t) => {
  const stored = JSON.parse((await cluster.client.request(h1.address, SHOP)).body);
  t.is(new Set(stored).size, stored.length);
  t.deepEqual([...new Set(acknowledged).difference(new Set(stored))], []);
});
