/** Follows docs/network/ingress.md on isolated hosts: a master's host, an agent's host and a client. Each test continues from the previous one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ava from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";

const missing = Isolation.missing ?? missingProgram("haproxy", "keepalived", "curl");
const test = ava.serial.skipIf(missing);
const manual = readFileSync(join(import.meta.dirname, "../../../docs/network/ingress.md"), "utf8");
const SERVER = "http.createServer((_, response) => response.end(os.hostname() + ' ')).listen(process.env.PORT0)";

let h1: IsolatedHost, h2: IsolatedHost, client: IsolatedHost;
let end: (() => Promise<void>) | undefined;
let floating: string;

const until = <T>(reason: string, ask: () => Promise<T>) =>
  eventually(reason, ask).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${String(error.cause)}`)));
const haproxyOf = (host: IsolatedHost): Promise<string> => host.sh("cat /var/lib/mesarch/ingress/proxy/haproxy.pid");
const readiness = (host: IsolatedHost): Promise<string> => host.sh("curl -sS http://127.0.0.1:8089/readyz");
const untilReadiness = (host: IsolatedHost, pattern: RegExp) => until(`readiness ${pattern}`, async () => pattern.test(await readiness(host)));
const hasFloating = async (host: IsolatedHost): Promise<boolean> => (await host.sh("ip address")).includes(`${floating}/`);

/** Sends six POST requests, which must all succeed. Returns the hosts of the instances that responded. */
async function respondents(address: string): Promise<string> {
  const names = await client.sh(`curl -sS --fail --fail-early --connect-timeout 10 -d x -H 'host: web.test' 'http://${address}/[1-6]'`);
  return [...new Set(names.split(" "))].sort().join();
}

ava.before(async () => {
  if (missing) return;
  const site = await isolatedHosts(3);
  [h1, h2, client] = site.hosts;
  end = site.end;
  floating = h1.address.replace(/\d+$/, "200");
  for (const host of site.hosts) {
    await host.provide("haproxy", "keepalived", "curl", "ip");
    host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:4;mem:1024\n");
  }
  h1.write("/etc/mesarch/master.yaml", "warm-up: false\n");
});

ava.after.always(() => end?.());

test("setup warns about a port in use, and the ingress takes it later, without root", async (t) => {
  const listen = `node -e 'net.createServer().listen(80, () => fs.writeFileSync("listening", ""))' & trap "kill $!; wait" EXIT`;
  const { code, out, err } = await h1.run(`${listen}; until [ -e listening ]; do sleep 0.1; done; mesarch setup --without cron`);
  t.is(code, 0, err);
  t.regex(err, /cannot listen on port 80, because another program uses it.*\n.*http-port: PORT/);
  await h2.sh(out.trim().split("\n").at(-1)!);
  await until("readiness", () => client.sh(`curl -sS --fail http://${h1.address}:8089/readyz`));
  t.is(await h1.sh(`grep ^Uid /proc/${await haproxyOf(h1)}/status | cut -f2`), await h1.sh("id -u mesarch-ingress"));
  t.regex(await h1.sh("cat /etc/mesarch/ingress.yaml"), /^reserved-ports:\W+22\b.*\b5050\b.*\b8080\b/ms);
  t.deepEqual(JSON.parse(await h1.sh("cat /etc/mesarch/host.json")).daemons, ["etcd", "master", "agent", "services"], "earlier releases can read it");
});

