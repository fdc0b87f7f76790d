/** The automatic backups of a cluster from `mesarch setup`, on isolated hosts. Each test continues from the previous one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";

const BACKUPS = "/var/lib/mesarch/master/backups";
const COPIES = "/var/tmp/copies";
const page = readFileSync(join(import.meta.dirname, "../../../docs/recover/cluster-state.md"), "utf8");
const SCHEDULE = /^mesarch snapshot schedule [^#\n]*/m.exec(page)![0].replace("/mnt/backups", COPIES);
let h1: IsolatedHost, h2: IsolatedHost;
let end: (() => Promise<void>) | undefined;

const step = (title: string, body: (t) => Promise<void>) => test.serial.skipIf(Isolation.missing)(`${title} (needs root and namespaces)`, body);
const taskProcesses = () => h1.sh("grep -q . /var/tmp/started; for pid in $(cat /var/tmp/started); do kill -0 $pid; echo $pid; done");

async function joinSecond(): Promise<void> {
  const token = await eventually("a token", () => h1.sh("mesarch token create master"));
  await h2.sh(`mesarch join ${h1.address} --master --without agent,services,cron,ingress --token ${token}`);
}

/** Each attempt starts a process, so this pauses between them. */
function untilStatus(code: number, pattern: RegExp): Promise<true> {
  return eventually(`a status with ${pattern}`, async () => {
    const { code: actual, out, err } = await h1.run("sleep 1; mesarch status");
    const hasOtherWarning = /^Warning +(?! |the backups)/m.test(out);
    if (!pattern.test(out) || actual !== (hasOtherWarning ? 5 : code)) throw new Error(out + err);
    return true;
  });
}

test.before(async () => {
  if (Isolation.missing) return;
  const site = await isolatedHosts(2);
  [h1, h2] = site.hosts;
  end = site.end;
  for (const host of site.hosts) {
    host.write("/etc/mesarch/master.yaml", "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 15s\n");
    host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
    // Nothing listens at this proxy, so the second master joins only if etcd and the daemons connect directly.
    const proxy = "http://127.0.0.1:1";
    await host.sh(`printf '%s\\n' https_proxy=${proxy} http_proxy=${proxy} NO_PROXY=localhost NODE_USE_ENV_PROXY=1 >> /etc/mesarch/environment`);
    host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:4;mem:1024\n");
  }
  await h1.sh("mesarch setup --without cron,ingress");
  h1.write("/root/web.json", JSON.stringify({ id: "web", cmd: "echo $$ >> /var/tmp/started; exec sleep 3600", cpus: 0.01, mem: 16 }));
  await eventually("the service", () => h1.sh("mesarch service apply web.json --wait 30s"));
  await joinSecond();
});

test.after.always(() => end?.());

step("the first master and one that joined save backups that only they can read, without any option", async (t) => {
  for (const host of [h1, h2]) {
    t.is(await eventually("a backup", () => host.sh(`stat -c '%a %U' ${BACKUPS} ${BACKUPS}/auto.*`)), "700 mesarch-master\n600 mesarch-master");
  }
  await untilStatus(0, /^Backups +of etcd: h1 \w+ ago, h2 \w+ ago; no copy command$/m);
});

step("one command turns backups on for a master of an earlier release, and the status reports a standby's failing copy", async (t) => {
  await h2.sh(`mesarch host stop master; sed -i /^backup-/d /etc/mesarch/master.yaml; rm -r ${BACKUPS}; mesarch host start master`);
  await untilStatus(0, /^Backups .*h2 off/m);
  t.regex((await h2.run("mesarch snapshot schedule --backup-dir /var/lib")).err, /the master's user cannot write to \/var\/lib\n/);
  await h2.sh(`${SCHEDULE} --backup-interval 3s`);
  await untilStatus(5, /^Warning +the backups of master h2 are failing: the copy command failed/m);
  await h2.sh(`install -d -o mesarch-master ${COPIES}`);
  await eventually("a copy", () => h2.sh("grep 'a backup was copied' /var/log/mesarch/master.log"));
  await untilStatus(0, /^Backups .*h2 \w+ ago$/m);
});

step("after the loss of etcd on all hosts, an automatic backup restores the cluster, and its task keeps running (13.2, I9)", async (t) => {
  const before = await eventually("the task", taskProcesses);
  await Promise.all([h1, h2].map((host) => host.sh("mesarch host stop etcd master; rm -r /var/lib/mesarch/etcd/member")));
  t.regex((await h2.run("mesarch snapshot schedule --backup-keep 30")).err, /master is stopped/);
  t.regex((await h2.run("mesarch host status")).out, /^master +stopped/m);
  t.regex((await h1.run("mesarch host start etcd")).err, /lost the data of its etcd member[^]*mesarch snapshot restore FILE --new-etcd/);
  h1.write("/root/backup.db", readFileSync(join(h2.disk, await h2.sh(`ls ${BACKUPS}/auto.* | tail -n 1`))));
  await h1.sh("mesarch snapshot restore backup.db --new-etcd --yes");
  await joinSecond();
  await eventually("the service", async () => /\bweb\b.* 1\/1 /.test(await h1.sh("mesarch service list")));
  await untilStatus(0, /^Masters +2\nAgents +1 registered, 1 connected, 1 confirmed/m);
  t.is(await taskProcesses(), before);
});
