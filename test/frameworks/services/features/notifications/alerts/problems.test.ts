/** Which states of services, hosts, masters and jobs are problems. */
import test from "ava";
import { failingJobs } from "../../../../../../src/frameworks/cron/failure-reports.ts";
import { factsOf } from "../../../../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { findClusterProblems } from "../../../../../../src/frameworks/services/features/notifications/alerts/cluster-problems.ts";
import { Findings } from "../../../../../../src/frameworks/services/features/notifications/alerts/problem.ts";
import { findServiceProblems } from "../../../../../../src/frameworks/services/features/notifications/alerts/service-problems.ts";
import { failingJobRoutes } from "../../../../../../src/frameworks/services/features/notifications/failing-jobs.ts";
import { remove, restart } from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";
import { SilentCluster } from "../../../silent-cluster.ts";

function check(cluster, change = (view) => view) {
  const findings = new Findings();
  const { machine, now } = cluster;
  machine.command(now, (state) => {
    for (const id of state.services.keys()) {
      const facts = factsOf(state, machine.queries, id);
      findServiceProblems(findings, { ...facts, view: change(facts.view) }, new Map(), now);
    }
  });
  findings.sources.add("services");
  return findings;
}

const titlesOf = ({ problems }) => Array.from(problems.values(), ({ title }) => title);

function deployed(fields = {}) {
  const cluster = new SilentCluster();
  cluster.apply(fields);
  cluster.run(20_000);
  return cluster;
}

test("a deployment, an update, a restart and a removal are no problem at any step", (t) => {
  const cluster = new SilentCluster();
  const seen = [];
  const commands = [
    () => cluster.apply({ instances: 2 }),
    () => cluster.apply({ instances: 2, cmd: "other" }),
    () => cluster.command((state) => restart(state, "/web", {})),
    () => cluster.command((state) => remove(state, "/web", {})),
  ];
  for (const command of commands) {
    command();
    for (let i = 0; i < 160; i++) {
      cluster.run(250);
      seen.push(...titlesOf(check(cluster)));
    }
  }
  t.deepEqual(seen, []);
  t.deepEqual(cluster.machine.queries.serviceIds(), []);
});

test("a new version that crashes is a failed rollout, and no outage while the earlier one serves", (t) => {
  const cluster = deployed();
  cluster.apply({ cmd: "crash" });
  const seen = new Set();
  for (let i = 0; i < 130; i++) {
    cluster.run(5_000);
    for (const title of titlesOf(check(cluster))) seen.add(title);
  }
  t.deepEqual([...seen], ["The rollout of /web has failed"]);
});

test("a crash loop is a problem that no host explains", (t) => {
  const cluster = deployed();
  for (let i = 0; i < 3; i++) {
    cluster.crash(cluster.liveTasks()[0]);
    cluster.run(6_000);
  }
  t.like(check(cluster).problems.get("service//web"), {
    title: "Service /web is failing",
    isCrashLoop: true,
    failsByItself: true,
    hosts: { length: 0 },
  });
});

test("a service that is down names its host, and so does one that depends on it", (t) => {
  const cluster = deployed({ id: "db", unreachableStrategy: "disabled" });
  cluster.apply({ dependencies: ["/db"] });
  cluster.run(20_000);
  const [{ agentId, host }] = cluster.instances("/db");
  cluster.cutOff(agentId);
  const { problems } = check(cluster, (view) => (view.id === "/web" ? { ...view, health: { state: "failing", reason: "no database" } } : view));
  t.like(problems.get("service//db"), { title: "Service /db is down", hosts: [host] });
  t.deepEqual(problems.get("service//web").hosts, [host]);
});

test("a service is unknown until a new term has confirmed its instances", (t) => {
  const cluster = deployed();
  const key = { key: "service//web", source: "services" };
  cluster.takeOver();
  t.deepEqual([titlesOf(check(cluster)), check(cluster).isAbsent(key)], [[], false]);
  cluster.run(1_000);
  t.true(check(cluster).isAbsent(key));
});

