/** Follows the production guide and the pages on backups and hosts, on four isolated hosts. Each test continues from the previous one. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { tokenInfo } from "../../../src/security/authority.ts";
import { issueEtcdCertificate } from "../../../src/security/etcd-authority.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";

const page = (name: string): string => readFileSync(join(import.meta.dirname, `../../../docs/${name}.md`), "utf8");
const blocksOf = (name: string): string =>
  page(name)
    .match(/^```sh\n.*?^```/gms)!
    .join("\n");
const commandsOf = (name: string): string[] => [...blocksOf(name).matchAll(/^mesarch ([^#\n]*[^#\s])/gm)].map(([, command]) => command!);
// documented-recovery.ts runs the other commands of the pages on backups and hosts.
const HOST_COMMANDS = /^((host|setup|snapshot|token|join) |agent list)/;
const documented = new Set([
  ...commandsOf("start/production"),
  ...["recover/cluster-state", "cluster/hosts"].flatMap(commandsOf).filter((command) => HOST_COMMANDS.test(command)),
]);
// failover/backups.test.ts runs the command for the schedule, and `snapshot accept` has its own tests. advised-repairs.test.ts restarts etcd.
const unused = new Set([...documented].filter((command) => !/^(snapshot (schedule|accept)|host \w+ (master )?etcd$)/.test(command)));

/** Runs the command of a unit as its user, with root's inaccessible HOME. test/guest has a real systemd. */
const SYSTEMCTL = `#!/bin/sh -e
for unit; do :; done
setting() { sed -n "s/^$1=//p" /etc/systemd/system/$unit; }
case $1 in
  show) if [ -e /run/$unit ]; then echo active; else echo inactive; fi ;;
  enable) mkdir -p /run/enabled; cp /etc/systemd/system/$unit /run/enabled ;;
  start) cd /; setpriv --reuid=$(setting User) --regid=$(setting User) --clear-groups $(setting ExecStart) > /run/$unit 2>&1 & ;;
  *) exit 1 ;;
esac
`;

let h1: IsolatedHost, h2: IsolatedHost, h3: IsolatedHost, h4: IsolatedHost;
let end: (() => Promise<void>) | undefined;
let tokens: { master: string; agent: string };

/** Returns a command of the manual, with values in place of its placeholders. */
function manual(command: string, values: Record<string, string> = {}): string {
  if (!documented.has(command)) throw new Error(`the manual has no command "mesarch ${command}"`);
  unused.delete(command);
  return `mesarch ${command.replaceAll(/\b[A-Z]+\b/g, (placeholder) => values[placeholder]!)}`;
}