test("an agent's host gets an ingress with a token, and both ingresses reach all instances", async (t) => {
  t.regex((await h2.run("mesarch host add-ingress")).err, /needs a token for mesarch-ingress\n.*mesarch token create/);
  const token = await until("a token", () => h1.sh(/^mesarch token create [^#]*/m.exec(manual)![0]));
  await h2.sh(`mesarch host add-ingress --token ${token}`);
  t.regex(await h2.sh("mesarch host status"), /ingress +running/);
  const placement = { instances: 2, cpus: 0.1, constraints: [["hostname", "UNIQUE"]] };
  h1.write("/root/web.json", JSON.stringify({ id: "web", args: ["/run/bin/node", "-e", SERVER], routes: [{ host: "web.test" }], ...placement }));
  await until("the service", () => h1.sh("mesarch service apply web.json"));
  for (const { address } of [h1, h2]) await until("both instances", async () => (await respondents(address)) === "h1,h2");
});

test("an ingress is not ready while its host has no route to any instance", async (t) => {
  const rule = "prohibit to 0.0.0.0/0 ipproto 6 dport 31000-32000 pref 1";
  // The rule for the host's own addresses must come after the new one.
  await h2.sh(`ip rule add pref 2 table local && ip rule del pref 0 && ip rule add ${rule}`);
  await untilReadiness(h2, /^not ready: no instance can be reached/);
  t.is(await readiness(h1), "ok");
  await h2.sh(`ip rule del ${rule}`);
  await untilReadiness(h2, /^ok$/);
});

test("HAProxy serves while all daemons are stopped, and is adopted again", async (t) => {
  const before = await haproxyOf(h2);
  for (const host of [h1, h2]) await host.sh("mesarch host stop");
  for (const { address } of [h1, h2]) t.is(await respondents(address), "h1,h2");
  await h2.sh("mesarch host start ingress");
  await until("the adoption", () => h2.sh("grep 'adopted the running HAProxy' /var/log/mesarch/ingress.log"));
  t.is(await haproxyOf(h2), before);
});

test("the manual's floating address leaves a host whose HAProxy has stopped", async (t) => {
  const recipe = /^```keepalived\n(.*?)^```/ms.exec(manual)![1]!;
  for (const host of [h2, h1]) {
    const device = (await host.sh(`ip -o address show to ${host.address}`)).split(/\s+/)[1]!;
    const curl = await host.sh("command -v curl");
    host.write("/etc/keepalived/keepalived.conf", recipe.replace("eth0", device).replace("192.0.2.100", floating).replace("/usr/bin/curl", curl));
    await host.sh("keepalived --dont-fork --vrrp --log-console > keepalived.log 2>&1 &");
    if (host === h2) await until("the address on h2", () => hasFloating(h2));
  }
  await h2.sh("mesarch host stop --disable ingress");
  await until("the address on h1", async () => (await hasFloating(h1)) && !(await hasFloating(h2)));
  t.is(await until("a response", () => respondents(floating)), "h1,h2");
});

test("without a master, an ingress starts from its saved table, and no new request fails when an instance's host loses power", async (t) => {
  await h2.sh("mesarch host start ingress");
  t.is(await respondents(h2.address), "h1,h2");
  await untilReadiness(h2, /^ok$/);
  await h1.cutPower();
  t.is(await respondents(h2.address), "h2");
  await until("the address on h2", () => hasFloating(h2));
  t.is(await until("a response", () => respondents(floating)), "h2");
});

test("the ingress of a removed host is not ready, also after a restart without masters", async (t) => {
  await h1.boot();
  await h1.provide("haproxy", "curl");
  await h1.sh("mesarch host start");
  await until("the removal", () => h1.sh("mesarch agent gone h2 --yes"));
  await untilReadiness(h2, /^not ready: the agent of this host was removed/);
  await untilReadiness(h1, /^ok$/);
  await h1.sh("mesarch host stop");
  await h2.sh("mesarch host stop --disable ingress && mesarch host start ingress");
  await untilReadiness(h2, /^not ready: the agent of this host was removed/);
  t.is(await readiness(h1), "ok");
});

test("an agent's host removes its ingress with its keys, and may repeat that", async (t) => {
  await h2.sh("mesarch host remove-ingress && mesarch host remove-ingress");
  await t.throwsAsync(respondents(h2.address), { message: /exited with 7/ });
  t.deepEqual((await h2.run("mesarch host status")).out.match(/^[a-z]+/gm), ["agent"]);
  t.is(await h2.sh("find /var/lib/mesarch/ingress -name '*.pem' -o -name table.jsonl"), "");
});
