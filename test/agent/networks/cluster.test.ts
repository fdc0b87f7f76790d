/** The kernel's part of the cluster network, on two hosts that are network namespaces joined by a cable. */
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { RemoteModule } from "../../support/hosts/remote-module.ts";
import { untilCarrier } from "./carrier.ts";
import type * as Host from "./cluster-host.ts";
import { nativeTable, PATH } from "./firewall-site.ts";
import { IsolatedHost, PLUGINS } from "./isolated-host.ts";

const Vxlan = { missing: IsolatedHost.missing ?? missingProgram("bridge") };
const onHosts = test.serial.skipIf(Vxlan.missing);
const [A, B] = ["192.168.77.1", "192.168.77.2"];
const BOTH = { 1: A, 2: B };
const WRAPPER = ["env", `PATH=${PATH}`, "unshare", "--net", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /run; exec "$@"', "sh"];
const STATE = "ip -o link; ip route; ip neigh show nud permanent; bridge fdb; iptables-save | grep MESARCH || :";
const ENTRIES = "(ip route; ip neigh show nud permanent; bridge fdb show dev mesarch-vx; iptables-save | grep -e ^-A.*MESARCH) | sort";

async function twoHosts(t) {
  const [a, b] = [A, B].map(() => {
    const module = new RemoteModule(WRAPPER, import.meta.resolve("./cluster-host.ts"));
    t.teardown(() => module.end("SIGKILL"));
    return module.functions<typeof Host>();
  });
  await a.sh(`ip link add eth0 type veth peer name eth0 netns ${await b.pid()}`);
  for (const [host, address] of [
    [a, A],
    [b, B],
  ] as const) {
    await host.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 mtu 1460 up; ip link set lo up`);
    await host.open(address, PLUGINS);
  }
  for (const host of [a, b]) await untilCarrier(host);
  return { a, b, untilPaths: (outcome: string) => eventually(outcome, async () => (await a.paths()) === outcome) };
}

onHosts("19.5 a host accepts VXLAN packets only from the agents in its routes", async (t) => {
  const { a, b, untilPaths } = await twoHosts(t);
  const received = async () => JSON.parse(await b.sh("ip -json -stats link show mesarch-vx"))[0].stats64.rx.packets;
  // This address is in the same chain as A.
  await Promise.all([a.apply(1, BOTH), b.apply(2, { 1: "192.168.77.65", 2: B })]);
  await b.sh("iptables -I INPUT -j ACCEPT");
  t.is(await a.paths(), "blocked");
  t.is(await received(), 0);
  await b.apply(2, BOTH);
  await untilPaths("ok");
  await b.apply(2, { 2: B });
  t.notRegex(await b.sh(STATE), /192\.168\.77\.(1|65)\b|10\.208\.1\.0/);
});

onHosts("19.5 the MTU follows the host's, and a lower one gets through a path that loses large packets", async (t) => {
  const { a, b, untilPaths } = await twoHosts(t);
  await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
  t.is(await a.mtu(), 1_410);
  await b.sh("ip link set eth0 mtu 1400");
  await untilPaths("largePacketsLost");
  await a.apply(1, BOTH, { mtu: 1_300 });
  await untilPaths("ok");
});

onHosts("19.5 a restarted agent changes only what was damaged, and a new subnet or port leaves nothing of the old", async (t) => {
  const { a, b, untilPaths } = await twoHosts(t);
  await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
  await untilPaths("ok");
  const identity = "ip -o link show mesarch-vx; iptables-save -c -t mangle | grep 'j ACCEPT'";
  const before = await a.sh(identity);
  await a.open(A, PLUGINS);
  await a.applyStored();
  t.is(await a.sh(identity), before);
  await a.sh("ip link set mesarch-vx down; iptables -t mangle -F MESARCH-NET-2");
  await a.applyStored();
  await a.repair();
  await untilPaths("ok");
  await Promise.all([a.apply(0, { 0: A, 2: B }, { port: 7_000 }), b.apply(2, { 0: A, 2: B }, { port: 7_000 })]);
  await untilPaths("ok");
  t.notRegex(await a.sh(STATE), /dport 6051|10\.208\.1\.0/);
  await a.leave();
  t.notRegex(await a.sh(STATE), /mesarch/i);
});

/** Returns a host whose periodic checks have become free. Its clock moves only by seconds, so no check is due to its age. */
async function hostAtRest(t) {
  const { a } = await twoHosts(t);
  await a.useMonitors();
  await a.open(A, PLUGINS);
  await a.apply(1, BOTH);
  await a.checkPeriodically();
  const monitors = async () =>
    (await a.sh(`for pid in $(cat /proc/$PPID/task/*/children); do ! grep -qzx monitor /proc/$pid/cmdline || echo $pid; done`)).match(/\d+/g) ?? [];
  // Netlink lists a socket's subscriptions in the fourth column.
  const subscribed = `awk '($2 == 0 || $2 == 12) && $4 != "00000000" && NR > 1' /proc/net/netlink | wc -l`;
  const untilAtRest = async () => {
    await eventually("both monitors to subscribe", async () => Number(await a.sh(subscribed)) === 2);
    await a.skipTime(15_000);
    await eventually("checks that start no program", async () => (await a.checkPeriodically()) === 0);
  };
  await untilAtRest();
  const intact = await a.sh(ENTRIES);
  const isRepaired = async () => (await a.checkPeriodically(), (await a.sh(ENTRIES)) === intact);
  return { a, monitors, untilAtRest, isRepaired };
}

onHosts("19.5 the checks of a host at rest start no program, and still repair each kind of damage", async (t) => {
  const { a, isRepaired } = await hostAtRest(t);
  for (const damage of [
    "iptables -t mangle -F MESARCH-NET-2",
    "iptables -t nat -D POSTROUTING 1",
    "nft flush ruleset",
    "ip route delete 10.208.2.0/24",
    "ip neigh delete 10.208.2.0 dev mesarch-vx",
    `bridge fdb delete 02:6d:0a:d0:02:00 dev mesarch-vx dst ${B}`,
    "ip link set mesarch-vx down",
  ]) {
    await a.sh(damage);
    await t.notThrowsAsync(eventually(`the repair after ${damage}`, isRepaired, 10_000));
    await eventually("checks that start no program", async () => (await a.checkPeriodically()) === 0);
  }
});

onHosts("19.5 damage is repaired after the monitors have died, and within a minute while they hang", async (t) => {
  const { a, monitors, untilAtRest, isRepaired } = await hostAtRest(t);
  const damage = "iptables -t mangle -F MESARCH-NET-2; ip route delete 10.208.2.0/24";
  const first = await monitors();
  t.is(first.length, 2);
  await a.sh(`kill -KILL ${first.join(" ")}; ${damage}`);
  await eventually("the repair", isRepaired, 10_000);
  await untilAtRest();
  await a.sh(`kill -STOP ${(await monitors()).join(" ")}; ${damage}`);
  await a.skipTime(60_000);
  t.true(await isRepaired());
});

onHosts("19.5 a host that cannot join reports why, and a second agent leaves the first one's tunnel alone", async (t) => {
  const { a, b } = await twoHosts(t);
  await b.sh(`ip route add 10.0.0.0/8 via ${A}`);
  await b.check();
  await b.sh(`ip route add 10.209.0.0/16 via ${A}`);
  await t.throwsAsync(b.check(), { message: /overlaps the host's route 10\.209\.0\.0\/16 on eth0/ });
  for (const [address, message] of [
    ["127.0.0.1", /not a routable/],
    ["fd00::1", /not a routable/],
    [A, /no interface/],
  ] as const) {
    await b.open(address, PLUGINS);
    await t.throwsAsync(b.check(), { message });
  }
  await a.apply(1, BOTH);
  await a.open(A, "/nowhere", "second");
  await t.throwsAsync(a.check(), { message: /another agent .* \/run\/first/ });
  await t.throwsAsync(a.apply(3, BOTH), { message: /another agent/ });
  await a.leave();
  t.regex(await a.sh("ip address show mesarch-vx"), /10\.208\.1\.0/);
  await a.sh("rm -r /run/first");
  await t.throwsAsync(a.apply(3, BOTH), { message: /lacks the package containernetworking-plugins/ });
  t.regex(await a.sh("ip address show mesarch-vx"), /10\.208\.3\.0/);
});

onHosts("19.5 a container's packets to the VXLAN port reach neither its own host nor another", async (t) => {
  const { a } = await twoHosts(t);
  await a.apply(1, BOTH);
  await a.sh(`ip netns add task; ip link add mesarch1 up type veth peer name eth0 netns task; ip address add 10.208.1.1/24 dev mesarch1
    ip -n task link set eth0 up; ip -n task address add 10.208.1.2/24 dev eth0; ip -n task route add default via 10.208.1.1
    echo 1 > /proc/sys/net/ipv4/ip_forward`);
  const send = `nsenter --net=/run/netns/task bash --norc -c 'echo > /dev/udp/${A}/6051; echo > /dev/udp/${B}/6051'`;
  const dropping = async () => (await a.sh(`${send}; iptables-save -c -t mangle`)).match(/^\[[1-9].*mesarch\+ -j DROP/gm);
  await t.notThrowsAsync(eventually("both rules to drop a packet", async () => (await dropping())?.length === 2));
});

onHosts("19.5 the tunnel leaves no entries in the connection tracking table, unless the host's firewall needs them", async (t) => {
  const { a, b, untilPaths } = await twoHosts(t);
  const entries = "cat /proc/net/nf_conntrack";
  await b.sh(`nft 'add table inet own; add chain inet own input { type filter hook input priority 0; policy drop; }
    add rule inet own input iifname != eth0 accept; add rule inet own input udp dport 6051 ct state new accept'`);
  await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
  await untilPaths("ok");
  t.regex(await a.sh(entries), /dst=10\.208\.2\./);
  t.notRegex(await a.sh(entries), /dport=6051/);
  t.regex(await b.sh(entries), /dport=6051/);
});

onHosts("19.5 in tables that nft wrote, repairs and restarts add no rules, and leaving restores the host", async (t) => {
  const { a, b, untilPaths } = await twoHosts(t);
  const ruleset = "nft --stateless list ruleset 2> /dev/null | grep MESARCH | sort";
  const forwarding = "cat /proc/sys/net/ipv4/conf/eth0/forwarding";
  await a.sh(`echo 0 > /proc/sys/net/ipv4/ip_forward; ${nativeTable("filter")}; ${nativeTable("mangle")}`);
  await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
  await untilPaths("ok");
  const before = await a.sh(ruleset);
  await a.repair();
  await a.open(A, PLUGINS);
  await a.applyStored();
  await a.repair();
  t.is(await a.sh(ruleset), before);
  t.is(await a.sh(forwarding), "2");
  await a.leave();
  t.is(await a.sh(ruleset), "");
  t.is(await a.sh(forwarding), "0");
});
