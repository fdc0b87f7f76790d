/** The iptables rules of the cluster network. */
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { addressText, type Routes, subnetText } from "../../../core/model/network/cluster-network.ts";
import type { Tables } from "../firewall/changes.ts";
import { BRIDGE_DEVICE, TUNNEL_DEVICE } from "./devices.ts";
import { PROBE_PORT } from "./paths.ts";

export const PREFIX = "MESARCH-NET";
/** A set of its own, because the network also works on a kernel without the table `raw`. */
export const UNTRACKED_PREFIX = "MESARCH-RAW";
/** A packet is compared only with the endpoints that share its last six bits: about 128 rules at most for 4,096 agents. */
const BUCKETS = 64;

export function firewallRules({ settings: { range, port, isEncrypted }, subnet }: Membership, peers: Routes): Tables {
  const vxlan = `-p udp -m udp --dport ${port}`;
  return {
    // Here no rule of the filter table can override a DROP, and an ACCEPT still leaves the decision to the host's firewall.
    mangle: [
      `INPUT ${vxlan} -j ${PREFIX}-IN`,
      `${PREFIX}-IN -i mesarch+ -j DROP`,
      // WireGuard authenticates its peers, and may send from another of a host's addresses than the advertised one.
      ...(isEncrypted === true ? [] : sourceRules(peers)),
      // Masquerading would give a container's own VXLAN packets the address of an agent.
      `FORWARD ${vxlan} -j ${PREFIX}-FWD`,
      `${PREFIX}-FWD ! -o mesarch+ -j DROP`,
    ],
    nat: [`POSTROUTING -j ${PREFIX}-OUT`, `${PREFIX}-OUT -s ${subnetText(subnet)} ! -d ${range} -j MASQUERADE`],
    // For hosts whose policy is DROP. The CNI plugin `firewall` allows the containers' outbound traffic.
    filter: [
      `FORWARD -o ${BRIDGE_DEVICE} -j ${PREFIX}-FWD`,
      `${PREFIX}-FWD -i ${TUNNEL_DEVICE} -j ACCEPT`,
      `${PREFIX}-FWD -m conntrack --ctstate DNAT -j ACCEPT`,
      `INPUT -i ${TUNNEL_DEVICE} -j ${PREFIX}-IN`,
      `${PREFIX}-IN -p udp -m udp --dport ${PROBE_PORT} -j REJECT --reject-with icmp-port-unreachable`,
    ],
  };
}

function sourceRules(peers: Routes): string[] {
  const buckets = Map.groupBy(new Set(peers.values()), (endpoint) => endpoint % BUCKETS);
  const accepted = [...buckets].flatMap(([bucket, endpoints]) => [
    `${PREFIX}-IN -s 0.0.0.${bucket}/0.0.0.${BUCKETS - 1} -j ${PREFIX}-${bucket}`,
    ...endpoints.map((endpoint) => `${PREFIX}-${bucket} -s ${addressText(endpoint)}/32 -j ACCEPT`),
  ]);
  return [...accepted, `${PREFIX}-IN -j DROP`];
}

/** Each inner connection has its own source port in the tunnel, so the kernel would track it three times. */
export function untrackedRules(port: number): Tables {
  const [vxlan, chain] = [`-p udp -m udp --dport ${port}`, `${UNTRACKED_PREFIX}-VX`];
  return { raw: [`PREROUTING ${vxlan} -m addrtype --dst-type LOCAL -j ${chain}`, `OUTPUT ${vxlan} -j ${chain}`, `${chain} -j CT --notrack`] };
}

/**
 * Whether the host's firewall may admit the tunnel only by a rule for NEW packets, or may drop untracked packets.
 * `ruleset` is the output of `iptables-save` and `nft list ruleset`.
 */
export function needsTracking(ruleset: string, port: number): boolean {
  // The rules of ufw with a state only count connections, or limit their rate. Both programs list them.
  const rules = ruleset.replaceAll(/^-A ufw.*|^\tchain ufw[^]*?^\t\}|".*"/gm, "").split("\n");
  return rules.some((rule) => !isForOtherTraffic(rule, port) && dependsOnTracking(rule));
}

function isForOtherTraffic(rule: string, port: number): boolean {
  const named = /dport (\d+)(?: |$)/.exec(rule)?.[1];
  if (named !== undefined && Number(named) !== port) return true;
  return /\b(?:tcp|icmp|icmpv6)\b/.test(rule) && !/\budp\b/.test(rule);
}

function dependsOnTracking(rule: string): boolean {
  const match = /(! )?(?:--ctstate|--state|ct state) (!= )?(vmap )?(\{.*?\}|\S+)/.exec(rule.toLowerCase());
  if (match === null) return false;
  const [, notBefore, notAfter, isMap, states = ""] = match;
  if (isMap) return /\bnew\b|untracked : drop/.test(states);
  const matches = (state: string): boolean => states.includes(state) !== Boolean(notBefore ?? notAfter);
  const isDenial = /\b(?:drop|reject)\b/i.test(rule);
  return isDenial ? matches("untracked") && !matches("new") : matches("new") && !matches("untracked");
}
