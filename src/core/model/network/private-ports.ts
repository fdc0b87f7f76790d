/** Which ports of a host only the cluster may reach while access is restricted (19.6). */
import { DiscoveryInfo_Visibility as Visibility, type ExecutorInfo, type Port, type TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { coalesce, differenceOf, includesRanges, pairsOf, type Ranges } from "../resources/ranges.ts";

export const PROTOCOLS = ["tcp", "udp"] as const;
type Protocol = (typeof PROTOCOLS)[number];

/** Both ends are included. */
export interface PortRange {
  readonly begin: number;
  readonly end: number;
  /** Absent if the range applies to both. */
  readonly protocol?: Protocol;
}

const INVALID_PORTS = coalesce([0, 0, 65_536, Number.MAX_SAFE_INTEGER]);

type PortOwner = Pick<TaskInfo | ExecutorInfo, "resources" | "discovery">;

/**
 * Returns the ports that are allocated to the tasks or their executors, and that none of them declares public, in ascending order.
 * Pass the tasks of one executor together, because they share their ports. `declared` has further public ports.
 */
export function privatePortsOf(tasks: readonly TaskInfo[], declared: readonly PortRange[] = []): PortRange[] {
  return withoutPorts(allocatedPortsOf(tasks), publicPortsOf(tasks, declared));
}

/** Returns `declared` and the ports that the tasks or their executors declare public, whether or not they are allocated. */
export function publicPortsOf(tasks: readonly TaskInfo[], declared: readonly PortRange[]): PortRange[] {
  const owners = tasks.flatMap(ownersOf);
  const shared = allocatedToAll(owners);
  return byProtocol((protocol) => {
    const ports = coalesce([...owners.flatMap((owner) => publicPairs(owner, protocol, shared)), ...pairsFor(declared, protocol)]);
    return differenceOf(ports, INVALID_PORTS);
  });
}

export function withoutPorts(ports: readonly PortRange[], removed: readonly PortRange[]): PortRange[] {
  if (ports.length === 0) return [];
  return byProtocol((protocol) => differenceOf(coalesce(pairsFor(ports, protocol)), coalesce(pairsFor(removed, protocol))));
}

function pairsFor(ports: readonly PortRange[], protocol: Protocol): number[] {
  return ports.flatMap((range) => ((range.protocol ?? protocol) === protocol ? [range.begin, range.end] : []));
}

function byProtocol(rangesOf: (protocol: Protocol) => Ranges): PortRange[] {
  const [tcp = [], udp = []] = PROTOCOLS.map((protocol) => portRanges(rangesOf(protocol)));
  if (JSON.stringify(tcp) === JSON.stringify(udp)) return tcp;
  const all = [...tcp.map((range): PortRange => ({ ...range, protocol: "tcp" })), ...udp.map((range): PortRange => ({ ...range, protocol: "udp" }))];
  return all.sort((a, b) => a.begin - b.begin);
}

/** Returns the private and the public ports, in ascending order. */
export function allocatedPortsOf(tasks: readonly TaskInfo[]): PortRange[] {
  return portRanges(allocatedToAll(tasks.flatMap(ownersOf)));
}

function ownersOf(task: TaskInfo): PortOwner[] {
  return task.executor === undefined ? [task] : [task, task.executor];
}

function allocatedToAll(owners: readonly PortOwner[]): Ranges {
  return coalesce(owners.flatMap((owner) => pairsOf(allocatedPorts(owner))));
}

function portRanges(ranges: Ranges): PortRange[] {
  const pairs = pairsOf(ranges);
  return Array.from({ length: pairs.length / 2 }, (_, index) => ({ begin: pairs[2 * index]!, end: pairs[2 * index + 1]! }));
}

function allocatedPorts({ resources }: PortOwner): Ranges {
  const ranges = resources.flatMap(({ name, ranges }) => (name === "ports" ? (ranges?.range ?? []) : []));
  return coalesce(ranges.flatMap(({ begin, end }) => [Number(begin), Number(end)]));
}

/** A port's own visibility overrides that of its DiscoveryInfo. If a number is declared for both protocols, each has its own. */
function publicPairs(owner: PortOwner, protocol: Protocol, allocated: Ranges): readonly number[] {
  const ports = owner.discovery?.ports?.ports ?? [];
  const ofProtocol = new Set(ports.filter((port) => port.protocol?.toLowerCase() === protocol).map(({ number }) => number));
  // A port that is not allocated is never opened for the other protocol.
  const coversBoth = ({ number = 0, protocol: named = "" }: Port): boolean =>
    !PROTOCOLS.some((each) => each === named.toLowerCase()) || includesRanges(allocated, coalesce([number, number]));
  const applicable = ports.filter((port) => port.protocol?.toLowerCase() === protocol || (!ofProtocol.has(port.number) && coversBoth(port)));
  const declared = applicable.filter(({ visibility }) => visibility !== undefined);
  const pairsWhere = (isPublic: boolean): number[] =>
    declared.filter(({ visibility }) => (visibility === Visibility.EXTERNAL) === isPublic).flatMap(({ number = 0 }) => [number, number]);
  if (owner.discovery?.visibility !== Visibility.EXTERNAL) return pairsWhere(true);
  const inherited = coalesce([...pairsOf(allocatedPorts(owner)), ...applicable.flatMap(({ number = 0 }) => [number, number])]);
  return [...pairsWhere(true), ...pairsOf(differenceOf(inherited, coalesce(pairsWhere(false))))];
}
