/** The replacement of the CA in one sitting, on three masters' hosts and an agent's host that `setup` and `join` have secured. */
import test from "ava";
import { Authority } from "../../../src/security/authority.ts";
import { WEB_SERVER } from "../../support/clusters/three-hosts/cluster.ts";
import { HostCluster } from "../../support/clusters/three-hosts/host-cluster.ts";
import { Isolation, isolatedHosts } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
  agent: "cgroups: off\nresources: cpus:4;mem:4096\n",
};
const INTERVAL_MS = 200;

class FourHosts extends HostCluster {
  static async start() {
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new FourHosts(await isolatedHosts(5), 3));
    await cluster.setUp(CONFIGS);
    onFailure.move();
    return cluster;
  }

  protected override async prepare(host) {
    await host.provide("haproxy");
  }
}

let cluster: FourHosts;

test.before(async () => {
  if (!Isolation.missing) cluster = await FourHosts.start();
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const tasks = async () => (await cluster.admin.callServices("GET", "/v2/tasks")).tasks.map(({ id }) => id).toSorted();

/** Calls the API of services until the returned function is called, which resolves to the errors. */
function keepCallingApi() {
  let isRunning = true;
  const errors = [];
  const calling = (async () => {
    while (isRunning)
      await Promise.all([tasks().catch((error) => errors.push(error.message)), new Promise((next) => setTimeout(next, 2 * INTERVAL_MS))]);
    return errors;
  })();
  return () => ((isRunning = false), calling);
}

test.serial.skipIf(Isolation.missing)("1.10: the CA is replaced under traffic and through a failover, and a host that is off is named", async (t) => {
  const [h1, h2, h3, h4] = cluster.hosts;
  const ingresses = [h1, h2, h3].map(({ address }) => address);
  const client = cluster.outside.load(import.meta.resolve("../../support/clusters/three-hosts/steady-client.ts"));
  await h4.cutPower();
  const web = {
    id: "web",
    args: ["/run/bin/node", "-e", WEB_SERVER],
    instances: 2,
    cpus: 0.1,
    mem: 128,
    rebalance: false,
    constraints: [["hostname", "UNLIKE", "h4"]],
    healthChecks: [{ path: "/", intervalSeconds: 2, timeoutSeconds: 60 }],
    routes: [{ host: "web.test" }],
  };
  await eventually("the definition", () => cluster.admin.callServices("PUT", "/mesarch/v1/services?force=true", web));
  await eventually("the deployment", async () => (await cluster.admin.callServices("GET", "/v2/deployments")).length === 0);
  for (const ingress of ingresses) await eventually(`the route on ${ingress}`, async () => (await client.send(ingress, "web.test")) === "200");
  await cluster.moveLeader(h2);
  await h1.sh("mesarch token create operator night-shift");
  const before = await tasks();
  await client.start(ingresses, "web.test", INTERVAL_MS);
  const stopCalling = keepCallingApi();

  // A daemon that cannot save its new certificate keeps the wait open, however long the failover takes.
  const pinned = "/var/lib/mesarch/ingress/identity.pem";
  await h3.sh(`mount --bind ${pinned} ${pinned}`);
  t.log(await h1.sh("mesarch authority replace 2>&1"));
  const old = async () => (await h1.json("identity list")).items.filter(({ ca }) => ca === "old");
  t.true((await old()).some(({ hostname }) => hostname === "h4"));
  const forgetting = h1.run("mesarch authority forget > forget.log 2>&1");
  await eventually("the wait has begun", () => h1.sh("grep 'waiting for renewals' forget.log"));
  await cluster.signal(h2, "master", "KILL");
  await eventually("another leader", async () => (await cluster.admin.leader()) !== h2.address);
  await h3.sh(`umount ${pinned}`);
  const { code } = await forgetting;
  const output = await h1.sh("cat forget.log");
  t.log(output);
  t.is(code, 0);
  t.deepEqual(output.match(/^ {2}(agent|framework|viewer) .*/gm), ["  agent on h4"]);
  t.regex(output, /including .*\d agent tokens.*1 operator token/);

  const files = "/var/lib/mesarch/agent/identity.pem /var/lib/mesarch/services/identity.pem /var/lib/mesarch/cron/identity.pem " + pinned;
  for (const host of [h1, h2, h3]) {
    const counts = () => host.sh(`grep -hc 'BEGIN CERTIFICATE' ${files}`);
    await eventually(`the daemons of ${host.name} trust only the new CA`, async () => (await counts()) === "2\n2\n2\n2");
  }
  await eventually("all masters and the three agents", async () => {
    const { masters, agentsConfirmed } = await cluster.admin.status();
    return masters === 3 && agentsConfirmed >= 3;
  });
  await h1.sh("mesarch run --timeout 2m -- true; mesarch cron add job --schedule '0 0 1 1 *' --timeout 2m -- true");
  // A new route shows that every ingress still follows the routing table.
  await cluster.admin.callServices("PUT", "/mesarch/v1/services?force=true", { ...web, id: "new", instances: 1, routes: [{ host: "new.test" }] });
  for (const ingress of ingresses) await eventually(`the new route on ${ingress}`, async () => (await client.send(ingress, "new.test")) === "200");

  const outcomes = await client.stop();
  t.log(`${outcomes.length} requests`);
  t.deepEqual([...new Set(outcomes)], ["200"]);
  t.deepEqual(await stopCalling(), []);
  t.deepEqual(
    (await tasks()).filter((id) => id.startsWith("web")),
    before,
  );
});

test.serial.skipIf(Isolation.missing)("1.10: a host and a login that were locked out are told the cause, and the repair works", async (t) => {
  const [h1, , h3, h4] = cluster.hosts;
  const { out } = await h3.run("mesarch doctor --timeout 3s");
  t.regex(out, /the cluster's CA was replaced.*\n.*repeat mesarch setup/);
  t.notRegex(out, /snapshot restore/);
  await h3.sh("mesarch setup; mesarch identity list");

  await h4.boot();
  await h4.run("mesarch host start");
  const warning = await eventually("the agent's warning", () => h4.sh("grep -m1 'CA was replaced' /var/log/mesarch/agent.log"));
  t.regex(warning, /repeat mesarch join with a new token/);
  const other = await Authority.open(await Authority.next(undefined, "key", Date.now()), "key");
  const foreign = await other.token({ kind: "agent", principal: "" }, 3_600_000, Date.now(), undefined, "another-cluster");
  t.regex((await h4.run(`mesarch join ${h1.address} --token ${foreign}`)).err, /this host has an agent of another cluster/);
  const agentIds = async () => (await h1.json("identity list")).items.flatMap(({ agentId }) => agentId ?? []);
  const before = await agentIds();
  await h4.sh(`mesarch join ${h1.address} --token ${await h1.sh("mesarch token create agent")} --timeout 2m`);
  await cluster.untilComplete();
  t.deepEqual(await agentIds(), before);
});
