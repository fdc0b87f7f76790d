/** The forwarder with a real Unbound. */
import { lstatSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingUnless } from "../../support/prerequisites.ts";
import type * as Host from "./forwarder-host.ts";
import { onPrivateHost, PrivateHost } from "./private-host.ts";

const onHost = test.skipIf(PrivateHost.missing);
const RegularFile = { missing: PrivateHost.missing ?? missingUnless(lstatSync("/etc/resolv.conf").isFile(), "a resolv.conf that is not a link") };
const withRegularFile = test.serial.skipIf(RegularFile.missing);
const [LOOPBACK, LINK_LOCAL, WEB] = ["127.53.53.53", "169.254.53.53", "web.services.mesarch"];
const PORTS = [8051, 8052, 8053];
/** A single query, whose answer takes longer than Unbound's default limit and than the lifetime of a service's record. */
const SLOW_LOOKUP = `mount --bind /run/client /etc/resolv.conf; RES_OPTIONS="timeout:30 attempts:1" getent ahostsv4 slow.test | head -c 8`;

async function start(t: ExecutionContext, mode: "containers" | "host" | "off" = "containers") {
  const running = onPrivateHost<typeof Host>(import.meta.resolve("./forwarder-host.ts"));
  t.teardown(() => running[Symbol.asyncDispose]());
  const { host } = running;
  const moveWeb = (address: string) => Promise.all(PORTS.map((port) => host.serve("10.77.0.1", port, { [WEB]: address })));
  const until = (name: string, answer: string) => eventually(`${name} at ${answer}`, async () => (await host.query(LOOPBACK, name)) === answer);
  await moveWeb("10.1.0.1");
  await host.serve("10.77.0.2", 53, { "wiki.corp.test": "10.2.0.1", "slow.test": "10.2.0.2" });
  await host.startAgent(mode);
  await host.announce(...PORTS.map((port) => `10.77.0.1:${port}`));
  return { host, moveWeb, until };
}

onHost("Unbound starts with the first container, outlives the agent, and returns after a reboot without masters", async (t) => {
  const { host, moveWeb, until } = await start(t);
  t.is(await host.sh("ls /var/lib"), "");
  t.is(await host.startContainer(), LOOPBACK);
  const pid = await host.pid();
  t.not(await host.sh(`awk '/^Uid/ { print $2 }' /proc/${pid}/status`), "0");
  await host.stopAgent();
  await until(WEB, "10.1.0.1");
  await host.startAgent("containers");
  t.is(await host.startContainer(), LOOPBACK);
  t.is(await host.pid(), pid);

  await host.sh(`kill -KILL ${pid}`);
  await moveWeb("10.1.0.2");
  await until(WEB, "10.1.0.2");
  await host.stopAgent();
  await host.cleanUp();
  t.is(await host.pid(), undefined);
  await host.startAgent("containers");
  await until(WEB, "10.1.0.2");
});

onHost("answers are current while any instance responds, and the last one is kept while none does, also through a reload", async (t) => {
  const { host, moveWeb, until } = await start(t);
  await host.startContainer();
  await until(WEB, "10.1.0.1");
  await host.stopAgent();
  await host.sh("iptables -A INPUT -p udp --dport 8051:8052 -j DROP");
  await moveWeb("10.1.0.2");
  await until(WEB, "10.1.0.2");

  await host.sh("iptables -A INPUT -p udp --dport 8053 -j DROP");
  await moveWeb("10.1.0.3");
  await host.startAgent("containers");
  await host.startContainer();
  // This query outlasts the record's lifetime.
  t.not(await host.query(LOOPBACK, "new.services.mesarch"), "ENOTFOUND");
  await until(WEB, "10.1.0.2");
  await until("wiki.corp.test", "10.2.0.1");
  await eventually("the finding", async () => (await host.doctor())[0]!.message.startsWith("no DNS server responds"));
  await host.sh("iptables -F INPUT");
  await until(WEB, "10.1.0.3");
  for (const port of PORTS) await host.serve("10.77.0.1", port, { failure: "" });
  t.is(await host.sh(`echo nameserver ${LOOPBACK} > /run/client; unshare --mount sh -c '${SLOW_LOOKUP}'`), "10.2.0.2");
  await until(WEB, "10.1.0.3");
  for (const port of PORTS) await host.serve("10.77.0.1", port, {});
  await until(WEB, "ENOTFOUND");
});

