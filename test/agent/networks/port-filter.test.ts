/** The rules for private ports, with real packets. The left neighbour is in the cluster, and the right one is an outsider. */
import test from "ava";
import { TENANT_IDS } from "../../../src/agent/containers/host/tenant-account.ts";
import { firewallSite, nativeTable } from "./firewall-site.ts";
import { IsolatedHost, PLUGINS } from "./isolated-host.ts";

const onSite = test.serial.skipIf(IsolatedHost.missing);
const [PRIVATE, PUBLIC, UNALLOCATED] = [31_000, 31_001, 8_080];
const PROTOCOLS = ["tcp", "udp"] as const;
const OWN_RULES = "{ iptables-save; ip6tables-save; } | grep MESARCH || :";
const NATIVE_MANGLE = `${nativeTable("mangle")}; ${nativeTable("mangle", "ip6")}`;

onSite("19.6 a private port accepts only the sources, with TCP and UDP, and IPv4 and IPv6", async (t) => {
  const { host, left, right } = await firewallSite(t);
  await host.listen(PRIVATE, PUBLIC, UNALLOCATED, 22);
  await host.restrict(`${left.ipv4} ${left.ipv6}`);
  await host.allocate([22, PRIVATE], [PUBLIC]);
  for (const family of ["ipv4", "ipv6"] as const) {
    for (const protocol of PROTOCOLS) {
      const what = `${family} ${protocol}`;
      for (const port of [PUBLIC, UNALLOCATED, 22]) t.true(await right.machine.reaches(right.host[family], port, protocol), `${what} ${port}`);
      t.true(await right.machine.isDropped(right.host[family], PRIVATE, protocol), what);
      t.true(await left.machine.reaches(left.host[family], PRIVATE, protocol), what);
      t.true(await host.reaches(right.host[family], PRIVATE, protocol), what);
    }
  }
  await host.allocate([]);
  t.true(await right.machine.reaches(right.host.ipv4, PRIVATE));
});

onSite("19.6 the host's own connection to an outsider may use a private port's number", async (t) => {
  const { host, right } = await firewallSite(t);
  await right.machine.listen(PRIVATE);
  await host.sh(`echo ${PRIVATE} ${PRIVATE + 1} > /proc/sys/net/ipv4/ip_local_port_range`);
  await host.restrict("");
  await host.allocate([PRIVATE, PRIVATE + 1]);
  for (const protocol of PROTOCOLS) t.true(await host.reaches(right.ipv4, PRIVATE, protocol));
});

onSite("19.6 a container's published port is private unless it is public", async (t) => {
  const { host, left, right, startContainer } = await firewallSite(t);
  await host.restrict(left.ipv4);
  await host.allocate([PRIVATE], [PUBLIC]);
  const { machine } = await startContainer(
    [PRIVATE, PUBLIC].flatMap((port) => PROTOCOLS.map((protocol) => ({ host: port, container: 80, protocol }))),
  );
  await machine.listen(80);
  for (const protocol of PROTOCOLS) {
    t.true(await right.machine.reaches(right.host.ipv4, PUBLIC, protocol));
    t.true(await right.machine.isDropped(right.host.ipv4, PRIVATE, protocol));
    t.true(await left.machine.reaches(left.host.ipv4, PRIVATE, protocol));
    t.true(await machine.reaches(left.host.ipv4, PRIVATE, protocol));
  }
});

onSite("19.6 a tenant's process responds to outsiders only on a public port, and can connect to them", async (t) => {
  const { host, left, right, startProcess } = await firewallSite(t);
  const task = startProcess();
  await task.becomeUser(TENANT_IDS.first + 7);
  await Promise.all([task.listen(PUBLIC, UNALLOCATED), right.machine.listen(443)]);
  await host.restrict(`${left.ipv4} ${left.ipv6}`);
  await host.allocate([], [PUBLIC]);
  for (const family of ["ipv4", "ipv6"] as const) {
    for (const protocol of PROTOCOLS) {
      const what = `${family} ${protocol}`;
      t.true(await right.machine.reaches(right.host[family], PUBLIC, protocol), what);
      t.true(await right.machine.isDropped(right.host[family], UNALLOCATED, protocol), what);
      t.true(await left.machine.reaches(left.host[family], UNALLOCATED, protocol), what);
      t.true(await task.reaches(right[family], 443, protocol), what);
    }
  }
});

