/**
 * Composes the nftables rules that isolate a host's containers (section 25). There are three tables:
 *
 *     bridge   checks the source of each frame, and hands IPv4 to the host's routing, even between neighbours
 *     ip       decides on each packet, and marks those for the tunnel with their sender
 *     netdev   turns that mark into the label, which is the frame's source address in the tunnel
 *
 * While a transaction replaces the tables, a packet can miss an entry of a map. Each such miss must end in a drop.
 */
import { HELPER_IDS, TENANT_IDS } from "../../containers/host/tenant-account.ts";
import { TUNNEL_DEVICE } from "../cluster/devices.ts";
import { guardScript, markingRules, PRIORITIES, unmarkingChains } from "./guard.ts";
import { ANONYMOUS, CONNECTION_MARKS, HOSTS, type Labels, type Sender } from "./labels.ts";
import { type BridgePort, BRIDGES } from "./ports.ts";

/** Containers with the same policy should share one object, and then share their rules. */
export interface Access {
  readonly sender: Sender;
  readonly admitted: readonly Sender[] | "all";
  readonly isInternal: boolean;
}

export interface Endpoint extends BridgePort {
  readonly runId: string;
  readonly access: Access;
  /** It belongs to a tenant. */
  readonly isRestricted: boolean;
}

export interface IsolationFacts {
  readonly labels: Labels;
  readonly range: string;
  /** Undefined if the tunnel's packets are encrypted, so that no process can imitate them. */
  readonly tunnelPort: number | undefined;
  /** The IPv4 address of the cloud's metadata service. Undefined if tenants may use it. */
  readonly metadataAddress: string | undefined;
  /** Each has an address of its own. */
  readonly endpoints: readonly Endpoint[];
  /** The users of tasks on the host's network, by uid. */
  readonly users: ReadonlyMap<number, Sender>;
}

/** The contents of the table of each family, and the script of the guard. */
export type Ruleset = Readonly<Partial<Record<"bridge" | "ip" | "netdev" | "guard", string>>>;

const OWN_BRIDGES = `{ ${BRIDGES.map(quoted).join(", ")} }`;
const TENANTS = `${TENANT_IDS.first}-${HELPER_IDS.first + HELPER_IDS.count - 1}`;
/** The tunnel's outer packet keeps the socket of the inner one, so only this mark distinguishes it from a user's datagram. */
const ENCAPSULATED = 0x6d00_0000;
/**
 * Marks a connection whose server seems to have opened it. Those between neighbours that are older than the rules may not have been
 * tracked, so the first packet seen can be the server's. The policy is then applied to the replies.
 */
const REVERSED = CONNECTION_MARKS + 0x1_0000;
const HAS_CONNECTION_MARK = `ct mark & 0xffff0000 == ${CONNECTION_MARKS}`;

export function isolationRules(facts: IsolationFacts): Required<Ruleset> {
  const senders = [...new Set([ANONYMOUS, ...facts.endpoints.map(({ access }) => access.sender), ...facts.users.values()])];
  const ip = [...addressSets(facts), ...hooks(facts), ...localChains(facts, senders), ...tunnelChains(facts), ...markingChains(facts)];
  return {
    bridge: [...bridgeTable(facts.endpoints), ...unmarkingChains("bridge")].join("\n"),
    ip: [...ip, ...unmarkingChains("ip")].join("\n"),
    netdev: labelTable(facts, senders).join("\n"),
    guard: guardScript(facts.endpoints.map(({ device }) => device)),
  };
}

