/** Drills of an operator's own faults, on three secured hosts. The admin is on a fourth. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { ThreeHosts } from "../../support/clusters/three-hosts/cluster.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { Isolation } from "../../support/hosts/isolated-hosts.ts";
import { JournaledDisk } from "../../support/hosts/journaled-disk.ts";
import { runDrill } from "../../support/hosts/run-drill.ts";
import { eventually } from "../../support/time/eventually.ts";

/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
};
const UNHARMED = { lost: 0, killed: 0, restarted: 0, duplicated: 0 };
const Hosts = { missing: Isolation.missing ?? JournaledDisk.missing ?? missingProgram("haproxy") };

let cluster: ThreeHosts;
const reports = [];

test.before(async () => {
  if (Hosts.missing) return;
  // A host with its own disk loses unsynced writes in a power cut, and gets a new boot id.
  cluster = await ThreeHosts.start(CONFIGS, { hasIngresses: true, hostOptions: { diskMebibytes: 2_048 } });
  cluster.outside.write("/root/admin.pem", readFileSync(join(cluster.hosts[0].disk, "root/.config/mesarch/identity.pem")));
  await cluster.outside.sh("chmod 600 admin.pem");
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

async function drill(t, flags, actions, { rounds = 1, exitCode = 0 } = {}) {
  const connection = `--masters ${cluster.addresses.join()} --identity admin.pem --timeout 1min`;
  const commandLine = `mesarch drill run ${connection} --canaries 6 --hold 1s --objective 2min -o json ${flags}`;
  const { code, out, err } = await runDrill(cluster.outside, commandLine, actions, rounds);
  t.log(err);
  t.is(code, exitCode, out);
  const { apiVersion: _, ...report } = JSON.parse(out);
  t.log(`the longest wait was ${report.failover_ms.max} ms`);
  reports.unshift(report);
  return { ...report, err };
}

const hostAt = (address) => cluster.hosts.find((host) => host.address === address);

test.serial.skipIf(Hosts.missing)("a drill of a power cut holds, first of the leader's host and then of a standby's", async (t) => {
  const victim = cluster.hosts[1];
  await cluster.deploy("web", { constraints: [["hostname", "UNIQUE"]], routes: [{ host: "shop.test" }] });
  await cluster.moveLeader(victim);
  const actions = {
    async fault() {
      await victim.cutPower();
      await eventually("another leader", async () => (await cluster.admin.leader()) !== victim.address);
    },
    repair: () => cluster.powerOn(victim),
  };
  const report = await drill(t, "--name 'power of h2'", actions, { rounds: 2 });
  t.like(report, { kind: "custom", name: "power of h2", verdict: "held", tasks: { running_before: 9, ...UNHARMED } });
  t.true(report.tasks.ended_with_host > 0);
  t.true(report.results[1].tasks.running_before >= 8, "the canaries were replaced");
  t.not(report.results[0].to, report.results[0].from);
  t.true(report.failover_ms.max > 2_000, "no standby takes over before peer-silence has passed");
  t.deepEqual(report.frameworks.map(({ name, outcome }) => `${name} ${outcome}`).sort(), ["cron subscribed", "services subscribed"]);
});

test.serial.skipIf(Hosts.missing)("the ingress of a named host is not judged while its power is cut", async (t) => {
  const victim = cluster.hosts[2];
  const flags = `--hosts ${victim.name} --hold 12s --routes-of web --request-timeout 10s --max-failed 30%`;
  const { urls, verdict } = await drill(t, flags, { fault: () => victim.cutPower(), repair: () => cluster.powerOn(victim) });
  const [excused, ...others] = urls.filter(({ judged }) => judged !== undefined);
  t.deepEqual([verdict, urls.length, excused.address, others], ["held", 3, victim.address, []]);
  t.true(excused.longest_outage_ms > 12_000 && excused.judged.longest_outage_ms < excused.longest_outage_ms - 11_000);
});

test.serial.skipIf(Hosts.missing)("a drill that suspends etcd's leader holds, and measures the election", async (t) => {
  const victim = hostAt(await eventually("etcd's leader", () => cluster.admin.etcdLeader()));
  const report = await drill(t, "", {
    async fault() {
      await cluster.signal(victim, "etcd", "STOP");
      await eventually("another leader of etcd", async () => ![undefined, victim.address].includes(await cluster.admin.etcdLeader()));
    },
    repair: () => cluster.signal(victim, "etcd", "CONT"),
  });
  t.like(report, { verdict: "held", tasks: { ...UNHARMED, ended_with_host: 0 } });
  t.true(report.failover_ms.max > 1_000, "etcd stores nothing before its election timeout has passed");
});

test.serial.skipIf(Hosts.missing)("a drill that takes etcd's quorum warns first, and reports the whole outage", async (t) => {
  const signal = (name) => () => Promise.all(cluster.hosts.slice(1).map((host) => cluster.signal(host, "etcd", name)));
  const flags = `--hosts ${(await cluster.hosts[0].json("agent list")).items
    .slice(1)
    .map(({ id }) => id)
    .join()} --hold 15s --objective 10s`;
  const report = await drill(t, flags, { fault: signal("STOP"), repair: signal("CONT") }, { exitCode: 6 });
  t.regex(report.err, /^warning: this drill takes etcd's quorum/m);
  t.like(report, { verdict: "missed", tasks: UNHARMED });
  t.true(report.failover_ms.max > 14_000);
});

test.serial.skipIf(Hosts.missing)("an admin on another host reads the same reports, which contain no command", async (t) => {
  const { items } = await cluster.hosts[0].json("drill report --timeout 1min");
  t.is(items.length, 4);
  t.deepEqual(items, reports);
  t.notRegex(JSON.stringify(items), /touch/);
});
