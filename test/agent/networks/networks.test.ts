import test from "ava";
import { IsolatedHost } from "./isolated-host.ts";

const A = "a".repeat(32);
const B = "b".repeat(32);
const bridge = { name: "bridge", ports: [] };

test.skipIf(IsolatedHost.missing)("runs on the default bridge reach each other and mapped ports, and leave nothing behind", async (t) => {
  await using host = await IsolatedHost.make();
  const agent = host.agent();
  const [a, b] = await Promise.all([
    agent.join(A, [{ ...bridge, ports: [{ host: 31000, container: 80, protocol: "tcp" }] }]),
    agent.join(B, [bridge]),
  ]);
  t.deepEqual(
    [a, b].map(({ networks }) => networks.map(({ name, addresses }) => [name, addresses.length])),
    [[["bridge", 1]], [["bridge", 1]]],
  );
  await host.serve(a, 80, "hello");
  const [address] = a.networks[0]!.addresses;
  t.is(await host.readFrom(b, address!, 80), "hello");
  t.is(await host.readFrom(undefined, "127.0.0.1", 31000), "hello");
  t.is(await host.readFrom(b, "172.30.0.1", 31000), "hello");
  t.is(await host.readFrom(a, "127.0.0.1", 80), "hello");
  t.deepEqual((await agent.list()).sort(), [A, B]);
  await Promise.all([agent.leave(A), agent.leave(B)]);
  await agent.leave(A);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("28.1: a built-in network leaves out the excluded addresses", async (t) => {
  await using host = await IsolatedHost.make();
  const agent = host.agent();
  const a = await agent.join(A, [{ ...bridge, excluded: ["172.30.0.5", "172.30.0.2", "172.30.0.3", "10.0.0.4"] }]);
  const b = await agent.join(B, [{ ...bridge, excluded: ["172.30.0.5"] }]);
  t.deepEqual([a.networks[0]!.addresses, b.networks[0]!.addresses], [["172.30.0.4"], ["172.30.0.6"]]);
  await host.serve(a, 80, "hello");
  t.is(await host.readFrom(b, "172.30.0.4", 80), "hello");
  await Promise.all([agent.leave(A), agent.leave(B)]);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("a mapped port is reachable from other hosts even if the FORWARD policy is DROP", async (t) => {
  await using host = await IsolatedHost.make();
  const other = await host.neighbour("10.9.0.1", "10.9.0.2");
  await host.output("iptables", "-P", "FORWARD", "DROP");
  const agent = host.agent();
  const a = await agent.join(A, [{ ...bridge, ports: [{ host: 31000, container: 80, protocol: "tcp" }] }]);
  await host.serve(a, 80, "hello");
  t.is(await host.readFrom(other, "10.9.0.1", 31000), "hello");
  await host.serve(other, 80, "from elsewhere");
  t.is(await host.readFrom(a, "10.9.0.2", 80), "from elsewhere");
  await agent.leave(A);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("a restarted agent finds the networks of a run and can release them", async (t) => {
  await using host = await IsolatedHost.make();
  const first = host.agent();
  const joined = await first.join(A, [bridge]);
  await first.kill();
  const second = host.agent();
  t.deepEqual(await second.joined(A), joined);
  t.deepEqual(await second.join(A, [bridge]), joined);
  t.deepEqual(await second.list(), [A]);
  await second.leave(A);
  t.is(await second.joined(A), undefined);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("after a reboot a run joins again, and its old resources are released", async (t) => {
  await using host = await IsolatedHost.make();
  const first = host.agent();
  const { namespace } = await first.join(A, [{ ...bridge, ports: [{ host: 31000, container: 80, protocol: "tcp" }] }]);
  await first.kill();
  // Remove the state that a reboot loses.
  await host.output("sh", "-c", 'umount "$0"; ip link del mesarch0; iptables-save | grep -v "^[:-]" | iptables-restore', namespace);
  const second = host.agent();
  const again = await second.join(A, [bridge]);
  await host.serve(again, 80, "hello");
  t.is(await host.readFrom(undefined, again.networks[0]!.addresses[0]!, 80), "hello");
  await second.leave(A);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("a restarted agent waits for the plugin that its predecessor started, and undoes its work", async (t) => {
  await using host = await IsolatedHost.make();
  await host.configure("slow.conf", { name: "slow", type: "slow" });
  // The plugin has a single address, so a second ADD succeeds only after a DEL.
  await host.plugin(
    "slow",
    `
    case $CNI_COMMAND in
      ADD) echo >> begun; until [ -e go ]; do sleep 0.05; done; [ ! -e taken ] && echo > taken && echo '{"ip4": {"ip": "10.1.1.1/24"}}' ;;
      DEL) rm -f taken ;;
    esac`,
  );
  const first = host.agent();
  void first.join(A, [{ name: "slow", ports: [] }]).catch(() => {});
  await host.waitForFile("begun");
  await first.kill();
  const second = host.agent();
  const joining = second.join(A, [{ name: "slow", ports: [] }]);
  await host.write("go");
  t.deepEqual((await joining).networks, [{ name: "slow", addresses: ["10.1.1.1"] }]);
  await second.leave(A);
  t.false(host.has("taken"));
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("a plugin that fails, hangs or returns an invalid result is reported, and its network is released", async (t) => {
  await using host = await IsolatedHost.make();
  const script = (add: string): string => `[ "$CNI_COMMAND" = ADD ] || exec rm begun; echo > begun; ${add}`;
  const plugins = {
    fails: [`echo '{"code": 11, "msg": "no address", "details": "ask\\\\nlater"}'; exit 1`, "no address: ask later"],
    dies: ["echo out of luck >&2; exit 3", "out of luck (status 3)"],
    hangs: ["sleep 1000 & wait", "it did not finish within 4 s"],
    babbles: ["echo hello", "it returned an invalid result: hello"],
    lies: [`echo '{"ips": [{"address": 7}]}'`, 'it returned an invalid result: {"ips": [{"address": 7}]}'],
    silent: ["", "it returned no output"],
  } as const;
  const [usual, withShortTimeout] = [host.agent(), host.agent({ limitMs: 4_000 })];
  for (const [name, [add, reason]] of Object.entries(plugins)) {
    await host.plugin(name, script(add));
    await host.configure(`${name}.conf`, { name, type: name });
    const agent = name === "hangs" ? withShortTimeout : usual;
    const message = `network ${name}: CNI plugin ${name}: ${reason}`;
    await t.throwsAsync(agent.join(A, [{ name, ports: [] }]), { code: "unavailable", message });
    t.false(host.has("begun"), name);
    t.deepEqual(await host.leftovers(), [], name);
  }
});

test.skipIf(IsolatedHost.missing)("a network that cannot be released stays recorded for a later attempt", async (t) => {
  await using host = await IsolatedHost.make();
  await host.plugin("stubborn", `[ "$CNI_COMMAND" = ADD ] && echo '{}' && exit; [ -e mended ] || { echo not now >&2; exit 1; }`);
  await host.configure("1.conf", { name: "stubborn", type: "stubborn" });
  const agent = host.agent();
  const { namespace } = await agent.join(A, [{ name: "stubborn", ports: [] }]);
  const isMounted = async (): Promise<boolean> => (await host.output("cat", "/proc/self/mountinfo")).includes(namespace);
  t.true(await isMounted());
  await t.throwsAsync(agent.leave(A), { code: "unavailable", message: "network stubborn: CNI plugin stubborn: not now (status 1)" });
  t.deepEqual(await agent.list(), [A]);
  t.false(await isMounted(), "the namespace is released nevertheless");
  await host.write("mended");
  await agent.leave(A);
  t.deepEqual(await agent.list(), []);
});

test.skipIf(IsolatedHost.missing)("each join uses the current content of the configuration directory", async (t) => {
  await using host = await IsolatedHost.make();
  const agent = host.agent();
  await host.configure("10.conf", "{");
  const missing = (name: string): Promise<unknown> => t.throwsAsync(agent.join(A, [{ name, ports: [] }]), { code: "invalid" });
  const error = await missing("web");
  t.regex(String(error), /this agent has no network "web"; available networks: "bridge"; .*10.conf cannot be used: it is not JSON/);
  // This configuration follows the Mesos manual, and uses the Mesos port mapper.
  const ipam = { type: "host-local", subnet: "10.20.0.0/24", routes: [{ dst: "0.0.0.0/0" }] };
  await host.configure("20.conf", {
    name: "web",
    type: "mesos-cni-port-mapper",
    chain: "M",
    delegate: { type: "bridge", bridge: "web0", isGateway: true, ipMasq: true, ipam },
  });
  const plugins = [
    { type: "bridge", bridge: "data0", ipam: { type: "host-local", ranges: [[{ subnet: "10.30.0.0/24" }]] }, dns: { nameservers: ["10.30.0.1"] } },
  ];
  await host.configure("30.conflist", { cniVersion: "0.4.0", name: "data", plugins });
  const joined = await agent.join(A, [
    { name: "web", ports: [{ host: 31001, container: 80, protocol: "tcp" }] },
    { name: "data", ports: [], addresses: ["10.30.0.77"] },
  ]);
  t.deepEqual(joined.networks, [
    { name: "web", addresses: ["10.20.0.2"] },
    { name: "data", addresses: ["10.30.0.77"], dns: { nameservers: ["10.30.0.1"] } },
  ]);
  t.is(joined.hostAddress, "10.20.0.1");
  await host.serve(joined, 80, "hello");
  t.is(await host.readFrom(undefined, "127.0.0.1", 31001), "hello");
  // Leaving uses the configuration that was recorded when the run joined.
  await host.configure("20.conf", "{}");
  await agent.leave(A);
  t.deepEqual(await host.leftovers(), []);
  await missing("web");
  await t.throwsAsync(agent.join(A, [bridge, bridge]), { code: "invalid", message: 'a task cannot join the network "bridge" twice' });
});

test.skipIf(IsolatedHost.missing)("a run without networks has a loopback interface, on which any user can bind to any port", async (t) => {
  await using host = await IsolatedHost.make();
  const agent = host.agent({ plugins: "/nowhere" });
  const none = await agent.join(A, []);
  t.deepEqual(none.networks, []);
  await host.serve(none, 80, "hello", ["setpriv", "--reuid=65534", "--clear-groups"]);
  t.is(await host.readFrom(none, "127.0.0.1", 80), "hello");
  const refusal = { code: "refused", message: "network bridge needs the CNI plugin bridge, which is not in /nowhere" };
  await t.throwsAsync(agent.join(B, [bridge]), refusal);
  t.deepEqual(await agent.list(), [A]);
});

test.skipIf(IsolatedHost.missing)("a plugin that loses the race for a shared iptables chain is retried a limited number of times", async (t) => {
  await using host = await IsolatedHost.make();
  const lost = `echo '{"msg": "iptables: CHAIN_USER_ADD failed (File exists): chain CNI-ADMIN"}'; exit 1`;
  await host.plugin("firewall", `[ "$CNI_COMMAND" = ADD ] || exit 0; [ -e made ] && echo '{}' && exit; echo > made; ${lost}`);
  await host.plugin("portmap", `[ "$CNI_COMMAND" = ADD ] || exit 0; ${lost}`);
  for (const name of ["firewall", "portmap"]) await host.configure(`${name}.conf`, { name, type: name });
  const agent = host.agent();
  await agent.join(A, [{ name: "firewall", ports: [] }]);
  await t.throwsAsync(agent.join(B, [{ name: "portmap", ports: [] }]), { code: "unavailable", message: /CHAIN_USER_ADD failed/ });
  t.deepEqual(await agent.list(), [A]);
});

test.skipIf(IsolatedHost.missing)("a configuration that its plugin rejects for ADD and DEL leaves nothing behind", async (t) => {
  await using host = await IsolatedHost.make();
  await host.configure("bad.conf", { cniVersion: "0.4.0", name: "bad", type: "bridge", mtu: "large" });
  await t.throwsAsync(host.agent().join(A, [{ name: "bad", ports: [] }]), { code: "unavailable", message: /mtu/ });
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("a run gets its requested addresses, and a port can be published on one address of the host", async (t) => {
  await using host = await IsolatedHost.make();
  await host.configure("fixed.conf", {
    cniVersion: "0.4.0",
    name: "fixed",
    type: "bridge",
    ipam: { type: "static", addresses: [{ address: "10.40.0.2/24" }] },
  });
  await host.configure("bare.conf", { cniVersion: "0.4.0", name: "bare", type: "bridge", ipam: { type: "static" } });
  const agent = host.agent();
  const ports = [{ host: 31000, container: 80, protocol: "tcp", hostIp: "127.0.0.1" }] as const;
  const joined = await agent.join(A, [
    { ...bridge, ports, addresses: ["172.30.0.99"], mac: "02:42:ac:11:00:02" },
    { name: "fixed", ports: [], addresses: ["10.40.0.7"] },
  ]);
  const interfaces = await host.output("nsenter", `--net=${joined.namespace}`, "ip", "address");
  for (const expected of ["link/ether 02:42:ac:11:00:02", "inet 172.30.0.99/16", "inet 10.40.0.7/24"])
    t.true(interfaces.includes(expected), interfaces);
  await host.serve(joined, 80, "hello");
  t.is(await host.readFrom(undefined, "127.0.0.1", 31000), "hello");
  await t.throwsAsync(host.readFrom(undefined, "172.30.0.1", 31000), { message: /refused/ });
  await t.throwsAsync(agent.join(B, [{ name: "bare", ports: [], addresses: ["10.40.0.8"] }]), { code: "invalid", message: /needs a prefix length/ });
  await agent.leave(A);
  t.deepEqual(await host.leftovers(), []);
});
