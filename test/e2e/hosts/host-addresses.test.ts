/** Two isolated hosts that start in the wrong order, get new addresses, and stay off for too long. Each test continues from the previous one. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { readSnapshot } from "../../../src/cli/snapshot/snapshot-file.ts";
import { DEFAULT_PREFIX } from "../../../src/master/etcd/keys.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { identityText } from "../../../src/security/own-identity.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";

const AGENT_IDENTITY = "var/lib/mesarch/agent/identity.pem";

let h1: IsolatedHost, h2: IsolatedHost;
let end: (() => Promise<void>) | undefined;
let token: string;

const step = test.serial.skipIf(Isolation.missing);
const at = (number: number): string => h1.address.replace(/\d+$/, String(number));
const read = (host: IsolatedHost, path: string): string => readFileSync(join(host.disk, path), "utf8");
/** Fails if the task has ended, and has several lines if it was restarted. */
const taskProcess = (): Promise<string> => h2.sh("kill -0 $(cat /var/tmp/started); cat /var/tmp/started");

async function readdress(host: IsolatedHost, address: string): Promise<void> {
  await host.provide("ip");
  await host.sh(`ip -4 address flush dev net0; ip address add ${address}/24 dev net0`);
}

function untilResolved(server: string, address: string): Promise<boolean> {
  const script = `dns.setServers(["${server}:8053"]); dns.promises.resolve4("web.marathon.mesos").then((all) => console.log(String(all)))`;
  return eventually(`the service at ${address}`, async () => (await h2.sh(`node -e '${script}'`)) === address);
}

test.before(async () => {
  if (Isolation.missing) return;
  const site = await isolatedHosts(2);
  [h1, h2] = site.hosts;
  end = site.end;
  h1.write("/etc/mesarch/master.yaml", "warm-up: false\n");
  for (const host of site.hosts) host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:4;mem:1024\n");
});

test.after.always(() => end?.());

step("setup takes a private address, preferably that of the default route, or that in the cloud's metadata, and names the others", async (t) => {
  await h1.provide("ip");
  await h1.sh("ip link add name v0 up type veth peer name v1; ip link set v1 up; ip address add 192.0.2.1/24 dev v0");
  await h1.sh("ip route add default via 192.0.2.254");
  t.regex(await h1.sh("mesarch setup --dry-run"), new RegExp(`as h1 at ${h1.address} `));
  t.regex((await h1.run("mesarch setup --dry-run --address 192.0.2.1")).err, /192.0.2.1 is a public address/);
  await h1.sh("ip address add 192.168.9.1/24 dev v0; ip route replace default via 192.168.9.254");
  const { out, err } = await h1.run("mesarch setup --dry-run");
  t.regex(out, /as h1 at 192.168.9.1 /);
  t.true(err.includes(`${h1.address} (net0)`), err);

  const url = await h1.load(import.meta.resolve("../../support/fakes/cloud-metadata.ts")).serveMetadata("aws", { "local-ipv4": h1.address });
  const plan = await h1.sh(`mesarch setup --dry-run --cloud aws --cloud-metadata-url ${url}`);
  t.regex(plan, new RegExp(`"cloud: aws" to .*master.yaml and .*agent.yaml\n.* as h1 at ${h1.address} `));
  await h1.sh("ip link delete v0");
});

step("19.6 after setup, DNS answers another host only while it is allowed", async (t) => {
  // Without AS_TYPED, a host that lacks a firewall would also get --restrict-access off.
  token = (await h1.sh("AS_TYPED=1 mesarch setup --without cron,ingress --no-require-protection --isolate-network off")).split(" ").at(-1)!;
  const script = `const resolver = new dns.Resolver({ timeout: 1000, tries: 1 }); resolver.setServers(["${h1.address}:8053"]);
    resolver.resolve4("none.marathon.mesos", (error) => console.log(error.code))`;
  const ask = (host: IsolatedHost): Promise<string> => host.sh(`node -e '${script}'`);
  await eventually("the local response", async () => (await ask(h1)) === "ENOTFOUND");
  t.is(await ask(h2), "ETIMEOUT");
  await h1.sh(`mesarch network restrict --allow ${h2.address}`);
  await eventually("the response", async () => (await ask(h2)) === "ENOTFOUND");
  await h1.sh("mesarch network restrict --allow none");
  await eventually("the restriction", async () => (await ask(h2)) === "ETIMEOUT");
});

step("join waits for the master until its timeout", async (t) => {
  await h1.sh("mesarch host stop master");
  t.like(await h2.run(`mesarch join ${h1.address} --token ${token} --timeout 1s`), { code: 2 });
  const joining = h2.run(`mesarch join ${h1.address} --token ${token} 2> progress`);
  await eventually("the wait", () => read(h2, "root/progress").includes("for a master"));
  await h1.sh("mesarch host start master");
  t.like(await joining, { code: 0 });
});