function bridgeTable(endpoints: readonly Endpoint[]): string[] {
  const each = (element: (endpoint: Endpoint) => string): string[] => endpoints.map((port) => `${quoted(port.device)}${element(port)}`);
  return [
    set(
      "ports",
      "ifname",
      each(() => ""),
    ),
    set(
      "sources",
      "ifname . ether_addr . ipv4_addr",
      each(({ mac, address }) => ` . ${mac} . ${address}`),
    ),
    set(
      "destinations",
      "ifname . ipv4_addr",
      each(({ address }) => ` . ${address}`),
    ),
    map(
      "gateways",
      "ifname : ether_addr",
      each(({ bridgeMac }) => ` : ${bridgeMac}`),
    ),
    filter("bridge", "prerouting", [
      "iifname != @ports accept",
      "ether type ip iifname . ether saddr . ip saddr @sources meta pkttype set host ether daddr set iifname map @gateways accept",
      "ether type arp iifname . ether saddr . arp saddr ip @sources iifname . arp saddr ether . arp saddr ip @sources accept",
      "drop",
    ]),
    // Frames for these reserved addresses skip the hook above.
    filter("bridge", "input", ["iifname @ports ether daddr & ff:ff:ff:ff:ff:f0 == 01:80:c2:00:00:00 drop"]),
    filter("bridge", "forward", ["oifname @ports iifname != @ports drop"]),
    // A bridge floods the frames for an address that it has not learned.
    filter("bridge", "postrouting", ["oifname != @ports accept", "ether type arp accept", "oifname . ip daddr @destinations accept", "drop"]),
  ];
}

function addressSets({ endpoints, users, labels }: IsolationFacts): string[] {
  const addresses = (isIncluded: (access: Access) => boolean): string[] => endpoints.filter(({ access }) => isIncluded(access)).map(addressOf);
  const published = endpoints.flatMap(({ address, published }) => published.map((port) => `${address} . ${port.protocol} . ${port.container}`));
  const marks = (separator: string): string[] => endpoints.map(({ address, runId }) => `${address} ${separator} ${labels.connectionMarkOf(runId)}`);
  return [
    set("containers", "ipv4_addr", endpoints.map(addressOf)),
    set(
      "open",
      "ipv4_addr",
      addresses(({ admitted }) => admitted === "all"),
    ),
    set(
      "internal",
      "ipv4_addr",
      addresses(({ isInternal }) => isInternal),
    ),
    set(
      "sources",
      "ether_addr . ipv4_addr",
      endpoints.map(({ mac, address }) => `${mac} . ${address}`),
    ),
    set(
      "selves",
      "ipv4_addr . ipv4_addr",
      endpoints.map(({ address }) => `${address} . ${address}`),
    ),
    set("restricted", "ipv4_addr", endpoints.filter(({ isRestricted }) => isRestricted).map(addressOf)),
    set("published", "ipv4_addr . inet_proto . inet_service", published),
    set("users", "uid", [...users.keys()].map(String)),
    set("clients", "ipv4_addr . mark", marks(".")),
    map("client_marks", "ipv4_addr : mark", marks(":")),
  ];
}

