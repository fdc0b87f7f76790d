/** Which firewalls would lose the tunnel's packets if they were not tracked. */
import test from "ava";
import { needsTracking } from "../../../src/agent/networks/cluster/firewall.ts";

const PORT = 6_051;
const chain = (name: string, ...rules: readonly string[]): string => [`\tchain ${name} {`, ...rules.map((rule) => `\t\t${rule}`), "\t}"].join("\n");

const UFW = [
  "-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
  "-A ufw-before-input -m conntrack --ctstate INVALID -j DROP",
  "-A ufw-track-output -p udp -m conntrack --ctstate NEW -j ACCEPT",
  "-A ufw-user-input -p udp -m udp --dport 6051 -j ACCEPT",
  chain("ufw-track-output", "meta l4proto udp ct state new counter packets 3 bytes 180 accept"),
].join("\n");

test("ufw and firewalld accept an untracked tunnel", (t) => {
  const stateful = chain("filter_INPUT", "ct state { established, related } accept", "ct state invalid drop", "reject with icmpx admin-prohibited");
  t.false(needsTracking("", PORT));
  t.false(needsTracking(UFW, PORT));
  for (const rule of ["udp dport 6051 accept", "udp dport 6051 ct state { new, untracked } accept"]) {
    t.false(needsTracking(`${stateful}\n${chain("filter_IN_public_allow", rule)}`, PORT), rule);
  }
});

test("a rule that could accept the tunnel only as a new connection, or that drops untracked packets, needs tracking", (t) => {
  for (const rule of [
    "udp dport 6051 ct state new accept",
    "ct state new udp dport { 53, 6051 } accept",
    "ct state established,new udp dport 6000-7000 accept",
    'ip saddr 10.0.0.0/24 ct state new accept comment "udp and tcp: do not drop"',
    "meta l4proto { tcp, udp } ct state new jump services",
    "ct state vmap { invalid : drop, established : accept, new : jump services }",
    "ct state invalid,untracked drop",
    "ct state != { established, related, new } drop",
    "-A INPUT -p udp -m state --state NEW -m udp --dport 6051 -j ACCEPT",
    "-A INPUT -p udp -m conntrack --ctstate NEW -j UDP",
    '-A INPUT -s 10.0.0.0/24 -m conntrack --ctstate NEW -m comment --comment "tcp too" -j ACCEPT',
    "-A INPUT -m conntrack --ctstate INVALID,UNTRACKED -j DROP",
    "-A INPUT -m conntrack ! --ctstate NEW -j DROP",
  ]) {
    t.true(needsTracking(`${UFW}\n${chain("input", rule)}`, PORT), rule);
  }
});

test("rules for other traffic do not need tracking", (t) => {
  for (const rule of [
    "tcp dport 22 ct state new accept",
    "udp dport 60510 ct state new accept",
    "ct state vmap { invalid : drop, established : accept, related : accept }",
    "-A INPUT -p udp -m conntrack --ctstate NEW -m udp --dport 53 -j ACCEPT",
    "-A INPUT -p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -m conntrack --ctstate NEW -j DROP",
    "-A INPUT -s 192.0.2.0/24 -m conntrack --ctstate NEW -j DROP",
  ]) {
    t.false(needsTracking(chain("input", rule), PORT), rule);
  }
});
