/**
 * Links fail between three secured hosts, and a service is updated during each fault (docs/protocol/links.md). A master must lead, one
 * problem must name the link, and each ingress must serve the service or be listed. The service `bystander` must keep its tasks.
 */
import ava from "ava";
import { listProblems } from "../../../src/core/model/problems/list.ts";
import { nextStep } from "../../../src/core/model/problems/problem.ts";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { eventually } from "../../support/time/eventually.ts";

const test = ava.serial.skipIf(AppCluster.missing);
const PAGE_BYTES = 20_000;

let cluster, h1, h2, h3, bystanders;
let version = 0;

/** Returns rules for `drop`. */
const between = (a, b, match = "") => [
  [a, `ip saddr ${b.address} ${match}`],
  [b, `ip saddr ${a.address} ${match}`],
];
const around = (host, match) => cluster.without(host).flatMap((other) => between(host, other, match));

/** Packets vanish on arrival, so their senders see no error. Each call replaces the earlier rules. */
async function drop(rules) {
  for (const host of cluster.hosts) {
    const own = rules.flatMap(([at, match]) => (at === host ? `${match} drop\n` : [])).join("");
    const chain = `chain arrival {\ntype filter hook prerouting priority -500\n${own}}`;
    host.write("/root/faults.nft", `table ip faults\ndelete table ip faults\ntable ip faults {\n${chain}\n}\n`);
    await host.sh("nft -f faults.nft");
  }
}

const service = (name) => cluster.admin.callServices("GET", `/mesarch/v1/services/${name}`);
const tasksOf = async (name) => (await cluster.admin.callServices("GET", `/v2/apps/${name}/tasks`)).tasks.map(({ id }) => id).sort();

async function problems() {
  const [status, services] = await Promise.all([cluster.admin.status(), cluster.admin.callServices("GET", "/mesarch/v1/health")]);
  return listProblems(status, { services }).problems;
}

async function deploy(name, fields) {
  version += 1;
  const definition = {
    id: name,
    cmd: `yes ${version} | head -c ${PAGE_BYTES} > /tmp/index.html; exec httpd -f -p 8000 -h /tmp`,
    cpus: 0.05,
    mem: 32,
    container: { docker: { image: "site:1" } },
    networks: [{ name: "cluster" }],
    minReadySeconds: 0,
    taskKillGracePeriodSeconds: 1,
    ...fields,
  };
  await eventually("the framework takes the definition", () => cluster.admin.callServices("PUT", "/mesarch/v1/services?force=true", definition));
  await eventually(`version ${version} of ${name}`, async () => (await service(name)).status === "running");
}

const updateWeb = (fields) => deploy("web", { instances: 3, routes: [{ host: "web.test", port: 8000 }], ...fields });

async function serves({ address }) {
  const responses = await Promise.all(Array.from({ length: 6 }, () => cluster.client.request(address, "http://web.test/")));
  return responses.every(({ status, body }) => status === 200 && body.length === PAGE_BYTES && body.startsWith(`${version}\n`));
}

/** Waits for the link's problem, and checks the others. The ingresses of the hosts in `listed` must be named, and the others must serve. */
async function expectLink(t, subject, cause, listed = []) {
  const isLink = (each) => each.kind === "link" && each.subject === subject && cause.test(each.cause);
  const isNamed = (found, { address }) => found.some((each) => each.cause.includes(`the ingress on ${address} `));
  const found = await eventually(`the problem of ${subject}`, async () => {
    const all = await problems();
    return all.some(isLink) && listed.every((host) => isNamed(all, host)) && all;
  });
  const ofHosts = found.filter(({ kind }) => ["link", "host", "master", "etcd"].includes(kind));
  t.deepEqual(ofHosts, [found.find(isLink)]);
  for (const problem of found) t.notRegex(nextStep(problem), /host start|host remove|agent gone|forget-ingress/);
  for (const host of cluster.hosts) if (!listed.includes(host)) await eventually(`the ingress on ${host.name}`, () => serves(host));
}

async function repair(t) {
  await drop([]);
  await cluster.untilComplete();
  await eventually("no failed link", async () => (await cluster.admin.status()).faults.links === undefined);
  await eventually("a healthy service", async () => (await service("web")).health.state === "healthy");
  for (const host of cluster.hosts) await eventually(`the ingress on ${host.name}`, () => serves(host));
  t.deepEqual(await tasksOf("bystander"), bystanders);
}

/** Packets then arrive with their real sizes. */
async function disableOffloading(host) {
  await host.provide("ip");
  await host.sh("ip link set net0 gso_max_segs 1");
}

ava.before(async () => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ hosts: 3, without: ["cron"], install: disableOffloading });
  [h1, h2, h3] = cluster.hosts;
  await cluster.pushImage("site:1");
  await deploy("bystander", { everyHost: true });
  bystanders = await tasksOf("bystander");
  await updateWeb();
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(JSON.stringify(await problems().catch(String), undefined, 1), await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("29.3 two hosts cannot reach each other, and one of them has the services framework", async (t) => {
  t.is(bystanders.length, 3);
  await cluster.moveFramework("services", h1);
  await cluster.moveLeader(h2);
  await cluster.moveEtcdLeader(h2);
  await drop(between(h1, h3));
  await updateWeb();
  await expectLink(t, "h1 and h3", /gets no answer on TCP .*6050.*6053.*UDP 6051/);
  await repair(t);
});

test("29.4, 29.5 a firewall blocks the tunnel of one host", async (t) => {
  await drop(around(h3, "udp dport 6051"));
  await expectLink(t, "h3", /with h1 and h2 fail: .* on UDP 6051 [^,]*h3 gets no new containers/);
  await eventually("the mark of h3", async () => (await h1.run("mesarch network list")).out.includes("most of its peers"));
  await updateWeb();
  await expectLink(t, "h3", /UDP 6051/, [h3]);
  t.like((await service("web")).health, { state: "degraded" });
  await repair(t);
});

test("29.2 only the leader cannot reach an agent", async (t) => {
  await cluster.moveEtcdLeader(h1);
  await cluster.moveLeader(h2);
  await drop(between(h2, h3));
  await updateWeb();
  await expectLink(t, "h2 and h3", /gets no answer.* on TCP .*6050.*6051/);
  await eventually("the leader that reaches all", async () => (await cluster.admin.leader()) === h1.address);
  await repair(t);
});

test("29.1 the leader's host loses large packets", async (t) => {
  await cluster.moveLeader(h2);
  await cluster.moveEtcdLeader(h2);
  await drop(around(h2, "meta length > 1300"));
  await updateWeb({ constraints: [["hostname", "UNLIKE", "h2"]] });
  await expectLink(t, "h2", /loses large packets.* on TCP .*UDP 6051/, [h2]);
  await repair(t);
});

test("doctor finds a failed link without a leader, and without any master", async (t) => {
  const findings = async () => (await h1.run("mesarch doctor --timeout 3s")).out;
  for (const host of [h2, h3]) await host.sh("mesarch host stop etcd master --yes");
  await drop(between(h2, h3, "udp dport 6051"));
  await eventually("no leader", async () => (await h1.run("mesarch status --timeout 3s")).code === 2);
  t.regex(await findings(), /the link between h2 and h3 fails: .*UDP 6051/);
  await h1.sh("mesarch host stop master --yes");
  t.regex(await findings(), new RegExp(`the link between ${h2.address} and ${h3.address} fails: .*UDP 6051`));
});
