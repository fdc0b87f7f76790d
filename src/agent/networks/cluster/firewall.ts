/** The iptables rules of the cluster network. They are in chains of their own, which are replaced atomically for each table. */
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { addressText, type Routes, subnetText } from "../../../core/model/cluster-network.ts";
import { BRIDGE_DEVICE, TUNNEL_DEVICE } from "./devices.ts";
import { PROBE_PORT } from "./paths.ts";
import { runTool, type VerifiedListings } from "./tools.ts";

const PREFIX = "MESARCH-NET";
/** A packet is compared only with the endpoints that share its last six bits: about 128 rules at most for 4,096 agents. */
const BUCKETS = 64;
/** Other software may have many thousand rules, which the agent need not read. */
const LIST = `rules=$(iptables-save) || exit; printf '%s\\n' "$rules" | grep -e '^[*]' -e ${PREFIX} || :`;

/** The rules of each table, as `iptables-save` prints them but without `-A`. */
export type Rules = Readonly<Record<string, readonly string[]>>;

export function firewallRules({ settings: { range, port }, subnet }: Membership, peers: Routes): Rules {
  const vxlan = `-p udp -m udp --dport ${port}`;
  const buckets = Map.groupBy(new Set(peers.values()), (endpoint) => endpoint % BUCKETS);
  const sources = [...buckets].flatMap(([bucket, endpoints]) => [
    `${PREFIX}-IN -s 0.0.0.${bucket}/0.0.0.${BUCKETS - 1} -j ${PREFIX}-${bucket}`,
    ...endpoints.map((endpoint) => `${PREFIX}-${bucket} -s ${addressText(endpoint)}/32 -j ACCEPT`),
  ]);
  return {
    // Here no rule of the filter table can override a DROP, and an ACCEPT still leaves the decision to the host's firewall.
    mangle: [
      `INPUT ${vxlan} -j ${PREFIX}-IN`,
      `${PREFIX}-IN -i mesarch+ -j DROP`,
      ...sources,
      `${PREFIX}-IN -j DROP`,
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

/** Rewrites the tables whose rules differ. Without rules, it removes the chains. */
export async function ensureFirewall(rules: Rules, verified?: VerifiedListings): Promise<void> {
  const listing = await runTool(["sh", "-c", LIST]);
  if (listing === verified?.get("firewall")) return;
  const sections = listing.split("*");
  const input = ["mangle", "nat", "filter"].flatMap((table) => {
    const listed = sections.find((section) => section.startsWith(`${table}\n`))?.split("\n") ?? [];
    const changes = tableChanges(listed, rules[table] ?? []);
    return changes.length === 0 ? [] : [`*${table}`, ...changes, "COMMIT"];
  });
  if (input.length > 0) await runTool("iptables-restore --wait --noflush", input);
  else verified?.set("firewall", listing);
}

/** Returns input for `iptables-restore`. Jumps from built-in chains keep their positions, so that an admin's rules can precede them. */
function tableChanges(listed: readonly string[], wanted: readonly string[]): string[] {
  const present = new Set(listed.filter((line) => line.startsWith("-A ")).map((line) => line.slice(3).trimEnd()));
  if (present.size === wanted.length && wanted.every((rule) => present.has(rule))) return [];
  const isOwn = (rule: string): boolean => rule.startsWith(PREFIX);
  const chainOf = (rule: string): string => rule.slice(0, rule.indexOf(" "));
  const chains = new Set(wanted.filter(isOwn).map(chainOf));
  const existing = listed.filter((line) => line.startsWith(":")).map((line) => chainOf(line.slice(1)));
  const unused = existing.filter((chain) => !chains.has(chain));
  return [
    // Declaring a chain empties it.
    ...[...chains, ...unused].map((chain) => `:${chain} - [0:0]`),
    ...[...present].filter((rule) => !isOwn(rule) && !wanted.includes(rule)).map((rule) => `-D ${rule}`),
    ...wanted.filter(isOwn).map((rule) => `-A ${rule}`),
    ...wanted.filter((rule) => !isOwn(rule) && !present.has(rule)).map((rule) => `-I ${rule}`),
    ...unused.map((chain) => `-X ${chain}`),
  ];
}
