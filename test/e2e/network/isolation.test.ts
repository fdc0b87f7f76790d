/** Two tenants on three secured hosts, whose network is isolated while they run. Each test continues from the previous one. */
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer } from "../../support/clusters/app-cluster/layers.ts";
import { eventually } from "../../support/time/eventually.ts";

const { missing } = AppCluster;
const test = ava.serial.skipIf(missing);
const TIMEOUT_MS = 900_000;
const SERVICES = ["shop/proxy", "shop/app", "shop/db", "ads/web"];

const FILES = {
  "/www/index.html": "hello",
  // Prints those of the addresses in the query that respond.
  "/www/cgi-bin/reach": `#!/bin/sh
printf 'Content-Type: text/plain\\n\\n'
for address in $(echo $QUERY_STRING | tr , ' '); do timeout 3 wget -q -O /dev/null http://$address:8000/ && echo $address & done; wait`,
  // Keeps a connection open.
  "/www/cgi-bin/hold": `#!/bin/sh
(sleep 3600 | nc $QUERY_STRING 8000) > /dev/null 2>&1 &
printf 'Content-Type: text/plain\\n\\nholding'`,
};

const shop = (dbSettings = "") => `
name: shop
services:
  proxy:
    image: server:1
    networks: [front]
    deploy: { replicas: 3 }
    x-mesarch: { rebalance: false, routes: [{ host: shop.example, port: 8000 }] }
  app: { image: "server:1", networks: [front, back], deploy: { replicas: 2 }, x-mesarch: { rebalance: false } }
  db: { image: "server:1", networks: [back], x-mesarch: { ${dbSettings} } }
networks: { front: {}, back: {} }`;

/** Its network has the same name as one of the other tenant. */
const ADS = `
name: ads
services:
  web: { image: "server:1", networks: [back], deploy: { replicas: 3 }, x-mesarch: { rebalance: false } }
networks: { back: { name: shop_back } }`;

const OPEN = Object.fromEntries(SERVICES.map((name) => [name, SERVICES]));
const ISOLATED = {
  "shop/proxy": ["shop/proxy", "shop/app"],
  "shop/app": ["shop/proxy", "shop/app", "shop/db"],
  "shop/db": ["shop/app", "shop/db"],
  "ads/web": ["ads/web"],
};

let cluster, h1;

const as = (tenant, command) => h1.sh(`MESARCH_IDENTITY=/root/${tenant}.pem MESARCH_TIMEOUT=3m mesarch ${command} 2>&1`);

function apply(tenant, text) {
  h1.write(`/root/${tenant}.yaml`, text);
  return as(tenant, `service apply ${tenant}.yaml`);
}

/** Returns the ready instances of all services, once there are `count` and all are on these hosts. */
function untilRunning(hosts = cluster.hosts, count = 9) {
  const instancesOf = async (service) => {
    const { instances } = await cluster.admin.callServices("GET", `/mesarch/v1/services/${service}`);
    return instances.flatMap(({ isReady, taskId, host, addresses }) => (isReady ? { service, taskId, host, address: addresses[0] } : []));
  };
  return eventually("all instances", async () => {
    const instances = (await Promise.all(SERVICES.map(instancesOf))).flat();
    return instances.length === count && instances.every(({ host }) => hosts.some(({ name }) => name === host)) && instances;
  });
}

const taskIds = async () => (await untilRunning()).map(({ taskId }) => taskId).sort();
const callContainer = (host, address, path) => host.sh(`curl -sSf -m 60 'http://${address}:8000/cgi-bin/${path}'`);

/** Waits until every instance reaches all instances of the services that `expected` lists for it, and no others. */
async function expectReach(t, expected, instances, from = h1) {
  const describe = ({ service, host, address }) => `${service} on ${host} at ${address}`;
  const byInstance = (entries) => Object.fromEntries(entries.map(([source, targets]) => [describe(source), targets.map(describe)]));
  const wanted = byInstance(instances.map((source) => [source, instances.filter(({ service }) => expected[source.service].includes(service))]));
  const reachedFrom = async (source) => {
    const lines = (await callContainer(from, source.address, `reach?${instances.map(({ address }) => address).join()}`)).split("\n");
    return [source, instances.filter(({ address }) => lines.includes(address))];
  };
  let seen;
  const isAsExpected = async () => {
    seen = byInstance(await Promise.all(instances.map(reachedFrom)));
    return JSON.stringify(seen) === JSON.stringify(wanted);
  };
  await eventually("the expected connections", isAsExpected).catch((error) => t.log(error));
  t.deepEqual(seen, wanted);
}

/** Returns the requests through the ingresses of these hosts that failed during the action. */
async function failuresDuring(action, hosts = cluster.hosts) {
  const addresses = hosts.map(({ address }) => address);
  await cluster.client.start(addresses, "http://shop.example/", "GET", 400);
  await cluster.client.progress();
  await action();
  await cluster.client.progress();
  return (await cluster.client.stop()).filter(({ status }) => status !== 200);
}