onHost("lookups stop waiting for the framework while it is down, and wait again when it is back", async (t) => {
  const { host, moveWeb, until } = await start(t);
  await host.startContainer();
  await until(WEB, "10.1.0.1");
  await host.sh("iptables -A INPUT -p udp --dport 8051:8053 -j DROP");
  await eventually("the short wait", async () => (await host.query(LOOPBACK, WEB)) === "10.1.0.1" && (await host.expiredAfterMs()) === 20);
  await moveWeb("10.1.0.2");
  await host.sh("iptables -F INPUT");
  await until(WEB, "10.1.0.2");
  await eventually("the usual wait", async () => (await host.expiredAfterMs()) === 1_900);
  t.deepEqual(await host.logged(), []);
});

onHost("with AppArmor, Unbound sees its directory where the profile allows it, and is still adopted and cleaned up", async (t) => {
  const { host, until } = await start(t);
  await host.sh(`
    mount -t tmpfs tmpfs /sys/module; mkdir -p /sys/module/apparmor/parameters /var/lib/unbound
    echo Y > /sys/module/apparmor/parameters/enabled`);
  t.is(await host.startContainer(), LOOPBACK);
  const pid = await host.pid();
  t.is(await host.sh(`readlink /proc/${pid}/cwd /proc/${pid}/fd/9; ls /var/lib/unbound`), "/var/lib/unbound\n/var/lib/unbound/lock");
  await host.stopAgent();
  await host.startAgent("containers");
  t.is(await host.startContainer(80), LINK_LOCAL);
  await until(WEB, "10.1.0.1");
  t.is(await host.pid(), pid);
  await host.stopAgent();
  await host.cleanUp();
  t.is(await host.query(LOOPBACK, WEB), "ECONNREFUSED");
});

onHost("an updated Unbound replaces the running one once, but only if it starts with the configuration", async (t) => {
  const { host, until } = await start(t);
  const nthUpdate = (number: number) => eventually(`update ${number}`, async () => (await host.skipMinutes(1))[number - 1]);
  await host.installUnbound();
  await host.startContainer();
  const first = await host.pid();
  await host.installUnbound('[ "$1" = -V ] || echo "no-such-option: 1" >> unbound.conf');
  t.regex(await nthUpdate(1), /unknown keyword 'no-such-option'/);
  await eventually("the finding", async () => (await host.doctor())[0]!.message.includes("still runs the previous Unbound"));
  t.is(await host.pid(), first);
  t.is(await host.startContainer(), LOOPBACK);

  await host.installUnbound();
  t.is(await nthUpdate(2), "restarted");
  const second = await host.pid();
  t.not(second, first);
  await until(WEB, "10.1.0.1");
  t.is((await host.doctor())[0]!.status, "ok");
  await eventually("the end of the trial", async () => (await host.sh("grep -l '^unbound$' /proc/[0-9]*/comm")) === `/proc/${second}/comm`);
  t.is(await host.sh(`echo nameserver ${LOOPBACK} > /run/client; unshare --mount sh -c '${SLOW_LOOKUP}'`), "10.2.0.2");

  await host.stopAgent();
  await host.startAgent("containers");
  for (let round = 0; round < 3; round++) await host.passCheck(20);
  t.is(await host.pid(), second);
});

onHost("an update waits while only Unbound's cache knows the names of services", async (t) => {
  const { host, until } = await start(t);
  await host.startContainer();
  await until(WEB, "10.1.0.1");
  const pid = await host.pid();
  await host.sh("iptables -A INPUT -p udp --dport 8051:8053 -j REJECT");
  await host.installUnbound();
  for (let round = 0; round < 3; round++) await host.passCheck(20);
  t.is(await host.pid(), pid);
  await until(WEB, "10.1.0.1");
  await host.sh("iptables -F INPUT");
  t.is(await eventually("the update", async () => (await host.skipMinutes(1))[0]), "restarted");
});

onHost("only the host and its containers get answers, and a container behind a firewall keeps its usual servers", async (t) => {
  const { host } = await start(t);
  t.is(await host.startContainer(80), LINK_LOCAL);
  await eventually("an answer in the subnet", async () => (await host.query(LINK_LOCAL, WEB, "10.80.0.1")) === "10.1.0.1");
  t.is(await host.query(LINK_LOCAL, WEB, "10.77.0.3"), "ETIMEOUT");
  t.is(await host.query("10.77.0.1", WEB), "ECONNREFUSED");

  await host.sh("iptables -A INPUT -s 10.81.0.0/24 -j REJECT");
  t.is(await host.startContainer(81), undefined);
  t.deepEqual(await host.logged(), ["containers on the network net81 cannot reach the forwarder"]);
  await eventually("the remedy", async () => (await host.doctor())[0]!.remedy!.includes(`from 10.81.0.0/24 to port 53 of ${LINK_LOCAL}`));
  await host.setTablesProblem("it does not accept a connection");
  await eventually("the finding for stable addresses", async () => (await host.doctor()).some(({ remedy }) => remedy?.includes("--api-port")));
});

