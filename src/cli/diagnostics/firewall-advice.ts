/** Decides which rules a host's own firewall lacks, and writes the commands that add them. */
import { contains, type AddressRange, parseAddress } from "../../core/model/network/cluster-network.ts";

/** Both ends are included. */
export interface NeededPorts {
  readonly protocol: "tcp" | "udp";
  readonly begin: number;
  readonly end: number;
}

/** Each text is empty if the host does not use that firewall. */
export interface FirewallFacts {
  /** The output of `firewall-cmd --list-all-zones`. */
  readonly firewalld: string;
  /** The output of `ufw status verbose`. */
  readonly ufw: string;
  /** The output of `nft list ruleset`. */
  readonly nftables: string;
  /** The output of `iptables-save`. */
  readonly iptables: string;
  /** The ports at which other hosts must reach this one. */
  readonly ports: readonly NeededPorts[];
  /** The address that the agent advertises, and its interface. */
  readonly uplink: { readonly address: string; readonly device: string };
  /** The networks of this host's containers. */
  readonly containerRanges: readonly AddressRange[];
}

export interface Advice {
  readonly problem: string;
  readonly remedy: string;
  readonly commands: readonly string[];
}

const RUN_AS_ROOT = "Run as root on this host:";
const BLOCKS_CONTAINERS = "blocks the traffic of containers";
const SERVICE_PORTS: Readonly<Record<string, string>> = { http: "80/tcp", https: "443/tcp" };

export function firewallAdvice(facts: FirewallFacts): Advice[] {
  return [...firewalldAdvice(facts), ...ufwAdvice(facts), ...nftablesAdvice(facts), ...iptablesAdvice(facts)];
}

/** A firewall that accepts everything from the host's own network, or from a neighbour in its /16, is assumed to accept the cluster. */
function isOwnNetwork({ address, device }: FirewallFacts["uplink"], sourceOrDevice: string): boolean {
  const [text = "", length = "32"] = sourceOrDevice.split("/");
  const [own, other, size] = [parseAddress(address), parseAddress(text), 2 ** (32 - Math.min(16, Number(length)))];
  return own === undefined || other === undefined ? sourceOrDevice === device : Math.floor(own / size) === Math.floor(other / size);
}

/** Whether one of the addresses or interfaces in the rules is of the host's own network. */
function trustsCluster(uplink: FirewallFacts["uplink"], rules: readonly string[]): boolean {
  return rules.flatMap((rule) => rule.match(/[\w./-]+/g) ?? []).some((each) => isOwnNetwork(uplink, each));
}

