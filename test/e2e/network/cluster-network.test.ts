/** The cluster network between two hosts that setup and join have prepared. The third host is not in the cluster. */
import test from "ava";
import { CONTAINER_AGENT, ContainerHosts, installContainerTools, installWireGuard, UserspaceWireGuard } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../support/hosts/isolated-hosts.ts";

const onHosts = test.serial.skipIf(ContainerHosts.missing);

/** `/` responds with the client's address, padded to many packets. `/ADDRESS` relays the response of that server. */
const SERVER = `http.createServer(async ({ url, socket }, response) => response.end(url === "/"
  ? socket.remoteAddress.padEnd(200000)
  : await fetch("http:/" + url + ":8000", { signal: AbortSignal.timeout(20000) }).then((other) => other.text(), String))).listen(8000, "0.0.0.0")`;

let hosts: Awaited<ReturnType<typeof isolatedHosts>> | undefined;
let h1: IsolatedHost, h2: IsolatedHost, outside: IsolatedHost;
let web: string, db: string;

const get = (host: IsolatedHost, address: string, path = "") => host.sh(`timeout 30 busybox wget -qO- http://${address}:8000/${path}`);
const doctor = async () => (await h1.run("mesarch doctor")).out;

test.after.always(() => hosts?.end());

onHosts("19.1 after setup and join, containers and hosts reach containers on other hosts, although forwarding is dropped by default", async (t) => {
  hosts = await isolatedHosts(3, { runsContainers: true });
  [h1, h2, outside] = hosts.hosts;
  for (const host of [h1, h2]) {
    await installContainerTools(host, ["unbound"]);
    host.write("/etc/mesarch/agent.yaml", CONTAINER_AGENT);
    await host.sh("iptables -P FORWARD DROP");
  }
  await h1.sh("ip route add blackhole 10.210.0.0/16");
  const printed = await h1.sh("mesarch setup --without cron,ingress");
  await h2.sh(printed.split("\n").find((line) => line.startsWith("mesarch join ") && !line.includes("--master"))!);
  const common = { args: ["/run/bin/node", "-e", SERVER], cpus: 0.1, mem: 128, networks: [{ name: "cluster" }] };
  const healthChecks = [{ path: "/", port: 8000, intervalSeconds: 2, timeoutSeconds: 60 }];
  const apps = ["web", "db"].map((id, index) => ({ id, ...common, healthChecks, constraints: [["hostname", "IS", `h${index + 1}`]] }));
  h1.write("/root/apps.json", JSON.stringify(apps));
  await h1.sh("mesarch service apply apps.json");
  const lookUp = (id: string) =>
    eventually(id, () =>
      h1.sh(`node -e 'dns.setServers(["${h1.address}:8053"]); dns.resolve4("${id}.services.mesarch", (_, [one]) => console.log(one))'`),
    );
  [web, db] = await Promise.all([lookUp("web"), lookUp("db")]);
  const listed = await h1.run("mesarch network list");
  t.regex(listed.err, /range 10\.176\.0\.0\/12, UDP port 6051, MTU automatic; isolated, not encrypted/);
  t.regex(listed.out, new RegExp(`h2 +${h2.address} +${db.replace(/\d+$/, "0/24")}`));
  t.is(await eventually("the routes", () => get(h2, web, db)), web);
  t.is(await get(h1, db, web), db);
});

onHosts("19.5 traffic that leaves the range has the host's address", async (t) => {
  outside.write("/root/server.js", SERVER);
  await outside.sh('node -e "$(cat server.js)" > /dev/null 2>&1 &');
  await eventually("the server", () => get(h2, outside.address));
  t.is(await get(h1, db, outside.address), h2.address);
});

onHosts("doctor tests the paths between agents, and names the port that a firewall blocks", async (t) => {
  await eventually("working paths", async () => /on 2 agents; 2 paths tested.*, and 2 between containers/.test(await doctor()));
  await h2.sh("iptables -A INPUT -p udp --dport 6051 -j DROP");
  t.regex(await doctor(), /does not work from h\d to h\d[^]*Allow UDP port 6051/);
  await h2.sh("iptables -D INPUT -p udp --dport 6051 -j DROP");
});

const FIREWALLS = {
  "an nftables firewall that drops by default": {
    table: "inet host",
    chains: ["input", "forward"],
    prepare: "",
  },
  "a table ip filter that iptables cannot read": {
    table: "ip filter",
    chains: ["INPUT", "FORWARD"],
    prepare: "delete table ip filter",
  },
};