test("old copies and backups and expiring certificates are problems, but first ones that are on their way are not", (t) => {
  const cluster = deployed({ container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] } });
  const withVolumes = (copy, backup, code) => (view) => ({
    ...view,
    app: { ...view.app, durability: { copies: 1 } },
    copies: [{ index: 0, host: "a", hostState: "up", copies: [{ host: "b", state: copy }] }],
    volumeBackups: [{ index: 0, state: backup }],
    routes: [{ url: "https://shop.example:8443/api", problem: { code, message: "soon" } }],
  });
  const findings = check(cluster, withVolumes("old", "old", "certificate_expiring"));
  t.deepEqual(titlesOf(findings), [
    "The backup of /web is overdue",
    "The copy of /web is overdue",
    "The certificate of shop.example needs attention",
  ]);
  t.deepEqual(findings.problems.get("copy//web").hosts, ["a", "b"]);
  t.deepEqual(titlesOf(check(cluster, withVolumes("missing", "missing", "certificate_pending"))), []);
});

const agent = (name, more = {}, standing = "in") => ({
  id: `id-${name}`,
  confirmed: false,
  record: { info: { hostname: name }, address: `${name}.example:6051`, standing: { $case: standing } },
  ...more,
});

function checkCluster({ status = {}, incidents = [], ...view }) {
  const findings = new Findings();
  const all = {
    status: { leader: "m1", warnings: [], agentsIn: 1, agentsConfirmed: 1, ...status },
    masters: [],
    agents: [],
    agentsOn: () => [],
    ...view,
  };
  findClusterProblems(findings, all, new Map(incidents.map((each) => [each.key, each])));
  return findings;
}

test("a host is lost if it is silent or unreachable, unless it is in maintenance or has a new agent", (t) => {
  const agents = [
    agent("silent", { silence: "silent" }),
    agent("unreachable", {}, "unreachableAt"),
    agent("restarting"),
    agent("drained", { silence: "silent", drainState: "drained" }),
    agent("down", { machineState: "down" }, "unreachableAt"),
    agent("reinstalled", {}, "unreachableAt"),
  ];
  const findings = checkCluster({ agents, agentsOn: (name) => (name === "reinstalled" ? ["new"] : []) });
  t.deepEqual(titlesOf(findings), ["Host silent is lost", "Host unreachable is lost"]);
  t.false(findings.isAbsent({ key: "host/restarting", source: "hosts" }));
  t.false(checkCluster({ isPartial: true }).isAbsent({ key: "host/other", source: "hosts" }));
});

test("a host with a failed disk, and one that takes no new tasks, are notified with their causes (5.9)", (t) => {
  const agents = [agent("a", { confirmed: true, silence: "diskFailed", fault: "the disk of /work hangs" })];
  const faults = { warnings: [], lostHosts: [], disks: [], stoppedMembers: [], impairedHosts: [{ name: "b", cause: "it has no descriptors" }] };
  const { problems } = checkCluster({ agents, status: { faults } });
  t.is(problems.get("host/a").message, "a counts as lost, because the disk of /work hangs");
  t.is(problems.get("impairment/b").message, "b gets no new tasks, because it has no descriptors");
});

test("a missing master names its host, and has not returned just because a leader does not know it", (t) => {
  const missingMasters = { masters: [{ name: "m2", address: "b.example" }], isComplete: true };
  const found = checkCluster({ status: { missingMasters, overview: { warnings: [], etcd: [] } }, agents: [agent("b")] }).problems.get(
    "master/b.example",
  );
  t.like(found, { title: "Master m2 is missing", hosts: ["b"] });
  const later = (status, masters = []) => checkCluster({ status, masters, incidents: [found] });
  t.false(later({}).isAbsent(found));
  t.false(later({ missingMasters: { masters: [], isComplete: false } }).isAbsent(found));
  t.true(later({}, [{ address: "b.example:6050" }]).isAbsent(found));
  t.true(later({ missingMasters: { masters: [], isComplete: true } }).removed.has(found.key));
});

