/** Tests the forwarding of a host with containers, with real packets. */
import test from "ava";
import { firewallSite, nativeTable } from "./firewall-site.ts";
import { IsolatedHost, PLUGINS } from "./isolated-host.ts";

const onSite = test.serial.skipIf(IsolatedHost.missing);
const PUBLISHED = [{ host: 31_000, container: 80, protocol: "tcp" }] as const;
const SETTINGS = "cd /proc/sys/net/ipv4; cat ip_forward conf/eth1/forwarding conf/eth2/forwarding | xargs";
const setRouter = (value: number): string => `echo ${value} > /proc/sys/net/ipv4/ip_forward`;

for (const isRouter of [false, true]) {
  onSite(`outsiders reach only a container's published port, and the host ${isRouter ? "stays" : "does not become"} a router`, async (t) => {
    const { host, left, right, startContainer } = await firewallSite(t);
    await host.sh(setRouter(Number(isRouter)));
    const { machine, address } = await startContainer(PUBLISHED);
    await Promise.all([machine.listen(80), right.machine.listen(80)]);
    for (const protocol of ["tcp", "udp"] as const) {
      t.true(await host.reaches(address, 80, protocol));
      t.true(await machine.reaches(right.ipv4, 80, protocol));
      t.true(await left.machine.isDropped(address, 80, protocol));
      t.true(await left.machine[isRouter ? "reaches" : "isDropped"](right.ipv4, 80, protocol));
    }
    t.true(await left.machine.reaches(left.host.ipv4, 31_000));
    t.is(await host.sh(SETTINGS), isRouter ? "1 1 1" : "0 2 2");
  });
}

onSite("a repair follows the admin's changes of ip_forward, and a restarted agent knows which interfaces it opened", async (t) => {
  const { host, left, right, startContainer } = await firewallSite(t);
  const { machine } = await startContainer();
  await right.machine.listen(80);
  await host.sh(setRouter(1));
  await host.repair();
  t.true(await left.machine.reaches(right.ipv4, 80));
  await host.sh(setRouter(0));
  t.true(await machine.isDropped(right.ipv4, 80));
  await host.repair();
  t.true(await machine.reaches(right.ipv4, 80));
  t.true(await left.machine.isDropped(right.ipv4, 80));
  await host.sh("iptables -t mangle -F");
  await host.start(PLUGINS);
  await host.repair();
  t.true(await left.machine.isDropped(right.ipv4, 80));
});

onSite("without its bridges, a host has its earlier settings and no rules", async (t) => {
  const { host, startContainer } = await firewallSite(t);
  await host.sh("echo 1 > /proc/sys/net/ipv4/conf/eth2/forwarding");
  await startContainer();
  t.is(await host.sh(SETTINGS), "0 2 1");
  await host.leave("run-1");
  await host.sh("ip link delete mesarch0");
  await host.repair();
  t.is(await host.sh(SETTINGS), "0 0 1");
  t.notRegex(await host.sh("iptables-save"), /MESARCH/);
});

for (const tables of [["filter"], ["filter", "mangle"]]) {
  onSite(`containers work, and repairs add nothing, if nft wrote the tables: ${tables.join(", ")}`, async (t) => {
    const { host, left, right, startContainer } = await firewallSite(t);
    const ruleset = "nft --stateless list ruleset 2> /dev/null";
    await host.sh(tables.map((table) => nativeTable(table)).join("\n"));
    const { machine, address } = await startContainer(PUBLISHED);
    await Promise.all([machine.listen(80), right.machine.listen(80)]);
    const before = await host.sh(ruleset);
    for (let round = 0; round < 2; round++) {
      await host.repair();
      await host.repair();
      await host.start(PLUGINS);
    }
    t.is(await host.sh(ruleset), before);
    t.true(await machine.reaches(right.ipv4, 80));
    t.true(await left.machine.reaches(left.host.ipv4, 31_000));
    t.true(await left.machine.isDropped(address, 80));
  });
}

onSite("the network bridge has the MTU of the host's uplink", async (t) => {
  const { host, left, startContainer } = await firewallSite(t);
  await host.sh(`ip link set eth1 mtu 1460; ip route add default via ${left.ipv4}`);
  const { machine } = await startContainer();
  t.regex(await machine.sh("ip link show eth0"), / mtu 1460 /);
  t.regex(await host.sh("ip link show mesarch0"), / mtu 1460 /);
});

onSite("a firewall that drops by default lets containers reach the DNS forwarder, and nothing else on the host", async (t) => {
  const { host, left, right, startContainer } = await firewallSite(t);
  const forwarder = "169.254.53.53";
  await host.sh(`ip address add ${forwarder}/32 dev lo; iptables -P INPUT DROP; iptables -P FORWARD DROP`);
  const { machine } = await startContainer(PUBLISHED);
  await Promise.all([host.listenAt(forwarder, 53, 80), machine.listen(80), right.machine.listen(80)]);
  for (const protocol of ["tcp", "udp"] as const) {
    t.true(await machine.reaches(forwarder, 53, protocol));
    t.true(await machine.isDropped(forwarder, 80, protocol));
    t.true(await left.machine.isDropped(forwarder, 53, protocol));
  }
  t.true(await machine.reaches(right.ipv4, 80));
  t.true(await left.machine.reaches(left.host.ipv4, 31_000));
});