const joinAsMaster = (through: IsolatedHost, TOKEN: string): string => manual("join HOST --master --token TOKEN", { HOST: through.address, TOKEN });
const joinAsAgent = (through: IsolatedHost, TOKEN: string): string => manual("join HOST --token TOKEN", { HOST: through.address, TOKEN });
const until = <T>(reason: string, ask: () => Promise<T>) =>
  eventually(reason, ask).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${String(error.cause)}`)));
const newToken = (host: IsolatedHost, kind: string): Promise<string> => host.sh(`${manual(`token create ${kind}`)} --timeout 2m`);
const read = (host: IsolatedHost, path: string): string => readFileSync(join(host.disk, path), "utf8");

/** Kills the command when the condition holds, unless it has ended. */
const interrupted = (command: string, condition: string): string =>
  `: > progress; ${command} >> progress 2>&1 & until ${condition} || ! kill -0 $!; do sleep 0.1; done; kill -9 $! || true; wait`;

/** A busy member can miss a probe, or be in an election, so this waits until all voters serve. */
function members(host: IsolatedHost): Promise<string[]> {
  return until("all voters to serve", async () => {
    const { items } = await host.json("host members");
    const states: string[] = items.map(({ name, state }) => `${name} ${/leader|follower/.test(state) ? "votes" : state}`);
    if (!states.every((each) => /(votes|learner)$/.test(each))) throw new Error(states.join());
    return states;
  });
}

function untilCluster(host: IsolatedHost, masters: readonly IsolatedHost[], agents: readonly IsolatedHost[]): Promise<true> {
  const names = (hosts: readonly IsolatedHost[]): string => hosts.map(({ name }) => name).join();
  return until(`masters ${names(masters)} and agents ${names(agents)}`, async () => {
    const listed = (await host.json("master list")).items.map(({ name }) => name);
    const confirmed = (await host.json("agent list")).items.filter(({ state }) => state === "confirmed").map(({ hostname }) => hostname);
    return listed.toSorted().join() === names(masters) && confirmed.toSorted().join() === names(agents);
  });
}

/** The tasks of this file append their process id to a file when they start. A task that was restarted or killed changes the result. */
const taskProcesses = (host: IsolatedHost): Promise<string> => host.sh("for pid in $(cat /var/tmp/started); do kill -0 $pid; echo $pid; done");

async function applyService(host: IsolatedHost, id: string, on: IsolatedHost): Promise<void> {
  const cmd = "echo $$ >> /var/tmp/started; exec sleep 3600";
  host.write(`/root/${id}.json`, JSON.stringify({ id, cmd, cpus: 0.01, mem: 16, constraints: [["hostname", "IS", on.name]] }));
  await until(`the service ${id}`, () => host.sh(`mesarch service apply ${id}.json --wait 30s`));
}

function step(title: string, body: (t) => Promise<void>): void {
  test.serial.skipIf(Isolation.missing)(`${title} (needs root and namespaces)`, async (t) => {
    await body(t);
  });
}

/** Long timeouts keep a busy test machine from causing elections. The setup must keep these options. */
function preconfigure(host: IsolatedHost): void {
  host.write("/etc/mesarch/master.yaml", "# for a busy machine\nwarm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\n");
  host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
  host.write("/etc/mesarch/agent.yaml", "cgroups: off\nreserve-disk: off\nresources: cpus:4;mem:1024\n");
}

test.before(async () => {
  if (Isolation.missing) return;
  const site = await isolatedHosts(4);
  [h1, h2, h3, h4] = site.hosts;
  end = site.end;
  // The first tests need hosts without any configuration.
  for (const host of site.hosts) rmSync(join(host.disk, "etc/mesarch"), { recursive: true });
});

test.after.always(() => end?.());

step("a dry run changes nothing, and a port in use is reported first", async (t) => {
  t.regex(await h1.sh("mesarch setup --dry-run"), /Record this host as h1 at 10\.[^]*Create etcd[^]*Start cron/);
  const listen = `node -e 'net.createServer().listen(8080, () => fs.writeFileSync("listening", ""))' &`;
  const { code, err } = await h1.run(`${listen} trap "kill $!; wait" EXIT; until [ -e listening ]; do sleep 0.1; done; mesarch setup`);
  t.is(code, 1);
  t.regex(err, /port 8080, which services needs, is in use\n.*api-port/);
  for (const path of ["etc/mesarch", "var/lib/mesarch", "root/.config"]) t.false(existsSync(join(h1.disk, path)), path);
});

step("a user who is not root needs --root, and then gets a working cluster", async (t) => {
  const asNobody = (command: string): string => `cd /var/tmp/own; setpriv --reuid=65534 --regid=65534 --clear-groups env HOME=$PWD ${command}`;
  await h4.sh("install -d -o 65534 /var/tmp/own");
  t.regex((await h4.run(asNobody("mesarch setup"))).err, /must run as root\n.*--root/);
  await h4.sh(asNobody("env AS_TYPED=1 mesarch setup --root 'my cluster' --without services,cron"));
  t.is(await until("a task", () => h4.sh(asNobody("mesarch run -- id -u"))), "65534");
  await h4.sh(asNobody("MESARCH_ROOT='my cluster' mesarch host stop"));
  t.false(existsSync(join(h4.disk, "etc/mesarch")));
});

step("setup can be killed and repeated, and logs the admin in", async (t) => {
  for (const host of [h1, h2, h3, h4]) preconfigure(host);
  for (const number of [3, 5]) await h1.sh(interrupted("mesarch setup", `grep -q '^.${number}/' progress`));
  const printed = await h1.sh(`umask 077; ${manual("setup")}`);
  const [master, agent] = [...printed.matchAll(/^mesarch join .* (\S+)$/gm)];
  tokens = { master: master[1], agent: agent[1] };
  t.deepEqual([master[0], agent[0]], [joinAsMaster(h1, tokens.master), joinAsAgent(h1, tokens.agent)]);
  t.regex(read(h1, "etc/mesarch/master.yaml"), /^# for a busy machine\nwarm-up: false\n[^]*require-security: true/);
  t.regex(await h1.sh(manual("host status")), /etcd +running[^]*cron +running/);
  await applyService(h1, "first", h1);

  const pids = (): Promise<string> => h1.sh("cat /run/mesarch/*.pid /etc/mesarch/authority.key /var/lib/mesarch/certificates/etcd.pem");
  const before = await pids();
  await h1.sh("mesarch setup");
  t.is(await pids(), before, "a repeated setup restarts nothing, and keeps the keys");
});

step("setup turns MTU probing on, and a host of an earlier release gets it when its agent or etcd restarts", async (t) => {
  const [kernel, file] = ["/proc/sys/net/ipv4/tcp_mtu_probing", "/etc/sysctl.d/60-mesarch.conf"];
  const isOn = async (): Promise<boolean> => /^1\n.*\nnet.ipv4.tcp_mtu_probing = 1/.test(await h1.sh(`cat ${kernel} ${file} || true`));
  t.true(await isOn());
  const agent = 'loop=$(cat /run/mesarch/agent.pid); kill -KILL $(grep -ls "^PPid:.$loop$" /proc/[0-9]*/status | cut -d/ -f3)';
  for (const restart of [agent, "mesarch host start etcd"]) {
    await h1.sh(`echo 0 > ${kernel}; rm ${file}; ${restart}`);
    await eventually("the setting", isOn);
  }
  await h1.sh(`echo 0 > ${kernel}; sed -i 's/= 1/= 0/' ${file}; mesarch host start`);
  t.is((await h1.sh(`cat ${kernel}`)).trim(), "0", "an operator can opt out");
});

step("each secret can be read only by the daemon that needs it", async (t) => {
  const secrets =
    "/etc/mesarch/authority.key /etc/mesarch/etcd/*.key /var/lib/mesarch/*/identity.pem /var/lib/mesarch/etcd /root/.config/mesarch/*.pem";
  const readable = async (user: string): Promise<string[]> =>
    (
      await h1.sh(
        `for file in ${secrets}; do if setpriv --reuid=${user} --regid=$(id -g ${user}) --clear-groups test -r $file; then echo $file; fi; done`,
      )
    ).match(/\S+/g) ?? [];
  t.deepEqual(await readable("nobody"), []);
  t.deepEqual(await readable("mesarch-etcd"), ["/etc/mesarch/etcd/member.key", "/var/lib/mesarch/etcd"]);
  t.deepEqual(await readable("mesarch-master"), ["/etc/mesarch/authority.key", "/etc/mesarch/etcd/ca.key", "/etc/mesarch/etcd/master.key"]);
  t.deepEqual(await readable("mesarch-cron"), ["/var/lib/mesarch/cron/identity.pem"]);
  t.is(await h1.sh("stat -c %U /proc/$(cat /run/mesarch/master.pid) /proc/$(cat /run/mesarch/etcd.pid)"), "mesarch-master\nmesarch-etcd");
});

step("etcd rejects the certificates of a framework, an agent and an admin on both ports", async (t) => {
  h1.write(
    "/root/get.cjs",
    `const [port, ...files] = process.argv.slice(2);
     const [ca, cert, key = cert] = ["/etc/mesarch/etcd/ca.pem", ...files].map((file) => require("fs").readFileSync(file));
     require("https").get({ host: "127.0.0.1", port, path: "/version", ca, cert, key }, (response) => console.log(response.resume().statusCode))
       .on("error", () => console.log("rejected"));`,
  );
  const own = "/var/lib/mesarch/certificates/etcd.pem /etc/mesarch/etcd/master.key";
  const clients = [own, "", "/var/lib/mesarch/services/identity.pem", "/var/lib/mesarch/agent/identity.pem", ".config/mesarch/identity.pem"];
  for (const port of [6052, 6053]) {
    const results = await h1.sh(clients.map((files) => `node get.cjs ${port} ${files}`).join("\n"));
    t.deepEqual(results.split("\n"), ["200", "rejected", "rejected", "rejected", "rejected"]);
  }
});

step("an agent's token and a revoked token cannot make a master", async (t) => {
  const asMaster = await h2.run(joinAsMaster(h1, tokens.agent));
  t.is(asMaster.code, 4);
  t.regex(asMaster.err, /joining as a master requires a token for a master/);
  t.regex((await h2.run(joinAsAgent(h1, tokens.master))).err, /not a token for an agent\n.*add --master/);

  await until("the listed token", () => h1.sh(`mesarch token revoke ${tokenInfo(tokens.master)!.id}`));
  await until("the revocation", async () => /was revoked/.test((await h2.run(`${joinAsMaster(h1, tokens.master)} --dry-run`)).err));
  for (const path of ["authority.key", "host.json"]) t.false(existsSync(join(h2.disk, "etc/mesarch", path)));
  tokens = { master: await newToken(h1, "master"), agent: await newToken(h1, "agent") };
});

step("a host that fails while it joins costs no quorum, and the next hosts can join", async (t) => {
  const etcd = (script: string): void => h2.write("/var/tmp/etcd", `#!/bin/sh\n[ "$1" = --version ] || { ${script}; }\nexec /run/bin/etcd "$@"\n`);
  const command = `${joinAsMaster(h1, tokens.master)} --etcd /var/tmp/etcd`;
  etcd("echo the disk is broken; exit 1");
  t.regex((await h2.run(`chmod 755 /var/tmp/etcd; ${command}`)).err, /etcd keeps exiting[^]*the disk is broken/);
  t.deepEqual(await members(h1), ["h1 votes"]);

  etcd("touch /var/lib/mesarch/etcd/hangs; exec sleep 3600");
  await h2.sh(interrupted(command, "[ -e /var/lib/mesarch/etcd/hangs ]"));
  await h2.powerOff();
  t.deepEqual(await members(h1), [" learner", "h1 votes"]);
  await until("a write", () => h1.sh("mesarch weight set ads 2"));

  const { code, err } = await h3.run(`${joinAsMaster(h1, tokens.master)} --timeout 2m`);
  t.is(code, 0, err);
  t.regex(err, /removed the etcd learner[^]*needs both hosts/);
  await h2.boot();
  t.regex((await h2.run(`${joinAsMaster(h1, tokens.master)} --name h3`)).err, /etcd already has a member named h3/);
  etcd("true");
  await h2.sh(`${joinAsMaster(h1, tokens.master)} --name h2`);
  t.deepEqual(await members(h2), ["h1 votes", "h2 votes", "h3 votes"]);
  for (const host of [h1, h2, h3])
    t.regex(await host.sh("cd /etc/mesarch; cat master.yaml agent.yaml"), /separate-users: true[^]*operator-exec: false/);
  t.regex(await h3.sh("cat /etc/mesarch/agent.yaml"), /^service-names: host$/m);
});