step("an agent follows its host's address, with its certificate and the name of a running task", async (t) => {
  const cmd = "echo $$ >> /var/tmp/started; exec sleep 3600";
  h1.write("/root/web.json", JSON.stringify({ id: "web", cmd, cpus: 0.01, mem: 16, constraints: [["hostname", "IS", "h2"]] }));
  await eventually("the service", () => h1.sh("mesarch service apply web.json --wait 30s"));
  const before = await eventually("the task", taskProcess);
  await readdress(h2, at(102));
  await untilResolved(h1.address, at(102));
  await eventually("the certificate", () => new X509Certificate(loadIdentity(join(h2.disk, AGENT_IDENTITY))!.chain).checkIP(at(102)));
  t.regex(await eventually("the status", () => h2.sh("mesarch host status")), new RegExp(`running +${at(102)}:`));
  t.is(await taskProcess(), before);
});

step("after the only master's address has changed, a backup works, and nothing is set aside for a restore that cannot finish", async (t) => {
  await readdress(h1, at(101));
  await eventually("a snapshot", () => h1.sh("mesarch snapshot save backup.db"));
  for (const command of ["setup", `setup --address ${at(111)}`, "snapshot restore backup.db --new-etcd --yes"])
    t.regex((await h1.run(`mesarch ${command}`)).err, new RegExp(`error: .*\n.*--address ${at(101)}`));
  t.regex((await h1.run("mesarch host status")).err, /no longer has its address .* run mesarch setup --address auto/);
  t.is(await h1.sh("find /etc/mesarch /var/lib/mesarch -name '*.before-*'"), "");
});

step("setup moves the master with its data, also if etcd.yaml was removed", async (t) => {
  const before = await taskProcess();
  await h1.sh(`rm /etc/mesarch/etcd.yaml; mesarch setup --address ${at(101)}`);
  t.like((await eventually("the members", () => h1.json("host members"))).items, [{ peerUrl: `https://${at(101)}:6053` }]);
  await h2.sh(`mesarch join ${at(101)} --token ${token}`);
  await untilResolved(at(101), at(102));
  t.is(await taskProcess(), before);
});

async function expireCertificates(): Promise<void> {
  const { meta } = await readSnapshot(join(h1.disk, "root/backup.db"), DEFAULT_PREFIX, () => {});
  const authority = await Authority.open(meta.authorities!, read(h1, "etc/mesarch/authority.key"));
  for (const path of [AGENT_IDENTITY, "var/lib/mesarch/services/identity.pem", "root/.config/mesarch/identity.pem"]) {
    const identity = loadIdentity(join(h1.disk, path))!;
    const { request } = await makeRequest(identity.key);
    h1.write(path, identityText({ ...identity, chain: await authority.issue(request, identity.grant!, [], Date.now() - 40 * 86_400_000) }));
  }
}

step("a certificate that cannot be written does not prevent the renewal of the others", async (t) => {
  await h1.sh("mesarch host stop agent services");
  await expireCertificates();
  const { code } = await h1.run(`unshare --mount sh -c 'mount --bind -o ro /${AGENT_IDENTITY} /${AGENT_IDENTITY} && mesarch host renew'`);
  t.not(code, 0);
  t.true(loadIdentity(join(h1.disk, "var/lib/mesarch/services/identity.pem"))!.until > Date.now());
});

step("a master's host whose certificates expired while it was off replaces them when it starts", async (t) => {
  await h1.powerOff();
  await expireCertificates();
  await h1.boot();
  await h1.sh("mesarch host start");
  await untilResolved(at(101), at(102));
  await eventually("both agents", async () => (await h1.json("agent list")).items.map(({ state }) => state).join() === "confirmed,confirmed");
  t.regex(read(h1, "var/log/mesarch/master.log"), /replaced the expired certificate/);
});

step("without a quorum, setup refuses to move a master, and a restore into a new etcd accepts the new address", async (t) => {
  await h1.powerOff();
  await h1.boot();
  await readdress(h1, at(121));
  await h1.sh(`echo https://${at(102)}:6052 >> /var/lib/mesarch/master/etcd-members`);
  t.regex((await h1.run(`mesarch setup --address ${at(121)}`)).err, /would have no quorum/);
  await h1.sh(`mesarch snapshot restore backup.db --new-etcd --address ${at(121)} --yes`);
  t.regex(await eventually("the services", () => h1.sh("mesarch service list")), /web/);
});

step("a restore with --address auto takes the address from the configured cloud", async (t) => {
  const url = await h1.load(import.meta.resolve("../../support/fakes/cloud-metadata.ts")).serveMetadata("aws", { "local-ipv4": at(131) });
  h1.write("/etc/mesarch/master.yaml", `${read(h1, "etc/mesarch/master.yaml")}cloud: aws\ncloud-metadata-url: ${url}\n`);
  const { err } = await h1.run("mesarch snapshot restore backup.db --new-etcd --address auto --yes");
  t.true(err.includes(`${at(131)} is not an address of this host`), err);
});