onSite("19.6 thousands of sources and hundreds of ports fit, and a source can be a range", async (t) => {
  const { host, left, right } = await firewallSite(t);
  const sources = Array.from({ length: 4_500 }, (_, index) => `10.1.${index >> 8}.${index & 255}`);
  const ports = Array.from({ length: 500 }, (_, index) => PRIVATE + 2 * index);
  await host.listen(ports.at(-1)!, PUBLIC);
  await host.restrict([...sources, left.ipv4].join(" "));
  await host.allocate(ports);
  t.true(await left.machine.reaches(left.host.ipv4, ports.at(-1)!));
  t.true(await right.machine.reaches(right.host.ipv4, PUBLIC));
  t.true(await right.machine.isDropped(right.host.ipv4, ports.at(-1)!));
  await host.restrict("192.168.2.0/24 fd00:2::/64");
  await host.allocate(ports);
  for (const family of ["ipv4", "ipv6"] as const) {
    t.true(await right.machine.reaches(right.host[family], ports.at(-1)!));
    t.true(await left.machine.isDropped(left.host[family], ports.at(-1)!));
  }
  t.notRegex(await host.sh(OWN_RULES), /10\.1\./);
});

for (const [kind, prepare] of [
  ["an empty firewall", ":"],
  ["a table mangle that was written with nft", NATIVE_MANGLE],
]) {
  onSite(`19.6 with ${kind}, the rules survive a restart and a reload, never grow, and are removed completely`, async (t) => {
    const { host, left, right } = await firewallSite(t);
    const ruleset = "nft --stateless list ruleset 2> /dev/null | grep MESARCH | sort";
    const isEnforced = async (): Promise<boolean> =>
      (await left.machine.reaches(left.host.ipv4, PRIVATE)) && (await right.machine.isDropped(right.host.ipv4, PRIVATE));
    await host.sh(prepare!);
    await host.listen(PRIVATE);
    await host.restrict(`${left.ipv4} 10.0.0.7`);
    await host.allocate([PRIVATE]);
    const before = await host.sh(ruleset);
    await host.repair();
    await host.start(PLUGINS);
    await host.allocate([PRIVATE]);
    await host.repair();
    t.is(await host.sh(ruleset), before);
    t.true(await isEnforced());

    await host.sh(`nft flush ruleset; ${prepare}`);
    await host.repair();
    t.is(await host.sh(ruleset), before);
    await host.sh(`nft flush ruleset; ${prepare}`);
    await host.allocate([PRIVATE, PUBLIC]);
    t.true(await isEnforced(), "a launch does not wait for the repair");

    await host.start(PLUGINS);
    await host.unrestrict();
    await host.allocate([PRIVATE]);
    t.true(await right.machine.reaches(right.host.ipv4, PRIVATE));
    t.is(await host.sh(ruleset), "");
  });
}

onSite("19.6 rules without a stored setting stay until the leader reports that access is unrestricted", async (t) => {
  const { host, left, right } = await firewallSite(t);
  await host.listen(PRIVATE);
  await host.restrict(left.ipv4);
  await host.allocate([PRIVATE]);
  await host.sh("rm /run/host-access");
  await host.start(PLUGINS);
  await host.allocate([PRIVATE]);
  t.true(await right.machine.isDropped(right.host.ipv4, PRIVATE));
  await host.unrestrict();
  await host.allocate([PRIVATE]);
  t.is(await host.sh(OWN_RULES), "");
});
