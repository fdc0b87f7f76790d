/** Composes the iptables rules in a container's network namespace. They are in chains of their own, beside the container's own rules. */
import { crc32 } from "node:zlib";
import { type GroupTable, STABLE_ADDRESS_RANGE, type StableTarget } from "../../../core/model/network/group-table.ts";

/** Docker's name server, which many configurations of nginx name. */
export const DOCKER_RESOLVER = "127.0.0.11";
export const CHAIN_PREFIX = "MESARCH-";

const MAX_ZONE = 65_535;

export interface RuleSettings {
  readonly table: GroupTable;
  /** The address of the host's DNS forwarder, if the container can reach it. */
  readonly forwarder: string | undefined;
  /** Selects the backend of the first connection, so that short-lived containers do not all use the same one. */
  readonly offset: number;
}

/** Returns the input of iptables-restore. Each table changes atomically, and a new backend is admitted before it gets connections. */
export function translationRules({ table: { targets }, forwarder, offset }: RuleSettings): string {
  const resolverRules = ["udp", "tcp"].map((protocol) => `-d ${DOCKER_RESOLVER} -p ${protocol} --dport 53 -j DNAT --to-destination ${forwarder}`);
  return [
    chain("filter", "FILTER", filterRules(targets)),
    chain("nat", "NAT", [...(forwarder === undefined ? [] : resolverRules), ...targets.flatMap((target) => balancingRules(target, offset))]),
    chain("raw", "ZONES", targets.map(zoneRule)),
  ].join("");
}

/** Returns the stable addresses that have lost all of their earlier backends, so that none of their connections can continue. */
export function abandonedAddresses(before: GroupTable, after: GroupTable): string[] {
  const remaining = new Map(after.targets.map((target) => [target.address, new Set(membersOf(target))]));
  const isAbandoned = (target: StableTarget): boolean => !membersOf(target).some((member) => remaining.get(target.address)?.has(member));
  return before.targets.filter((target) => membersOf(target).length > 0 && isAbandoned(target)).map(({ address }) => address);
}

function chain(table: string, suffix: string, rules: readonly string[]): string {
  const name = `${CHAIN_PREFIX}${suffix}`;
  return [`*${table}`, `:${name} - [0:0]`, `-I OUTPUT -j ${name}`, ...rules.map((rule) => `-A ${name} ${rule}`), "COMMIT\n"].join("\n");
}

/** These see a packet after its translation. They reject one that was not translated, or whose backend is no longer listed. */
function filterRules(targets: readonly StableTarget[]): string[] {
  return [
    // An invalid packet is not translated either, but its connection may be healthy.
    `-d ${STABLE_ADDRESS_RANGE} -m conntrack --ctstate INVALID -j DROP`,
    // This includes the rejections themselves, and the replies to a real client in the range.
    "-m conntrack --ctdir REPLY -j RETURN",
    `-m conntrack ! --ctorigdst ${STABLE_ADDRESS_RANGE} -j RETURN`,
    ...targets.flatMap((target) => membersOf(target).map((member) => `-d ${member} -m conntrack --ctorigdst ${target.address} -j RETURN`)),
    `-p tcp -m conntrack --ctorigdst ${STABLE_ADDRESS_RANGE} -j REJECT --reject-with tcp-reset`,
    `-m conntrack --ctorigdst ${STABLE_ADDRESS_RANGE} -j REJECT`,
  ];
}

/** Round robin: of n backends, the first rule takes every nth connection, the next every (n-1)th of the rest, and so on. */
function balancingRules({ address, backends }: StableTarget, offset: number): string[] {
  return backends.map((_, index) => {
    const remaining = backends.length - index;
    const share = remaining === 1 ? "" : ` -m statistic --mode nth --every ${remaining} --packet 0`;
    return `-d ${address}${share} -j DNAT --to-destination ${backends[(index + offset) % backends.length]}`;
  });
}

/**
 * The kernel keeps a UDP flow's backend for as long as packets are sent. Each set of backends therefore has its own conntrack zone,
 * in which the flow is new. This needs no program that deletes conntrack entries.
 */
function zoneRule(target: StableTarget): string {
  const zone = 1 + (crc32(membersOf(target).sort().join()) % MAX_ZONE);
  return `-d ${target.address} -p udp -j CT --zone-orig ${zone}`;
}

function membersOf({ backends, draining }: StableTarget): string[] {
  return [...backends, ...draining];
}
