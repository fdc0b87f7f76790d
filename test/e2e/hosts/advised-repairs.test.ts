/** Carries out the repairs that messages advise, as they are printed, on three masters' hosts. Each test continues from the previous one. */
import { closeSync, globSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { readSnapshot } from "../../../src/cli/snapshot/snapshot-file.ts";
import { DEFAULT_PREFIX } from "../../../src/master/etcd/keys.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { issueEtcdCertificate } from "../../../src/security/etcd-authority.ts";
import { identityText } from "../../../src/security/own-identity.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

const DAY_MS = 86_400_000;
const CERTIFICATE = "/var/lib/mesarch/certificates/etcd.pem";
const DISCARDS_STATE = /(snapshot|registry) restore/;

let hosts: IsolatedHost[], h1: IsolatedHost, h2: IsolatedHost, h3: IsolatedHost;
let end: (() => Promise<void>) | undefined;

const read = (host: IsolatedHost, path: string): string => readFileSync(join(host.disk, path), "utf8");
const until = <T>(reason: string, ask: () => Promise<T>) =>
  eventually(reason, ask).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${String(error.cause)}`)));
const newToken = (): Promise<string> => until("a token", () => h1.sh("mesarch token create master"));

/** Returns the shell blocks of a section of the manual. */
function recipes(page: string, heading: string): string[] {
  const text = readFileSync(join(import.meta.dirname, `../../../docs/${page}.md`), "utf8");
  const section = text.split(/^#{2,3} /m).find((each) => each.startsWith(heading))!;
  return [...section.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block);
}

function untilWhole(): Promise<true> {
  return until("three masters, members and agents", async () => {
    const { masters, agentsConfirmed } = JSON.parse((await h1.run("mesarch status -o json --timeout 5s")).out).status;
    const voters = (await h1.json("host members")).items.filter(({ state }) => /leader|follower/.test(state));
    return masters === 3 && agentsConfirmed === 3 && voters.length === 3;
  });
}

/** Runs each indented command on the host that its comment names. */
async function follow(advice: string): Promise<number> {
  const steps = [...advice.matchAll(/^ {2}(mesarch .*?) {2}# on ([^;\n]+)/gm)];
  let token = "";
  for (const [, command, place] of steps) {
    const host = hosts.find(({ name, address }) => [name, address].includes(place))!;
    token = await host.sh(command.replace("TOKEN", token));
  }
  return steps.length;
}

/** The certificate that a master renews during a boot with a wrong date. */
async function dateCertificateAhead(host: IsolatedHost): Promise<void> {
  const authority = { certificate: read(host, "etc/mesarch/etcd/ca.pem"), key: read(host, "etc/mesarch/etcd/ca.key") };
  const subject = { name: host.name, hosts: [host.address], key: read(host, "etc/mesarch/etcd/member.key") };
  host.write(CERTIFICATE, await issueEtcdCertificate(authority, subject, Date.now() + 400 * DAY_MS));
}

/** Root's login, as `host renew` replaces it during such a boot. */
async function dateLoginAhead(host: IsolatedHost): Promise<void> {
  await until("a snapshot", () => h1.sh("mesarch snapshot save authority.db --force"));
  const { meta } = await readSnapshot(join(h1.disk, "root/authority.db"), DEFAULT_PREFIX);
  const authority = await Authority.open(meta.authorities, read(h1, "etc/mesarch/authority.key"));
  const { key, request } = await makeRequest();
  const chain = await authority.issue(request, { kind: "admin", principal: "admin" }, [], Date.now() + 400 * DAY_MS);
  host.write("/root/.config/mesarch/identity.pem", identityText({ key, chain, authorities: authority.trusted }));
}

function overwrite(path: string, position: number, length: number): void {
  const file = openSync(path, "r+");
  writeSync(file, Buffer.alloc(length, "U"), 0, length, position);
  closeSync(file);
}

function step(title: string, body: (t) => Promise<void>): void {
  test.serial.skipIf(Isolation.missing)(`${title} (needs root and namespaces)`, async (t) => {
    await body(t);
  });
}

test.before(async () => {
  if (Isolation.missing) return;
  ({ hosts, end } = await isolatedHosts(3));
  [h1, h2, h3] = hosts;
  for (const host of hosts) {
    host.write("/etc/mesarch/master.yaml", "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\n");
    host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
    host.write("/etc/mesarch/agent.yaml", "cgroups: off\nreserve-disk: off\nresources: cpus:4;mem:1024;disk:1024\n");
  }
  await h1.sh("mesarch setup --without ingress");
  const token = await newToken();
  for (const host of [h2, h3]) await host.sh(`mesarch join ${h1.address} --master --token ${token} --without ingress,services,cron`);
});

test.after.always(() => end?.());

step("a certificate from the future is not taken for a lost quorum, and setup replaces it", async (t) => {
  await dateLoginAhead(h3);
  await h3.powerOff();
  await dateCertificateAhead(h3);
  await h3.boot();
  const started = await h3.run("mesarch host start");
  t.is(started.code, 0);
  const [, repair] = /not valid yet.* run (mesarch setup)\./.exec(started.err)!;
  const { err } = await h3.run("mesarch host members");
  t.regex(err, /A certificate is refused, so etcd may well have its quorum.* run mesarch setup/);
  t.notRegex(err, /lost for good/);
  t.regex(await h3.sh(`${repair} 2>&1`), /replacing this host's certificate/);
  await untilWhole();
});

step("setup and join show the error of a damaged log, and their commands replace the member", async (t) => {
  await h3.powerOff();
  overwrite(globSync(join(h3.disk, "var/lib/mesarch/etcd/member/wal/*.wal"))[0], 2_000, 64);
  await h3.boot();
  const joined = await h3.run(`mesarch join ${h1.address} --master --token ${await newToken()}`);
  const { err } = await h3.run("mesarch setup");
  for (const output of [joined.err, err]) {
    t.regex(output, /etcd keeps exiting\. Its last error is: [^]*mesarch host remove h3 --yes/);
    t.notRegex(output, /\.go:\d+/);
  }
  t.is((await h1.json("host members")).items.length, 3, "nothing is replaced unasked");
  t.is(await follow(err), 3);
  await untilWhole();
});

step("the same commands replace a member whose database is damaged", async (t) => {
  await h3.powerOff();
  overwrite(join(h3.disk, "var/lib/mesarch/etcd/member/snap/db"), 8_192, 32_768);
  await h3.boot();
  const { err } = await h3.run("mesarch setup");
  t.regex(err, /etcd keeps exiting\. Its last error is: /);
  t.is(await follow(err), 3);
  await untilWhole();
});

step("authority forget names the hosts on which root's login has ended, and the repair", async (t) => {
  const output = await h1.sh("mesarch authority replace; mesarch authority forget 2>&1");
  const [, names, repair] = /Root's login on (.*) has ended.*\n {2}(mesarch .*)/.exec(output)!;
  t.is(names, "h2, h3");
  for (const host of [h2, h3]) t.regex(await host.sh(`${repair} > /dev/null; mesarch identity list`), /admin/);
});

step("after the manual's shutdown of all hosts, status names those that it waits for, and a volume continues where it was", async (t) => {
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 8 } }] };
  const cmd = "echo start >> data/starts; cp data/starts /var/tmp/starts; exec sleep 3600";
  h1.write("/root/db.json", JSON.stringify({ id: "db", cmd, cpus: 0.01, mem: 16, container, constraints: [["hostname", "IS", "h3"]] }));
  await until("the service", () => h1.sh("mesarch service apply db.json --wait 30s"));
  const [stop, start] = recipes("cluster/maintenance", "Shut down all hosts");
  await h1.sh(stop);
  await Promise.all(hosts.map((host) => host.powerOff()));

  // These daemons are the ones that systemd would still start.
  const boot = (host: IsolatedHost): Promise<string> => host.boot().then(() => host.sh("mesarch host start etcd master agent"));
  await boot(h1);
  const { code, err } = await h1.run("mesarch status --timeout 2s");
  t.is(code, 2);
  t.regex(err, new RegExp(`etcd waits for (${h2.address} and ${h3.address}|${h3.address} and ${h2.address})\\. Start .* lost for good`));
  t.notRegex(err, DISCARDS_STATE);

  await Promise.all([h2, h3].map(boot));
  await untilWhole();
  await h1.sh(start);
  t.true(await until("the second start", async () => read(h3, "var/tmp/starts") === "start\nstart\n"));
});

step("a member that was restarted without a quorum gives its data to the manual's restore", async (t) => {
  await until("a write", () => h1.sh("mesarch weight set ads 7"));
  const ownMember = "--config /etc/mesarch/master.yaml --etcd-members-file /dev/null";
  await until("its copy on h1", () => h1.sh(`mesarch snapshot save check.db --force ${ownMember}`));
  await h1.sh("mesarch host stop master etcd");
  await Promise.all(hosts.map((host) => host.powerOff()));
  await h1.boot();
  await h1.sh("mesarch host start");
  const [restore, unblock] = recipes("recover/cluster-state", "Restore after the loss of the quorum");
  await h1.sh(`${unblock}\n${restore}`.replaceAll("FILE", "state.db"));
  t.regex(await until("the weights", () => h1.sh("mesarch weight list")), /ads +7/);
  t.notRegex(read(h1, "etc/mesarch/etcd.yaml"), /force-new-cluster/);
});

step("13.2: old masters that return say how to join the restored cluster, and registry restore refuses", async (t) => {
  await until("a later change", () => h1.sh("mesarch weight set ads 9"));
  await h2.boot();
  await h2.sh("mesarch host start");
  t.regex((await h2.run("mesarch host members")).err, new RegExp(`The etcd on ${h1.address} has another CA.* To join the restored cluster`));

  await h3.boot();
  await h3.sh("mesarch host start");
  const log = (): string => [h2, h3].map((host) => read(host, "var/log/mesarch/master.log")).join("");
  const advice = await until("the advice", async () => /the cluster was restored elsewhere.*/.exec(log())?.[0]);
  t.notRegex(advice, DISCARDS_STATE);
  t.regex((await h2.run("mesarch setup --timeout 5s")).err, /\n.*To join the restored cluster.*\n$/);
  for (const host of [h2, h3]) await host.sh("mesarch host stop master");
  const refused = await h2.run("mesarch registry restore --yes");
  t.is(refused.code, 1);
  t.regex(refused.err, new RegExp(`the master h1 at ${h1.address}:6050 has a later generation`));

  const [create, rejoin] = [...advice.matchAll(/`(mesarch [^`]+)`/g)].map(([, command]) => command);
  const token = await h1.sh(create);
  for (const host of [h2, h3]) await host.sh(rejoin.replace("HOST", h1.address).replace("TOKEN", token));
  await untilWhole();
  t.regex(await until("the weights", () => h3.sh("mesarch weight list")), /ads +9/);
});