step("the checks of the guide pass, and a failover drill disturbs no service", async (t) => {
  await h4.sh(joinAsAgent(h1, tokens.agent));
  t.regex(await until("the agents", () => h1.sh(manual("agent list"))), /\bh4\b/);
  t.is(await h4.sh("ls /etc/mesarch/*.key /etc/mesarch/etcd 2>/dev/null || true"), "");
  await untilCluster(h3, [h1, h2, h3], [h1, h2, h3, h4]);
  await applyService(h2, "web", h4);
  // A task is running before its shell has written the file.
  const before = await until("the task", async () => (await taskProcesses(h4)) || false);

  // The warnings come from polls, which may predate the last join.
  const status = await until("a status without warnings", async () => {
    const { out, err } = await h2.run(manual("status"));
    if (out === "" || /^Warning(?!.*(?:slow|stalled))/m.test(out)) throw new Error(out + err);
    return out;
  });
  t.regex(status, /Masters +3\n[^]*Agents +4 registered/);
  t.regex(await until("the members", () => h2.sh(manual("host members"))), /h1 .*\nh2 .*\nh3 /);
  t.is(await until("a task", () => h3.sh(manual("run -- echo hello"))), "hello");
  await until("a cron run", () => h3.sh("mesarch cron add nightly -- true || true; mesarch cron run nightly --wait"));
  const epoch = async (): Promise<string> => /epoch (\S+)/.exec((await h2.run("mesarch status")).out)![1];
  const first = await until("the epoch", epoch);
  await until("a drill", () => h2.sh(`${manual("drill run --kind handover")} --objective 60000`));
  t.not(await until("the epoch", epoch), first);
  t.is(await taskProcesses(h4), before);
});