function hooks({ range, tunnelPort, metadataAddress }: IsolationFacts): string[] {
  // The entry of a connection outlives its container, so its translation alone does not prove that the port is published.
  const acceptPublished = "ct status dnat ip daddr . meta l4proto . th dport @published accept";
  const guard = [`udp dport ${tunnelPort} meta mark ${ENCAPSULATED} meta mark set 0 accept`, `udp dport ${tunnelPort} meta skuid != 0 drop`];
  // The agent's iptables rules do this too, but only the agent restores those after a reload.
  const closeTunnel = (match: string): string[] => (tunnelPort === undefined ? [] : [`${match} udp dport ${tunnelPort} drop`]);
  // It hands out the host's credentials. Its other ports stay open, because it is also the name server on Compute Engine.
  const closeMetadata = (match: string): string[] =>
    metadataAddress === undefined ? [] : [`${match} ip daddr ${metadataAddress} tcp dport { 80, 443 } goto refuse`];
  return [
    filter("ip", "forward", [
      'iifname != "mesarch*" oifname != "mesarch*" accept',
      ...closeTunnel('oifname != "mesarch*"'),
      `iifname ${OWN_BRIDGES} ip saddr @containers ether saddr . ip saddr != @sources drop`,
      `iifname ${OWN_BRIDGES} ip saddr @containers ip protocol icmp jump own_errors`,
      "ct state related accept",
      `ct direction reply ct mark ${REVERSED} iifname ${OWN_BRIDGES} goto from_container`,
      "ct direction reply goto reply",
      `iifname ${OWN_BRIDGES} jump claim`,
      `iifname ${OWN_BRIDGES} ip saddr @internal oifname != "mesarch*" goto refuse`,
      ...closeMetadata(`iifname ${OWN_BRIDGES} ip saddr @restricted`),
      `oifname != ${OWN_BRIDGES} accept`,
      acceptPublished,
      // Another agent on the host may have containers there.
      'oifname "mesarch0" ip daddr != @containers accept',
      `iifname ${quoted(TUNNEL_DEVICE)} goto from_tunnel`,
      `iifname ${OWN_BRIDGES} goto from_container`,
      "goto refuse",
    ]),
    filter("ip", "input", [
      ...closeTunnel('iifname "mesarch*"'),
      `iifname != ${OWN_BRIDGES} accept`,
      "ct state related accept",
      "ct direction reply accept",
      "jump claim",
      "meta l4proto { tcp, udp } th dport 53 accept",
      `ip saddr @internal ip daddr != ${range} goto refuse`,
    ]),
    filter("ip", "output", [
      ...(tunnelPort === undefined ? [] : guard),
      ...closeMetadata(`meta skuid ${TENANTS}`),
      "ip daddr != @containers accept",
      // The host routes between neighbours, and would redirect them to the direct path.
      "icmp type redirect drop",
      "ct state related accept",
      "ct direction reply goto reply",
      acceptPublished,
      "goto from_user",
    ]),
    // A container may report errors only about its own connections. One that this host does not know is invalid here, but related elsewhere.
    chain("own_errors", [
      "ct state invalid drop",
      "ct state related ip saddr . ct original ip saddr != @selves ip saddr . ct reply ip saddr != @selves drop",
    ]),
    // A mark that the host's own firewall has set is left alone.
    chain(
      "claim",
      ["ct mark 0", HAS_CONNECTION_MARK].map((match) => `${match} ct mark set ip saddr map @client_marks`),
    ),
    chain("reply", [`ct mark ${REVERSED} drop`, `${HAS_CONNECTION_MARK} ip daddr @containers ip daddr . ct mark != @clients drop`, "accept"]),
    // Hosts apply a change at different moments. An open connection survives a few dropped packets, but not a reset.
    chain("refuse", [
      "ct state != new drop",
      "tcp flags & (syn | ack) == syn reject with tcp reset",
      "meta l4proto tcp drop",
      "reject with icmp type admin-prohibited",
    ]),
  ];
}

/** Decides on packets from this host's containers and users, with one chain for each of their identities. */
function localChains({ endpoints, users }: IsolationFacts, senders: readonly Sender[]): string[] {
  const peers = new Map(senders.map((sender, at) => [sender, { name: `from_${at}`, servers: [] as string[], clients: [] as string[] }]));
  const bySender = Map.groupBy(endpoints, ({ access }) => access.sender);
  for (const [{ sender, admitted }, members] of Map.groupBy(endpoints, ({ access }) => access)) {
    for (const client of admitted === "all" ? [] : admitted) {
      peers.get(client)?.servers.push(...members.map(addressOf));
      if (client !== sender) peers.get(sender)!.clients.push(...(bySender.get(client) ?? []).map(addressOf));
    }
  }
  const target = (sender: Sender): string => `goto ${peers.get(sender)!.name}`;
  return [
    ...peers
      .values()
      .map(({ name, servers, clients }) =>
        chain(name, [
          ...ruleFor("ip daddr", servers, "accept"),
          "ip daddr @open accept",
          ...ruleFor("tcp flags & (syn | ack) == ack ip daddr", clients, "jump reversed"),
          "goto refuse",
        ]),
      ),
    chain("reversed", [`ct state new ct mark set ${REVERSED}`, `ct mark ${REVERSED} accept`]),
    chain("from_container", [
      ...ruleFor(
        "ip saddr vmap",
        endpoints.map(({ address, access }) => `${address} : ${target(access.sender)}`),
      ),
      "drop",
    ]),
    chain("from_user", [
      ...ruleFor(
        "meta skuid vmap",
        Array.from(users, ([uid, sender]) => `${uid} : ${target(sender)}`),
      ),
      "meta skuid @users drop",
      `meta skuid ${TENANTS} ${target(ANONYMOUS)}`,
    ]),
  ];
}

