import test from "ava";
import { firewallAdvice, type FirewallFacts } from "../../../src/cli/diagnostics/firewall-advice.ts";
import { judgeConnectionTracking } from "../../../src/cli/diagnostics/firewall-checks.ts";
import { missingAbilities } from "../../../src/cli/diagnostics/host-abilities.ts";
import { parseRange } from "../../../src/core/model/network/cluster-network.ts";

const FACTS: FirewallFacts = {
  firewalld: "",
  ufw: "",
  nftables: "",
  iptables: "",
  ports: [
    { protocol: "tcp", begin: 80, end: 80 },
    { protocol: "tcp", begin: 31_000, end: 32_000 },
    { protocol: "udp", begin: 6051, end: 6051 },
  ],
  uplink: { address: "192.168.0.5", device: "eth1" },
  containerRanges: [parseRange("10.208.0.0/12")!],
};
const commands = (facts: Partial<FirewallFacts>) => firewallAdvice({ ...FACTS, ...facts }).flatMap((advice) => advice.commands);

function zone(title: string, fields: Record<string, string>) {
  const all = { target: "default", interfaces: "", sources: "", services: "", ports: "", "source-ports": "", ...fields };
  return [title, ...Object.entries(all).map(([name, value]) => `  ${name}: ${value}`), "", ""].join("\n");
}

test("a host without a firewall needs no rules", (t) => {
  t.deepEqual(commands({ ufw: "Status: inactive\n", iptables: "*filter\n:INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\nCOMMIT\n" }), []);
});

test("firewalld must trust the bridges, although the CNI plugin has added single containers", (t) => {
  const uplink = zone("work (active)", { interfaces: "eth0", services: "ssh http" });
  const trusted = zone("trusted (active)", { target: "ACCEPT", sources: "10.208.0.2/32" });
  t.deepEqual(commands({ firewalld: zone("public (default)", {}) + trusted + uplink }), [
    "firewall-cmd --permanent --zone=trusted --add-interface=mesarch+",
    "firewall-cmd --permanent --zone=work --add-port=31000-32000/tcp --add-port=6051/udp",
    "firewall-cmd --reload",
  ]);
  const open = zone("public (default, active)", { interfaces: "eth0", ports: "80/tcp 31000-32000/tcp 6051/udp" });
  t.deepEqual(commands({ firewalld: open + zone("trusted (active)", { target: "ACCEPT", interfaces: "mesarch+" }) }), []);
  t.deepEqual(commands({ firewalld: uplink + zone("trusted (active)", { target: "ACCEPT", sources: "10.208.0.0/12 192.168.0.0/24" }) }), []);
});

test("ufw needs the ports that none of its rules allows", (t) => {
  const ufw = (...rules: string[]) => ["Status: active", "Default: deny (incoming), allow (outgoing), deny (routed)", "", ...rules].join("\n");
  t.deepEqual(commands({ ufw: ufw("22/tcp        LIMIT IN    Anywhere", "80,443/tcp (Nginx Full)  ALLOW IN    Anywhere") }), [
    "ufw allow 31000:32000/tcp comment mesarch",
    "ufw allow 6051/udp comment mesarch",
  ]);
  t.deepEqual(commands({ ufw: ufw("80,31000:32000/tcp  ALLOW IN  Anywhere  # mesarch", "6051  ALLOW IN  10.0.0.0/24") }), []);
  t.deepEqual(commands({ ufw: ufw("Anywhere on eth1    ALLOW IN    Anywhere") }), []);
  t.deepEqual(commands({ ufw: ufw("Anywhere    ALLOW IN    192.168.0.6") }), []);
  t.is(commands({ ufw: ufw("Anywhere    ALLOW IN    198.51.100.7", "Anywhere on tailscale0    ALLOW IN    Anywhere") }).length, 2);
});

test("an nftables chain that ends with a reject needs rules, but the tables of iptables do not", (t) => {
  const table = (name: string, hook: string, rules: string) =>
    `table ${name} {\n\tchain main {\n\t\ttype filter hook ${hook} priority filter; policy accept;\n${rules}\n\t}\n}\n`;
  const input = table("inet host", "input", '\t\tiif "lo" accept\n\t\ttcp dport { 22, 80 } accept\n\t\treject with icmpx admin-prohibited');
  t.deepEqual(commands({ nftables: input }), [
    `nft 'insert rule inet host main iifname "mesarch*" meta l4proto { tcp, udp } th dport { 9, 53 } accept'`,
    "nft 'insert rule inet host main tcp dport { 31000-32000 } accept'",
    "nft 'insert rule inet host main udp dport { 6051 } accept'",
  ]);
  t.deepEqual(commands({ nftables: table("ip filter", "forward", "\t\tdrop"), iptables: "*filter\nCOMMIT\n" }), []);
});

test("an iptables chain INPUT that drops needs the ports", (t) => {
  const iptables =
    "*filter\n:INPUT DROP [0:0]\n-A INPUT -i lo -j ACCEPT\n-A DOCKER-FORWARD -i docker0 -j ACCEPT\n-A INPUT -p tcp -m multiport --dports 80,31000:32000 -j ACCEPT\nCOMMIT\n";
  t.deepEqual(commands({ iptables }), ["iptables -I INPUT -p udp -m multiport --dports 6051 -j ACCEPT"]);
});

test("doctor warns before the table of tracked connections is full", (t) => {
  t.is(judgeConnectionTracking(700, 1_024).status, "ok");
  t.like(judgeConnectionTracking(800, 1_024), { check: "connections", status: "warning" });
});

test("each ability that a host lacks is named with its cause", (t) => {
  const able = { isRoot: true, hasControlGroups: true, address: "10.0.0.5", missingPackages: [] };
  t.deepEqual(missingAbilities(able), []);
  t.deepEqual(missingAbilities({ ...able, missingPackages: ["runc"] }), [
    "run containers, because packages are missing. Install runc, and restart the agent.",
  ]);
  t.deepEqual(missingAbilities({ ...able, missingPackages: ["btrfs-progs"] }), [
    "keep copies and backups of volumes, because packages are missing. Install btrfs-progs.",
  ]);
  t.regex(missingAbilities({ ...able, address: "fd00::5" }).join(), /^connect containers to the cluster network, because fd00::5 is not/);
  t.regex(missingAbilities({ ...able, missingPackages: ["iptables"] })[1], /^close the ports of tasks.*firewall.*31000-32000/);
});