step("a chat and a heartbeat can be added and tested", async (t) => {
  const webhook = h4.load(import.meta.resolve("../../support/clusters/three-hosts/webhook.ts"));
  const url = await webhook.start(h4.address);
  for (const name of ["slack", "heartbeat"]) h1.write(`/root/${name}-url.txt`, `${url}\n`);
  await until("the chat", () => h1.sh(manual("notify add chat --slack @slack-url.txt")));
  await until("the heartbeat", () => h1.sh(manual("notify add alive --heartbeat @heartbeat-url.txt")));
  await until("the test", () => h1.sh(manual("notify test")));
  const received = await webhook.received();
  t.true(received.some(({ text }) => /test/i.test(text ?? "")));
  t.true(received.some(({ method }) => method === "GET"));
  for (const name of ["chat", "alive"]) await h1.sh(`mesarch notify remove ${name}`);
});

step("hosts that were told only of the first master continue without its host, also after a restart", async (t) => {
  const before = await taskProcesses(h4);
  await until("the first master to know all members", async () => read(h1, "var/lib/mesarch/master/etcd-members").split("\n").length === 4);
  await h1.sh(`mesarch host stop etcd; ${manual("host restart master")}`);
  await untilCluster(h2, [h1, h2, h3], [h1, h2, h3, h4]);

  await h1.powerOff();
  await h4.sh("mesarch host restart");
  await untilCluster(h2, [h2, h3], [h2, h3, h4]);
  t.is(await taskProcesses(h4), before);
});

