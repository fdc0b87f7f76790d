/** Tenants and operators of a cluster that `mesarch setup` created, on isolated hosts. Each test continues from the previous one. */
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";

const LONG_NAME = "Payments.Department@example.org";
let h1: IsolatedHost, h2: IsolatedHost, h3: IsolatedHost;
let end: (() => Promise<void>) | undefined;
let task: string;

const step = (title: string, body: (t) => Promise<void>) => test.serial.skipIf(Isolation.missing)(`${title} (needs root and namespaces)`, body);
const as = (name: string, command: string): string => `MESARCH_IDENTITY=/root/${name}.pem mesarch ${command}`;
const logIn = (kind: string, name: string) => h1.run(`mesarch token create ${kind} ${name} | ${as(name, "login")}`);
const optionsOf = (host: IsolatedHost) => host.sh("grep -h -e separate-users -e operator-exec /etc/mesarch/*.yaml || true");
const findings = async () =>
  JSON.parse((await h1.run("mesarch doctor -o json")).out).items.filter(({ check }) => ["tenant-users", "master-keys"].includes(check));

async function join(host: IsolatedHost, kind: string): Promise<string> {
  const flags = kind === "master" ? "--master --without services,cron" : "";
  return host.sh(`mesarch join ${h1.address} ${flags} --token ${await h1.sh(`mesarch token create ${kind}`)} 2>&1`);
}

test.before(async () => {
  if (Isolation.missing) return;
  const site = await isolatedHosts(3);
  [h1, h2, h3] = site.hosts;
  end = site.end;
  for (const host of site.hosts) {
    host.write("/etc/mesarch/master.yaml", "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 15s\n");
    host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
    host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:4;mem:1024\n");
  }
});

test.after.always(() => end?.());

step("setup and join refuse a host without the packages for isolation and private ports, and change nothing", async (t) => {
  const files = (host) => host.sh("find /etc /var /root -type f | sort | xargs cksum");
  const [before, beforeJoin] = [await files(h1), await files(h2)];
  const setup = await h1.run("AS_TYPED=1 mesarch setup");
  t.regex(setup.err, /apt install iptables nftables\n.*--restrict-access off --isolate-network off/);
  t.deepEqual([setup.code, await files(h1)], [4, before]);

  await h1.sh("AS_TYPED=1 mesarch setup --restrict-access off --isolate-network off");
  const joinAsTyped = async (kind, flag) =>
    h2.run(`AS_TYPED=1 mesarch join ${h1.address} ${flag} --token ${await h1.sh(`mesarch token create ${kind}`)}`);
  t.like(await joinAsTyped("agent", "--dry-run"), { code: 0 });
  await h1.sh("mesarch network restrict");
  for (const { code, err } of [await joinAsTyped("agent", ""), await joinAsTyped("master", "--master")]) {
    t.regex(err, /apt install iptables nftables\n.*--no-require-protection/);
    t.deepEqual([code, await files(h2)], [4, beforeJoin]);
  }
  await h1.sh("mesarch network unrestrict");
});

step("tenants with default tokens run as different users, without any further step", async (t) => {
  for (const name of ["ads", LONG_NAME]) t.notRegex((await logIn("framework", name)).err, /warning/);
  h1.write("/root/web.json", JSON.stringify({ id: "web", cmd: "echo $$ $(id -un) $(id -Gn) > /var/tmp/web; exec sleep 3600", cpus: 0.01, mem: 16 }));
  await h1.sh(as("ads", "service apply web.json"));
  const [pid, ...names] = (await eventually("the service", () => h1.sh("grep . /var/tmp/web"))).split(" ");
  t.deepEqual(names, ["mesarch-t-ads", "mesarch-t-ads"]);
  task = /\bweb\.\S+/.exec(await h1.sh("mesarch task list -o wide"))![0];

  await h1.sh(as(LONG_NAME, `cron add look -- '{ id -un; cat /proc/${pid}/environ; } > /var/tmp/seen 2>&1; true'`));
  await h1.sh(as(LONG_NAME, "cron run look --wait"));
  t.regex(await h1.sh("cat /var/tmp/seen"), /^mesarch-h-\w{22}\n.*Permission denied$/);
  t.is(await h1.sh(as("ads", "run -- id -un")), "mesarch-t-ads");
  t.regex((await h1.run(as("ads", "run --user nobody -- true"))).err, /its user is mesarch-t-ads/);
});