ava.before(async () => {
  if (missing) return;
  cluster = await AppCluster.start({ hosts: 3, without: ["cron"], setupFlags: "--isolate-network off" });
  [h1] = cluster.hosts;
  await cluster.pushImage("server:1", [fileLayer(FILES)], { Cmd: ["httpd", "-f", "-p", "8000", "-h", "/www"], StopSignal: "SIGKILL" });
  for (const tenant of ["alice", "bob"]) await h1.sh(`mesarch token create framework ${tenant} | MESARCH_IDENTITY=/root/${tenant}.pem mesarch login`);
  await h1.sh("mesarch route grant add shop.example alice");
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("without isolation, every container reaches every other", async (t) => {
  t.timeout(TIMEOUT_MS);
  await Promise.all([apply("alice", shop()), apply("bob", ADS)]);
  await expectReach(t, OPEN, await untilRunning());
  for (const address of cluster.addresses) {
    await eventually(`the route at ${address}`, async () => (await cluster.client.request(address, "http://shop.example/")).body === "hello");
  }
});

test("one command lists the connections that it would block, and isolates the running containers", async (t) => {
  t.timeout(TIMEOUT_MS);
  const instances = await untilRunning();
  const [app, db, web] = ["shop/app", "shop/db", "ads/web"].map((name) => instances.find(({ service }) => service === name));
  for (const { address } of [app, web]) await callContainer(h1, address, `hold?${db.address}`);
  t.regex(await h1.sh("mesarch network isolate --dry-run 2>&1"), /ads\/web.*shop\/db/);
  await expectReach(t, OPEN, instances);

  const failures = await failuresDuring(async () => {
    t.regex(await h1.sh("mesarch network isolate --yes 2>&1"), /ads\/web.*shop\/db/);
    await expectReach(t, ISOLATED, instances);
  });
  t.deepEqual(failures, []);
  t.deepEqual(await taskIds(), instances.map(({ taskId }) => taskId).sort());
});

test("a tenant's tasks outside the network reach only that tenant's containers", async (t) => {
  t.timeout(TIMEOUT_MS);
  const instances = await untilRunning();
  const script = `for address in ${instances.map(({ address }) => address).join(" ")}; do
    curl -sf -m 10 -o /dev/null http://$address:8000/ && echo reached $address & done; wait`;
  const reached = (await as("bob", `run -- sh -c '${script}'`)).matchAll(/^reached (\S+)$/gm).map(([, address]) => address);
  t.deepEqual([...reached].sort(), instances.flatMap(({ service, address }) => (service === "ads/web" ? address : [])).sort());
});

test("an agent lists the connections of its tasks for an admin, but not for a tenant", async (t) => {
  const statusFor = (identity) => h1.sh(`curl -sk --cert ${identity} -o /dev/null -w '%{http_code}' https://${h1.address}:5051/network/connections`);
  t.is(await statusFor("/root/.config/mesarch/identity.pem"), "200");
  t.is(await statusFor("/root/bob.pem"), "403");
});

test("allowFrom admits another tenant in one direction, and neither it nor its removal restarts anything", async (t) => {
  t.timeout(TIMEOUT_MS);
  const [instances, before] = [await untilRunning(), await taskIds()];
  await apply("alice", shop("allowFrom: [{ owner: bob }]"));
  await expectReach(t, { ...ISOLATED, "ads/web": ["shop/db", "ads/web"] }, instances);
  await apply("alice", shop());
  await expectReach(t, ISOLATED, instances);
  t.deepEqual(await taskIds(), before);
});

test("the rules return after a reload of the firewall", async (t) => {
  t.timeout(TIMEOUT_MS);
  const instances = await untilRunning();
  await Promise.all(cluster.hosts.map((host) => host.sh("nft flush ruleset")));
  await expectReach(t, ISOLATED, instances);
});

test("the loss of a host fails no GET request, and the replacements are isolated", async (t) => {
  t.timeout(TIMEOUT_MS);
  const victim = cluster.hosts[2];
  const survivors = cluster.without(victim);
  const failures = await failuresDuring(async () => {
    await victim.cutPower();
    await expectReach(t, ISOLATED, await untilRunning(survivors));
  }, survivors);
  t.deepEqual(failures, []);

  await cluster.powerOn(victim);
  await as("bob", "service scale ads/web 4");
  await as("alice", "service scale shop/app 3");
  const instances = await untilRunning(cluster.hosts, 11);
  t.true(instances.some(({ host }) => host === victim.name));
  await expectReach(t, ISOLATED, instances);
});

test("the rules hold, and the ingress serves IPv4 and IPv6, while every daemon is down", async (t) => {
  t.timeout(TIMEOUT_MS);
  const instances = await untilRunning(cluster.hosts, 11);
  await Promise.all(cluster.hosts.map((host) => host.sh("mesarch host stop")));
  await expectReach(t, ISOLATED, instances);
  for (const address of ["127.0.0.1", "[::1]"]) t.is(await h1.sh(`curl -sSf -H 'Host: shop.example' 'http://${address}/'`), "hello");
});