step("a host whose certificate for etcd expired while it was off renews it when it starts", async (t) => {
  const authority = { certificate: read(h1, "etc/mesarch/etcd/ca.pem"), key: read(h1, "etc/mesarch/etcd/ca.key") };
  const subject = { name: "h1", hosts: [h1.address], key: read(h1, "etc/mesarch/etcd/member.key") };
  h1.write("/var/lib/mesarch/certificates/etcd.pem", await issueEtcdCertificate(authority, subject, Date.now() - 400 * 86_400_000));
  await h1.boot();
  await h1.sh("rm /var/tmp/started; mesarch host start");
  await untilCluster(h1, [h1, h2, h3], [h1, h2, h3, h4]);
  await until("three voters", async () => (await members(h2)).join() === "h1 votes,h2 votes,h3 votes");
  t.regex(read(h1, "var/log/mesarch/master.log"), /the certificate for etcd was renewed/);
});

step("a snapshot is restored while the tasks keep running, and the replaced state is kept (13.2, I9)", async (t) => {
  const file = { FILE: "backup.db" };
  await until("a snapshot", () => h1.sh(manual("snapshot save FILE", file)));
  t.regex(await h1.sh(manual("snapshot inspect FILE", file)), /checksum verified[^]*agents +4 /);
  await until("a write", () => h1.sh("mesarch weight set ads 7"));
  await applyService(h1, "later", h4);
  const before = await until("both tasks", async () => (await taskProcesses(h4)).match(/^\d+\n\d+$/)?.[0]);

  for (const host of [h1, h2, h3]) await host.sh(manual("host stop master"));
  await until("a restore", () => h1.sh(manual("snapshot restore FILE --yes", file)));
  for (const host of [h1, h2, h3]) await host.sh(manual("host start master"));
  await untilCluster(h1, [h1, h2, h3], [h1, h2, h3, h4]);
  t.regex(await until("the weights", () => h1.sh("mesarch weight list")), /ads +2/);
  await until("the adopted task", async () => /later.*running/i.test(await h1.sh("mesarch task list")));
  await until("the service", async () => /web/.test(await h1.sh("mesarch service list")));
  t.is(await taskProcesses(h4), before);
  t.regex(await h1.sh("mesarch snapshot inspect $(ls backup.db.replaced-* | head -n 1)"), /generation 1,/);
});