step("an operator can run nothing on a master's host, while the owner and an admin can", async (t) => {
  await logIn("operator", "bob");
  t.regex((await h1.run(as("bob", `task exec ${task} -- id -un`))).err, /--no-operator-exec/);
  t.is(await h1.sh(as("ads", `task exec ${task} -- id -un`)), "mesarch-t-ads");
  t.is(await h1.sh(`mesarch task exec ${task} -- id -un`), "mesarch-t-ads");
  t.regex((await h1.run(as("bob", "run --user root -- true"))).err, /operator 'bob' may not/);
  t.regex((await h1.run(as("bob", "token create framework bob --user root"))).err, /may not create tokens/);
  t.regex((await h1.run(as("bob", "cron add job -- true"))).err, /operator 'bob' may not/);
  await h1.sh(as("ads", `task exec ${task} -- sh -c 'ln -s /etc/mesarch/authority.key /proc/$(cut -d" " -f1 /var/tmp/web)/cwd/key'`));
  t.regex((await h1.run(as("bob", `task files cat ${task} key`))).err, /inaccessible/);
  t.like(await findings(), [
    { status: "ok", remedy: undefined },
    { status: "ok", remedy: undefined },
  ]);
});

step("a tenant has the same uid on each host, and an agent is restricted before its host gets the keys", async (t) => {
  await join(h2, "agent");
  t.is(await optionsOf(h2), "");
  t.is(await h1.sh(as("ads", "run --user mesarch-t-ads --constraint hostname:IS:h2 -- id -u")), await h1.sh("id -u mesarch-t-ads"));
  t.regex(await join(h2, "master"), /operator-exec: false[^]*Write the cluster's keys/);
  t.is(await optionsOf(h2), "operator-exec: false\nseparate-users: true");
});

step("the cluster of an earlier release keeps its settings, and doctor names the options", async (t) => {
  await h1.sh("mesarch host remove h2 --yes");
  await h2.powerOff();
  const { isolatesTenants: _, ...record } = JSON.parse(await h1.sh("cat /etc/mesarch/host.json"));
  h1.write("/etc/mesarch/host.json", JSON.stringify(record));
  // An earlier release leaves the same state in the registry as a leader with the option turned off.
  await h1.sh("sed -i '/separate-users/s/true/false/' /etc/mesarch/master.yaml; mesarch host restart master");
  await eventually("shared users", async () => /may run tasks as nobody/.test((await h1.run("mesarch token create framework shop")).err));
  await h1.sh("sed -i '/separate-users/d; /operator-exec/d' /etc/mesarch/*.yaml; mesarch host stop master agent; mesarch setup");
  await join(h3, "master");
  for (const host of [h1, h3]) t.is(await optionsOf(host), "");
  const [users, keys] = await findings();
  t.deepEqual([users.status, keys.status], ["warning", "ok"]);
  t.regex(users.remedy, /separate-users: true/);
  t.regex(keys.remedy, /operator-exec: false/);
  t.regex(keys.message, /\bh3\b/);
  t.regex((await logIn("framework", "shop")).err, /may run tasks as nobody/);
});

step("join refuses a master that would lack the ACLs", async (t) => {
  await h1.sh("echo 'acls: { permissive: true }' >> /etc/mesarch/master.yaml; mesarch host restart master");
  await h2.boot();
  await h2.sh("rm -r /etc/mesarch /var/lib/mesarch");
  await t.throwsAsync(join(h2, "master"), { message: /lacks security settings.*: acls\n.*Nothing was changed/ });
  t.is(await h2.sh("ls /etc/mesarch/* 2>/dev/null || true"), "");
});