test("the cluster's backups and certificates are problems, which another leader cannot end", (t) => {
  const missingMasters = { masters: [] };
  const warnings = ["masterCertificate", "agentCertificates", "other"].map((kind) => ({ kind, message: "soon" }));
  const backups = { masters: [{ master: "m1", state: "failing", problem: "the disk is full" }] };
  const findings = checkCluster({ status: { missingMasters, backups, overview: { warnings } } });
  t.deepEqual(titlesOf(findings), ["The backups of etcd on m1 are failing", "A certificate of master m1 expires", "Certificates of agents expire"]);
  const incidents = [...findings.problems.values()];
  const later = checkCluster({ status: { missingMasters, leader: "m2" }, incidents });
  t.deepEqual(
    incidents.map((each) => later.isAbsent(each)),
    [false, false, true],
  );
});

test("a filling disk has not recovered while its agent or master is disconnected, or the leader reports no disks", (t) => {
  const faults = { warnings: [], lostHosts: [], disks: [], unlistedDisks: 0, stoppedMembers: [] };
  const status = { faults, missingMasters: { masters: [] }, storeQuotaBytes: 0 };
  const disks = [{ host: "b", path: "/", usedPercent: 95, inodesPercent: 0, freeBytes: 2 ** 30 }];
  const incidents = [...checkCluster({ status: { ...status, faults: { ...faults, disks } } }).problems.values()];
  t.like(incidents, [{ title: "The disk / on b is almost full" }]);
  const hasEnded = (change, agents = []) => checkCluster({ status: { ...status, ...change }, agents, incidents }).isAbsent(incidents[0]);
  t.true(hasEnded({}));
  t.false(hasEnded({}, [agent("b")]));
  t.false(hasEnded({ missingMasters: { masters: [{ name: "b", address: "b.example" }] } }));
  t.false(hasEnded({ faults: undefined }));
  t.false(hasEnded({ faults: { ...faults, unlistedDisks: 1 } }));
});

test("owners with many failing jobs leave room in cron's report for another", async (t) => {
  const names = [...Array.from({ length: 1_200 }, (_, i) => `owner${Math.floor(i / 100)} ${i}`), "new job"];
  const view = (name) => ({ health: { state: "failing", reason: "r" }, owner: { principal: name.split(" ")[0] } });
  t.true((await failingJobs({ names: () => names, view }, new Set(), new ManualClock())).some(({ name }) => name === "new job"));
});

test("cron reports a bounded number of failing jobs for each owner, and always those with an incident", async (t) => {
  const job = (name, state, principal = "eve") => [name, { health: { state, reason: "r" }, owner: { principal }, errorsSinceLastSuccess: 1 }];
  const views = new Map([
    ...Array.from({ length: 300 }, (_, i) => job(`eve${i}`, "failing")),
    ...["failing", "waiting", "suspended", "degraded"].map((state) => job(state, state, "bob")),
  ]);
  const jobs = { names: () => [...views.keys()], view: (name) => views.get(name) };
  const names = (await failingJobs(jobs, new Set(["eve299", "waiting", "suspended", "removed"]), new ManualClock())).map(({ name }) => name);
  t.is(names.length, 102);
  t.deepEqual(
    names.filter((name) => name === "eve299" || !name.startsWith("eve")),
    ["eve299", "failing", "waiting"],
  );
});

test("only cron may read or report the failing jobs", async (t) => {
  const context = { cronPrincipal: async () => "cron", jobReports: { request: () => t.fail(), receive: () => t.fail() } };
  const user = { principal: "alice", may: async () => [true] };
  for (const handle of Object.values(failingJobRoutes)) {
    await t.throwsAsync(handle(context, { user, headers: { "sec-mesarch-client": "cron" } }), { code: "refused" });
  }
});