for (const [name, { table, chains, prepare }] of Object.entries(FIREWALLS)) {
  onHosts(`doctor finds ${name}, and its commands repair the network`, async (t) => {
    const chain = (each: string) => `chain ${each} {
      type filter hook ${each.toLowerCase()} priority 0; policy drop
      ct state vmap { established : accept, related : accept }
      iif lo accept
      ip saddr ${h1.address} accept
    }`;
    h2.write("/root/rules.nft", `${prepare}\ntable ${table} {\n${chains.map(chain).join("\n")}\n}\n`);
    await h2.sh("nft -f rules.nft");
    const isFound = /does not work from h1 to h2|containers cannot reach each other from h1 to h2/;
    t.regex(await doctor(), isFound);
    const commands = (await h2.run("mesarch doctor")).out.match(/^ +nft .*/gm)!;
    const isForInput = (command: string) => command.includes(` ${chains[0]} `);
    await h2.sh(commands.filter(isForInput).join("\n"));
    t.regex(await doctor(), /containers cannot reach each other from h1 to h2/);
    await h2.sh(commands.filter((command) => !isForInput(command)).join("\n"));
    t.regex((await h2.run("mesarch doctor")).out, /ok +firewall/);
    await eventually("working paths", async () => /ok +network .*, and 2 between containers/.test(await doctor()));
    t.is(await get(h1, db, web), db);
    await h2.sh(`nft delete table ${table}`);
  });
}

onHosts("doctor finds containers that cannot resolve names", async (t) => {
  const rule = "PREROUTING -i mesarch1 -p udp --dport 53 -j DROP";
  await h2.sh(`iptables -t raw -A ${rule}`);
  t.regex(await doctor(), /containers cannot resolve the names of services on h2\n/);
  await h2.sh(`iptables -t raw -D ${rule}`);
});

onHosts("the agent enables forwarding again after ip_forward was reset", async (t) => {
  await h2.sh("echo 1 > /proc/sys/net/ipv4/ip_forward; echo 0 > /proc/sys/net/ipv4/ip_forward");
  await eventually("the repair", async () => (await get(h1, db, web)) === db);
  t.is(await h2.sh("cat /proc/sys/net/ipv4/ip_forward"), "0");
});

const EncryptingHosts = { missing: ContainerHosts.missing ?? UserspaceWireGuard.missing };
const withWireGuard = test.serial.skipIf(EncryptingHosts.missing);

withWireGuard(
  "26.3 26.4 26.5 encryption is turned on and off under running containers, with a host that lacks WireGuard and then loses its key",
  async (t) => {
    const peersOfH1 = () => h1.sh("nsenter --net=$(echo /run/mesarch-tunnel-*) wg show mesarch-wg peers");
    const untilTraffic = async (mtu: number) => {
      for (const host of [h1, h2]) await eventually("the MTU", async () => (await host.sh("ip link show master mesarch1")).includes(`mtu ${mtu}`));
      await eventually("traffic", async () => (await get(h1, web, db)) === web);
    };
    await installWireGuard(h1);
    t.regex((await h1.run("mesarch network encrypt --yes")).err, /agent h2: it cannot encrypt/);
    await h1.sh("mesarch network encrypt --yes --force");
    await eventually("only h2 to be cut off", async () => /encrypted, but h2 cannot enforce that/.test(await doctor()));
    t.notRegex(await doctor(), /Allow UDP port/);
    t.regex(await h1.sh("mesarch network list"), /h2 .*the network is encrypted, but the host/);
    await installWireGuard(h2);
    await untilTraffic(1390);
    await eventually("working paths", async () => /ok +network .*2 paths tested.*, and 2 between containers/.test(await doctor()));

    const lost = await peersOfH1();
    t.regex(lost, /^\S{44}$/);
    await h2.sh("rm /var/lib/mesarch/agent/cluster-network-key");
    await eventually("the new key", async () => !(await peersOfH1()).includes(lost));
    await untilTraffic(1390);

    await h1.sh("mesarch network encrypt --off --yes");
    await untilTraffic(1450);
    t.notRegex(await h2.sh("ls /run"), /mesarch-tunnel/);
  },
);

onHosts("19.5 the network works without any daemon, and an agent repairs it without a master", async (t) => {
  await Promise.all([h1.sh("mesarch host stop"), h2.sh("mesarch host stop")]);
  t.is(await get(h2, web, db), web);
  await h2.sh("ip link delete mesarch-vx; iptables -F; iptables -t nat -F; iptables -t mangle -F; mesarch host start");
  await eventually("the repair", async () => (await get(h2, web, db)) === web);
  await h1.sh("mesarch host start");
});

onHosts("19.5 disabling the network kills its tasks, and removes it from the hosts", async (t) => {
  await eventually("a leader", () => h1.sh("mesarch network disable"));
  for (const host of [h1, h2]) {
    await eventually("the removal", async () => !/mesarch-vx|mesarch1|veth.{8}@|MESARCH-NET/.test(await host.sh("ip link; iptables-save")));
  }
  await eventually("the tasks' end", async () => /no longer has the subnet/.test(await h1.sh("mesarch task list --all -o json")));
  t.regex((await h1.run("mesarch network list")).err, /not enabled/);
});