/** Decides on packets from other hosts, with one chain for each policy. */
function tunnelChains({ endpoints, labels }: IsolationFacts): string[] {
  const policies = [...Map.groupBy(endpoints, ({ access }) => access)];
  const admit = ({ admitted }: Access): string[] =>
    admitted === "all"
      ? ["accept"]
      : [
          ...ruleFor(
            "ether saddr",
            [HOSTS, ...admitted].map((each) => labels.addressOf(each)),
            "accept",
          ),
          "goto refuse",
        ];
  return [
    ...policies.map(([access], at) => chain(`to_${at}`, admit(access))),
    chain("from_tunnel", [
      // No label. The sender's host may be about to get its rules, so the packet is not rejected.
      "ether saddr & ff:00:00:00:00:00 == 02:00:00:00:00:00 drop",
      ...ruleFor(
        "ip daddr vmap",
        policies.flatMap(([, members], at) => members.map(({ address }) => `${address} : goto to_${at}`)),
      ),
      "ip daddr @containers drop",
      "goto refuse",
    ]),
  ];
}

/** These follow the masquerading and all other rules that read marks. They overwrite any mark. */
function markingChains({ endpoints, users, labels }: IsolationFacts): string[] {
  return [
    map(
      "container_marks",
      "ipv4_addr : mark",
      endpoints.map(({ address, access }) => `${address} : ${labels.packetMarkOf(access.sender)}`),
    ),
    map(
      "user_marks",
      "uid : mark",
      Array.from(users, ([uid, sender]) => `${uid} : ${labels.packetMarkOf(sender)}`),
    ),
    hook("postrouting", "200", [
      `oifname != ${quoted(TUNNEL_DEVICE)} accept`,
      "meta mark set 0",
      "meta iif 0 goto mark_user",
      `iifname != ${OWN_BRIDGES} accept`,
      "meta mark set ip saddr map @container_marks accept",
      "ct direction original meta mark set ct original ip saddr map @container_marks",
    ]),
    chain("mark_user", [
      "meta mark set meta skuid map @user_marks",
      "meta skuid @users accept",
      `meta skuid ${TENANTS} meta mark set ${labels.packetMarkOf(ANONYMOUS)} accept`,
      `meta mark set ${labels.packetMarkOf(HOSTS)}`,
    ]),
  ];
}

function labelTable({ labels, tunnelPort }: IsolationFacts, senders: readonly Sender[]): string[] {
  return [
    map(
      "labels",
      "mark : ether_addr",
      [HOSTS, ...senders].map((sender) => `${labels.packetMarkOf(sender)} : ${labels.addressOf(sender)}`),
    ),
    chain("egress", [
      `type filter hook egress device ${quoted(TUNNEL_DEVICE)} priority 0;`,
      "ether saddr set meta mark map @labels",
      `meta mark set ${tunnelPort === undefined ? 0 : ENCAPSULATED}`,
    ]),
  ];
}

/** A filtering chain. It marks the packets that it checks, for the guard. */
function filter(family: keyof typeof PRIORITIES, name: string, rules: readonly string[]): string {
  return hook(name, String(PRIORITIES[family]), [...markingRules(family, name), ...rules]);
}

function hook(name: string, priority: string, rules: readonly string[]): string {
  return chain(name, [`type filter hook ${name} priority ${priority};`, ...rules]);
}

function chain(name: string, rules: readonly string[]): string {
  return [`chain ${name} {`, ...rules, "}"].join("\n");
}

function set(name: string, type: string, elements: readonly string[]): string {
  return `set ${name} { type ${type}; ${ruleFor("elements =", elements, ";").join("")} }`;
}

function map(name: string, type: string, elements: readonly string[]): string {
  return `map ${name} { type ${type}; ${ruleFor("elements =", elements, ";").join("")} }`;
}

/** Returns no rule for an empty list, which nftables does not accept. */
function ruleFor(match: string, elements: readonly string[], action = ""): string[] {
  return elements.length === 0 ? [] : [`${match} { ${[...new Set(elements)].join(", ")} } ${action}`];
}

function addressOf({ address }: Endpoint): string {
  return address;
}

function quoted(name: string): string {
  return `"${name}"`;
}