onHost("other names go to the first of the host's servers that responds", async (t) => {
  const { host, until } = await start(t);
  await host.serve("10.77.0.3", 53, { "wiki.corp.test": "10.3.0.1" });
  await host.sh("echo nameserver 10.77.0.3 >> /etc/resolv.conf");
  await host.startContainer();
  t.notRegex(await host.sh("cat /var/lib/mesarch/agent/dns/unbound/unbound.conf"), /10\.77\.0\.3/);
  await until("wiki.corp.test", "10.2.0.1");
  await host.sh("iptables -A INPUT -d 10.77.0.2 -p udp --dport 53 -j DROP");
  await until("wiki.corp.test", "10.3.0.1");
  await host.sh("iptables -F INPUT");
  await until("wiki.corp.test", "10.2.0.1");
  await host.sh("echo nameserver 10.77.0.3 > /etc/resolv.conf");
  await until("wiki.corp.test", "10.3.0.1");
});

onHost("reverse lookups of containers do not wait for the host's server, and no lookup waits if the host has none", async (t) => {
  const { host, until } = await start(t);
  await host.sh("iptables -A INPUT -d 10.77.0.2 -p udp --dport 53 -j DROP");
  await host.enableNetwork("10.208.0.0/12");
  await host.startContainer();
  await until("9.255.223.10.in-addr.arpa", "ENOTFOUND");
  await host.sh(": > /etc/resolv.conf");
  await host.startContainer();
  t.notRegex(await host.sh("cat /var/lib/mesarch/agent/dns/unbound/unbound.conf"), /forward-addr: 127\.0\.0\.1/);
  await until("9.0.224.10.in-addr.arpa", "ESERVFAIL");
  await until(WEB, "10.1.0.1");
  await host.serve("127.0.0.1", 53, { "wiki.corp.test": "10.4.0.1" });
  await until("wiki.corp.test", "10.4.0.1");
});

onHost("containers keep the host's servers until the framework has been reached, and doctor keeps its exit code", async (t) => {
  const { host } = await start(t);
  await host.sh("iptables -A INPUT -p udp --dport 8051:8053 -j REJECT");
  t.is(await host.startContainer(), undefined);
  const [finding] = await host.doctor();
  t.is(finding.status, "warning");
  t.regex(finding.remedy, /--dns-port/);
  t.deepEqual([finding, { ...finding, status: "failure" }, { ...finding, check: "limits" }].map(affectsExitCode), [false, true, true]);
  await host.sh("iptables -F INPUT");
  t.is(await eventually("the forwarder", () => host.startContainer()), LOOPBACK);
});

test.serial.skipIf(PrivateHost.missing)("containers do without the forwarder if it is off, or if port 53 is taken or meant for tasks", async (t) => {
  const { host } = await start(t, "off");
  t.is(await host.startContainer(), undefined);
  await host.serve(LOOPBACK, 53, {});
  for (const [offersDnsPort, reason] of [
    [true, /would keep a task/],
    [false, /Unbound could not be started: .*in use/],
  ] as const) {
    await host.stopAgent();
    await host.startAgent("containers", offersDnsPort);
    await host.announce("10.77.0.1:8053");
    t.is(await host.startContainer(), undefined);
    t.regex((await host.doctor())[0]!.message, reason);
  }
  t.regex((await host.doctor())[0]!.remedy!, /^No other program may listen on port 53/);
  t.is((await host.logged()).length, 2);
});

withRegularFile("the host resolves services, also after its file was rewritten, and other names without the forwarder", async (t) => {
  const { host } = await start(t, "host");
  const resolves = (name: string) => eventually(name, () => host.sh(`getent hosts ${name}`));
  await resolves(WEB);
  await host.sh("echo nameserver 10.77.0.2 > /etc/resolv.conf");
  await resolves(WEB);
  await eventually("no findings", async () => String((await host.doctor()).map(({ status }) => status)) === "ok,ok");
  await host.stopAgent();
  await host.cleanUp();
  await resolves("wiki.corp.test");

  await host.startAgent("containers");
  await eventually("the original file", async () => (await host.sh("cat /etc/resolv.conf")) === "nameserver 10.77.0.2");
  const finding = await eventually("advice", async () => (await host.doctor()).find(({ check }) => check === "host-resolver"));
  t.regex(finding.remedy!, /service-names: host/);
});
