/** The rules that let only the cluster's hosts reach the private ports of tasks (19.6). */
import { type PortRange, PROTOCOLS } from "../../../core/model/network/private-ports.ts";
import { TENANT_IDS } from "../../containers/host/tenant-account.ts";
import type { Tables } from "./changes.ts";

export interface PortFacts {
  readonly privatePorts: readonly PortRange[];
  /** The private and the public ones. */
  readonly allocatedPorts: readonly PortRange[];
  /** The public ports of tenants that are not allocated. */
  readonly tenantPorts: readonly { readonly uid: number; readonly ports: readonly PortRange[] }[];
  /** The interfaces of this host's containers and of the tunnel, as patterns of iptables. */
  readonly taskDevices: readonly string[];
}

/** A packet is compared only with the IPv4 addresses that share its last six bits. */
const BUCKETS = 64;
/** The match `multiport` takes 15 numbers. */
const RANGES_PER_RULE = 7;
const SSH_PORT = 22;
const MAX_PORT = 65_535;
const TENANTS = `${TENANT_IDS.first}-${TENANT_IDS.first + TENANT_IDS.count - 1}`;

/**
 * The chain `PREFIX-FROM` drops packets that come from no source, and `PREFIX-TO` drops replies that go to none. For the others they
 * return, so that the host's own firewall still decides. They are a set of their own, so that a launch does not rewrite a rule for
 * each host of the cluster.
 */
export function sourceRules(prefix: string, sources: readonly string[]): Tables {
  const bucketOf = (source: string): number | undefined => (/^[\d.]+$/.test(source) ? Number(source.split(".")[3]) % BUCKETS : undefined);
  const buckets = Map.groupBy(sources, bucketOf);
  const ranges = buckets.get(undefined) ?? [];
  buckets.delete(undefined);
  const entry = (chain: string, option: string): string[] => [
    ...ranges.map((range) => `${chain} ${option} ${range} -j RETURN`),
    ...buckets.keys().map((bucket) => `${chain} ${option} 0.0.0.${bucket}/0.0.0.${BUCKETS - 1} -g ${prefix}-${bucket}`),
    `${chain} -j DROP`,
  ];
  // This match serves both directions. It cannot select the bucket, because it ignores a mask that is not a prefix.
  const addresses = [...buckets].flatMap(([bucket, members]) => [
    ...members.map((address) => `${prefix}-${bucket} -m conntrack --ctorigsrc ${address} -j RETURN`),
    `${prefix}-${bucket} -j DROP`,
  ]);
  return { mangle: [...entry(`${prefix}-FROM`, "-s"), ...entry(`${prefix}-TO`, "-d"), ...addresses] };
}

export function portRules(prefix: string, sourcePrefix: string, { privatePorts, allocatedPorts, tenantPorts, taskDevices }: PortFacts): Tables {
  const [input, output] = [`${prefix}-IN`, `${prefix}-OUT`];
  const trusted = ["lo", ...taskDevices];
  return {
    mangle: [
      // This precedes the translation of published ports, so it also covers those of containers.
      `PREROUTING -m addrtype --dst-type LOCAL -m conntrack --ctdir ORIGINAL -j ${input}`,
      ...trusted.map((device) => `${input} -i ${device} -j RETURN`),
      ...portMatches("--dports", privatePorts.flatMap(withoutSsh)).map((match) => `${input} ${match} -g ${sourcePrefix}-FROM`),
      // These also hold for a tenant's task that the rules of group-rules.ts do not cover.
      `OUTPUT -m owner --uid-owner ${TENANTS} -m conntrack --ctdir REPLY -j ${output}`,
      ...trusted.map((device) => `${output} -o ${device} -j RETURN`),
      ...portMatches("--sports", allocatedPorts).map((match) => `${output} ${match} -j RETURN`),
      ...tenantPorts.flatMap(({ uid, ports }) =>
        portMatches("--sports", ports).map((match) => `${output} ${match} -m owner --uid-owner ${uid} -j RETURN`),
      ),
      `${output} -g ${sourcePrefix}-TO`,
    ],
  };
}

/** An agent may offer this port by mistake, and a task that is allocated it must not lock the operator out. */
function withoutSsh(range: PortRange): PortRange[] {
  const parts = [
    { ...range, end: Math.min(range.end, SSH_PORT - 1) },
    { ...range, begin: Math.max(range.begin, SSH_PORT + 1) },
  ];
  return parts.filter(({ begin, end }) => begin <= end);
}

function portMatches(option: string, ranges: readonly PortRange[]): string[] {
  return PROTOCOLS.flatMap((protocol) => {
    const valid = ranges.filter((range) => (range.protocol ?? protocol) === protocol && range.begin <= MAX_PORT);
    const texts = valid.map(({ begin, end }) => (begin === Math.min(end, MAX_PORT) ? String(begin) : `${begin}:${Math.min(end, MAX_PORT)}`));
    const lists = Map.groupBy(texts, (_, index) => Math.floor(index / RANGES_PER_RULE));
    return [...lists.values()].map((list) => `-p ${protocol} -m multiport ${option} ${list.join(",")}`);
  });
}