step("after the loss of the quorum, the last member's data starts a new etcd that an old host can join", async (t) => {
  const before = await taskProcesses(h4);
  const file = { FILE: "last.db" };
  const restore = manual("snapshot restore FILE --new-etcd --yes", file);
  await until("a refusal", async () =>
    /etcd still has a quorum/.test((await h1.run("mesarch host members; mesarch snapshot restore backup.db --new-etcd --yes")).err),
  );
  await Promise.all([h2.powerOff(), h3.powerOff()]);
  await h1.sh(`${manual("snapshot save FILE --stale", file)}; ${restore}`);
  t.regex(await h1.sh("ls -d /var/lib/mesarch/etcd/member.before-*/wal /etc/mesarch/etcd.before-*/ca.key"), /ca.key\n.*wal/);
  await untilCluster(h1, [h1], [h1, h4]);

  await h2.boot();
  const rejoin = joinAsMaster(h1, await newToken(h1, "master"));
  t.regex((await h2.run(`echo 'ip: 192.0.2.1' >> /etc/mesarch/master.yaml; ${rejoin}`)).err, /names 192.0.2.1, which is not an address/);
  t.is(await h2.sh("find /etc/mesarch -name '*.before-*'"), "", "a join that cannot finish sets nothing aside");
  await h2.sh(`sed -i '/^ip:/d' /etc/mesarch/master.yaml; ${rejoin}`);
  t.deepEqual(await members(h2), ["h1 votes", "h2 votes"]);
  await h1.sh(manual("host remove NAME --yes", { NAME: "h2" }));
  await h2.powerOff();
  await untilCluster(h1, [h1], [h1, h4]);
  t.is(await taskProcesses(h4), before);
});

step("after the loss of all masters' hosts, a snapshot and the authority key recreate the cluster, as systemd units", async (t) => {
  const before = await taskProcesses(h4);
  await h1.sh("mesarch snapshot save final.db");
  await h1.powerOff();
  await h3.boot();
  await h3.sh(
    `${manual("host stop --disable")}\n${page("cluster/hosts")
      .match(/^mv .*/gm)!
      .join("\n")}`,
  );
  preconfigure(h3);
  h3.write("/root/final.db", readFileSync(join(h1.disk, "root/final.db")));
  const setup = (KEY: string): string => `${manual("setup --snapshot FILE --authority-key KEY", { FILE: "final.db", KEY })} --without agent,cron`;
  t.regex((await h3.run(`mesarch authority key other.key; ${setup("other.key")}`)).err, /does not unlock the CA in the snapshot/);
  h3.write("/root/authority.key", read(h1, "etc/mesarch/authority.key"));
  h3.write("/var/tmp/bin/systemctl", SYSTEMCTL);
  await h3.sh(`chmod 755 /var/tmp/bin/systemctl; chmod 700 /root; mkdir -p /run/systemd/system; PATH=/var/tmp/bin:$PATH ${setup("authority.key")}`);
  t.is(await h3.sh("ls /run/enabled"), "mesarch-etcd.service\nmesarch-master.service\nmesarch-services.service");
  t.regex(read(h3, "etc/mesarch/master.yaml"), /separate-users: true/);
  await h4.sh(joinAsAgent(h3, await newToken(h3, "agent")));
  await untilCluster(h3, [h3], [h4]);
  await until("the service", async () => /web/.test(await h3.sh("mesarch service list")));
  t.is(await taskProcesses(h4), before);
  t.deepEqual([...unused], []);
});