function firewalldAdvice({ firewalld, ports, uplink, containerRanges }: FirewallFacts): Advice[] {
  const zones = firewalld.split(/^(?=\S)/m).filter((zone) => /^\S+ \(.*(?:active|default)/.test(zone));
  if (zones.length === 0) return [];
  const field = (zone: string, name: string): string[] => new RegExp(`^ +${name}:(.*)`, "m").exec(zone)?.[1]!.match(/\S+/g) ?? [];
  const trusted = zones.filter((zone) => field(zone, "target")[0] === "ACCEPT" && !zone.startsWith("docker "));
  const [interfaces, sources] = [trusted.flatMap((zone) => field(zone, "interfaces")), trusted.flatMap((zone) => field(zone, "sources"))];
  const isOfContainers = (source: string): boolean => containerRanges.some((range) => contains(range, parseAddress(source.split("/")[0]!) ?? -1));
  // The CNI plugin `firewall` adds single containers as sources, which does not suffice.
  const trustsRange = sources.some((source) => isOfContainers(source) && /\/(?!32)/.test(source));
  const trustsContainers = trustsRange || interfaces.some((name) => /^mesarch[+*]$/.test(name));
  const sourceRules = firewalld.split("\n").filter((line) => / source address="[\d./]{7,18}" accept/.test(line));
  const trustsHosts = trustsCluster(uplink, [...sources.filter((source) => !isOfContainers(source)), ...interfaces, ...sourceRules]);
  const open = zones.flatMap((zone) => [...field(zone, "ports"), ...field(zone, "services").flatMap((name) => SERVICE_PORTS[name] ?? [])]);
  const closed = trustsHosts ? [] : closedPorts(ports, [...open, ...richRulePorts(zones.join(""))]);
  if (trustsContainers && closed.length === 0) return [];
  const problems = [...(trustsContainers ? [] : [BLOCKS_CONTAINERS]), ...(closed.length === 0 ? [] : [blocksPorts(closed)])];
  // Without --zone, the ports would be opened in the default zone, which the host's interface may not be in.
  const zone = zones.find((each) => !trusted.includes(each) && field(each, "interfaces").length > 0 && !each.startsWith("docker "));
  const addPorts = closed.map((each) => `--add-port=${portText(each, "-")}/${each.protocol}`).join(" ");
  const commands = [
    ...(trustsContainers ? [] : ["firewall-cmd --permanent --zone=trusted --add-interface=mesarch+"]),
    ...(closed.length === 0 ? [] : [`firewall-cmd --permanent ${zone === undefined ? "" : `--zone=${zone.split(" ", 1)[0]} `}${addPorts}`]),
    "firewall-cmd --reload",
  ];
  return [{ problem: `firewalld ${problems.join(", and ")}`, remedy: RUN_AS_ROOT, commands }];
}

function richRulePorts(zones: string): string[] {
  return Array.from(zones.matchAll(/port port="([\d-]+)" protocol="(\w+)" accept/g), ([, ports, protocol]) => `${ports}/${protocol}`);
}

/** The agent's own rules let containers through ufw. */
function ufwAdvice({ ufw, ports, uplink }: FirewallFacts): Advice[] {
  if (!/^Default: (?:deny|reject) \(incoming\)/m.test(ufw)) return [];
  const rules = ufw.split("\n").filter((line) => / (?:ALLOW|LIMIT) IN /.test(line));
  const destinations = rules.map((line) => line.split(/ (?:ALLOW|LIMIT) IN /)[0]!.replace(/^[\d.]{7,}\S*/, "Anywhere"));
  const forAllPorts = rules.filter((_, index) => /^Anywhere *(?:on \S+ *)?$/.test(destinations[index]!));
  if (trustsCluster(uplink, forAllPorts)) return [];
  const open = destinations.flatMap((destination) => destination.split(" "));
  const closed = closedPorts(ports, open);
  const commands = byProtocol(closed, ":", ",").map(([protocol, list]) => `ufw allow ${list}/${protocol} comment mesarch`);
  return closed.length === 0 ? [] : [{ problem: `ufw ${blocksPorts(closed)}`, remedy: RUN_AS_ROOT, commands }];
}

/** A packet must pass every table, so the agent's rules cannot override a drop in another one. */
function nftablesAdvice({ nftables, iptables, ports, uplink }: FirewallFacts): Advice[] {
  const isOfIptables = (family: string, table: string): boolean => family === "ip" && iptables.split("\n").includes(`*${table}`);
  return sections(nftables, /^table /m, /^(ip|inet) ([\w.-]+) \{([^]*)/).flatMap(([, family = "", table = "", body = ""]) => {
    if (table === "firewalld" || isOfIptables(family, table)) return [];
    return sections(body, /^\tchain /m, /^([\w.-]+) \{([^]*)/).flatMap(([, chain, rules = ""]) => {
      const hook = /type filter hook (input|forward) /.exec(rules)?.[1];
      const drops = /policy drop|^\t\t(?:counter packets \d+ bytes \d+ )?(?:log .*)?(?:drop|reject(?: with .*)?)$/m.test(rules);
      if (hook === undefined || !drops) return [];
      const missing = hook === "forward" ? missingForwardRules(body) : missingInputRules(body, ports, uplink);
      if (missing.length === 0) return [];
      return {
        problem: `the nftables chain ${family} ${table} ${chain} ${hook === "forward" ? BLOCKS_CONTAINERS : "blocks ports that the cluster needs"}`,
        remedy: "Add these rules to that chain in /etc/nftables.conf, too, so that they survive a reload. Run as root on this host:",
        commands: missing.map((rule) => `nft 'insert rule ${family} ${table} ${chain} ${rule}'`),
      };
    });
  });
}

function missingForwardRules(table: string): string[] {
  return ["iifname", "oifname"].filter((match) => !table.includes(`${match} "mesarch`)).map((match) => `${match} "mesarch*" accept`);
}

function missingInputRules(table: string, ports: readonly NeededPorts[], uplink: FirewallFacts["uplink"]): string[] {
  // Port 9 answers the path test of `mesarch doctor`.
  const ofContainers = table.includes('iifname "mesarch') ? [] : ['iifname "mesarch*" meta l4proto { tcp, udp } th dport { 9, 53 } accept'];
  const trustsHosts = trustsCluster(uplink, table.match(/^\t\t(?:ip saddr|iif|iifname) (?:\{.*\}|\S+) (?:counter .*)?accept/gm) ?? []);
  const accepted = matchLines(table, " accept", /(tcp|udp|th) dport (\{[\d, -]*\}|[\d-]+)/);
  const open = accepted.map(([, protocol, list]) => `${list!.replaceAll(/[{} ]/g, "")}${protocol === "th" ? "" : `/${protocol}`}`);
  const closed = trustsHosts ? [] : closedPorts(ports, open);
  return [...ofContainers, ...byProtocol(closed, "-", ", ").map(([protocol, list]) => `${protocol} dport { ${list} } accept`)];
}

/** The agent's own rules let containers through these chains. */
function iptablesAdvice({ iptables, firewalld, ufw, ports, uplink }: FirewallFacts): Advice[] {
  const filter = iptables.split(/^\*/m).find((table) => table.startsWith("filter\n")) ?? "";
  if (firewalld !== "" || ufw.includes("Status: active") || !/^:INPUT DROP|^-A INPUT -j (?:DROP|REJECT)/m.test(filter)) return [];
  if (trustsCluster(uplink, filter.match(/^-A (?!FORWARD|OUTPUT|DOCKER)\S+ -[si] \S+ -j ACCEPT/gm) ?? [])) return [];
  const accepted = matchLines(filter, "-j ACCEPT", /--dports? ([\d:,]+)/).map(({ 1: list, input }) => `${list}/${/-p (\w+)/.exec(input)?.[1]}`);
  const closed = closedPorts(ports, accepted);
  const commands = byProtocol(closed, ":", ",").map(([protocol, list]) => `iptables -I INPUT -p ${protocol} -m multiport --dports ${list} -j ACCEPT`);
  const remedy = "Add these rules to the file that your firewall loads at boot, too. Run as root on this host:";
  return closed.length === 0 ? [] : [{ problem: `iptables ${blocksPorts(closed)}`, remedy, commands }];
}

/** Splits the text where `start` matches, and returns the match of `pattern` in each part that has one. */
function sections(text: string, start: RegExp, pattern: RegExp): RegExpExecArray[] {
  const matches = text.split(start).map((part) => pattern.exec(part));
  return matches.slice(1).filter((match) => match !== null);
}

/** Returns the match of `pattern` in each line that contains `marker`. */
function matchLines(text: string, marker: string, pattern: RegExp): RegExpExecArray[] {
  const lines = text.split("\n").filter((line) => line.includes(marker));
  return lines.map((line) => pattern.exec(line)).filter((match) => match !== null);
}

/** `open` has texts such as `80,443/tcp`, `31000:32000/udp`, `31000-32000/udp` and `53`. Other texts are ignored. */
function closedPorts(needed: readonly NeededPorts[], open: readonly string[]): NeededPorts[] {
  const ranges = open.flatMap((text) => {
    const [list = "", protocol] = text.split("/");
    return list.split(",").map((range) => ({ protocol, ends: range.split(/[:-]/).map(Number) }));
  });
  const isOpen = ({ protocol, begin, end }: NeededPorts): boolean =>
    ranges.some((range) => (range.protocol ?? protocol) === protocol && range.ends[0]! <= begin && end <= range.ends.at(-1)!);
  return needed.filter((each) => !isOpen(each));
}

/** A rule of iptables or ufw takes 15 numbers, of which a range needs two. */
function byProtocol(ports: readonly NeededPorts[], dash: string, comma: string): [protocol: string, list: string][] {
  return [...Map.groupBy(ports, ({ protocol }) => protocol)].flatMap(([protocol, all]) => {
    const lists = Map.groupBy(all, (_, index) => Math.floor(index / 7));
    return [...lists.values()].map((list): [string, string] => [protocol, list.map((each) => portText(each, dash)).join(comma)]);
  });
}

function portText({ begin, end }: NeededPorts, dash: string): string {
  return begin === end ? String(begin) : `${begin}${dash}${end}`;
}

function blocksPorts(closed: readonly NeededPorts[]): string {
  return `blocks ${closed.length === 1 ? "a port" : `${closed.length} ports or ranges`} that other hosts and clients need`;
}
