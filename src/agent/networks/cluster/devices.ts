/**
 * The kernel's part of the cluster network. A packet from a container in 10.208.1.0/24 to 10.208.7.5 takes this path:
 *
 *     bridge      mesarch1, with the gateway 10.208.1.1
 *     route       10.208.7.0/24 via 10.208.7.0, the other host's address on its tunnel
 *     neighbour   10.208.7.0 has the MAC address 02:6d:0a:d0:07:00, which is derived from the subnet
 *     forwarding  mesarch-vx sends frames for that MAC address to the other host's endpoint
 *
 * All entries are permanent, so nothing is learned or broadcast. In an encrypted network, the endpoints are those of wireguard.ts.
 */
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { addressText, type Routes, subnetText } from "../../../core/model/network/cluster-network.ts";
import type { NetworkSettings } from "../../../wire/gen/mesarch/v1/network.ts";
import { type HostRoute, parseRoutes, readRouteTable, routeText } from "../host-routes.ts";
import { runTool, type VerifiedListings } from "../tools.ts";

export const TUNNEL_DEVICE = "mesarch-vx";
export const BRIDGE_DEVICE = "mesarch1";
const VXLAN_ID = 6051;
/** The outer IPv4, UDP and VXLAN headers, and the inner Ethernet header. */
export const VXLAN_BYTES = 50;
/** Another IPv4 and UDP header, and WireGuard's header and authentication tag. */
const WIREGUARD_BYTES = 60;
/** It identifies the route that discards the range's packets, and ranks it below the tunnel's. */
const DISCARD_METRIC = 6_051;
/** Jumbo frames often end at a zone's border, so they are used only on request. */
const ETHERNET_MTU = 1_500;

/** An entry of `ip -json -details address`. */
export interface Device {
  readonly ifindex: number;
  readonly ifname: string;
  readonly mtu: number;
  readonly address?: string;
  /** The bridge of which it is a port. */
  readonly master?: string;
  /** The index of a veth device's other end. */
  readonly link_index?: number;
  /** Present if the device's other end, or its socket, is in another network namespace. */
  readonly link_netnsid?: number;
  readonly flags: readonly string[];
  readonly addr_info?: readonly { readonly local?: string }[];
  readonly linkinfo?: { readonly info_data?: { readonly local?: string; readonly port?: number } };
}

/** A kind of kernel entry that exists once for each other agent. */
interface PeerTable {
  readonly program: string;
  readonly object: string;
  /** Only the listed lines with this text are such entries. */
  readonly marker: string;
  /** The first three fields of the entry, in which the listing and the commands agree. */
  readonly entry: (subnet: number, endpoint: number) => string;
  readonly flags: string;
}

/** The route comes last, so that no packet takes an incomplete path. */
const PEER_TABLES: readonly PeerTable[] = [
  { program: "bridge", object: "fdb", marker: " dst ", flags: "self permanent", entry: (subnet, to) => `${macOf(subnet)} dst ${addressText(to)}` },
  {
    program: "ip",
    object: "neigh",
    marker: "PERMANENT",
    flags: "nud permanent",
    entry: (subnet) => `${addressText(subnet)} lladdr ${macOf(subnet)}`,
  },
  { program: "ip", object: "route", marker: " via ", flags: "onlink", entry: (subnet) => `${subnetText(subnet)} via ${addressText(subnet)}` },
];

function macOf(subnet: number): string {
  const hex = subnet.toString(16).padStart(8, "0");
  return `02:6d:${hex.slice(0, 2)}:${hex.slice(2, 4)}:${hex.slice(4, 6)}:00`;
}

export async function listDevices(): Promise<Device[]> {
  return JSON.parse(await runTool("ip -json -details address show")) as Device[];
}

function hasAddress({ addr_info: addresses = [] }: Device, address: number): boolean {
  return addresses.some(({ local }) => local === addressText(address));
}

/** Returns the MTU for containers. Throws if the endpoint is not an address of this host, as behind NAT. */
export function detectMtu(devices: readonly Device[], endpoint: number): number {
  const device = devices.find((each) => hasAddress(each, endpoint));
  if (device === undefined) throw new Error(`no interface of the host has its advertised address ${addressText(endpoint)}`);
  return Math.min(device.mtu, ETHERNET_MTU) - VXLAN_BYTES;
}

/** Encryption also lowers a configured MTU, so that the packets between hosts keep their size. Throws as `detectMtu` does. */
export function tunnelMtu(devices: readonly Device[], { mtu, isEncrypted }: NetworkSettings, endpoint: number): number {
  const detected = detectMtu(devices, endpoint);
  return (mtu || detected) - (isEncrypted === true ? WIREGUARD_BYTES : 0);
}

/** Where the tunnel's own packets are sent from. */
export interface Underlay {
  readonly endpoint: number;
  /** The path of the network namespace that has the endpoint. By default it is the host's. */
  readonly namespace?: string;
}

/** Creates or corrects the tunnel. The first container creates the bridge. */
export async function ensureTunnel({ settings, subnet }: Membership, { endpoint, namespace }: Underlay, mtu: number): Promise<void> {
  const devices = await listDevices();
  const [tunnel, bridge] = [TUNNEL_DEVICE, BRIDGE_DEVICE].map((name) => devices.find(({ ifname }) => ifname === name));
  const { local, port } = tunnel?.linkinfo?.info_data ?? {};
  const isCurrent = tunnel?.address === macOf(subnet) && local === addressText(endpoint) && port === settings.port;
  const commands: string[] = [];
  if (!isCurrent) {
    if (bridge !== undefined && !hasAddress(bridge, subnet + 1)) await runTool(`ip link delete ${BRIDGE_DEVICE}`);
    if (tunnel !== undefined) await runTool(`ip link delete ${TUNNEL_DEVICE}`);
    const vxlan = `id ${VXLAN_ID} local ${addressText(endpoint)} dstport ${settings.port} nolearning`;
    const add =
      namespace === undefined ? `ip link add ${TUNNEL_DEVICE}` : `nsenter --net=${namespace} ip link add ${TUNNEL_DEVICE} netns ${process.pid}`;
    await runTool(`${add} address ${macOf(subnet)} type vxlan ${vxlan}`);
  }
  if (!isCurrent || !hasAddress(tunnel, subnet)) commands.push(`address add ${addressText(subnet)}/32 dev ${TUNNEL_DEVICE}`);
  if (!isCurrent || tunnel.mtu !== mtu || !tunnel.flags.includes("UP")) commands.push(`link set ${TUNNEL_DEVICE} mtu ${mtu} up`);
  // Packets for unassigned subnets must not leave by the default route.
  await runTool("ip -batch -", [...commands, `route replace ${settings.range} dev ${TUNNEL_DEVICE}`]);
}

export async function deleteTunnel(): Promise<void> {
  if ((await listDevices()).some(({ ifname }) => ifname === TUNNEL_DEVICE)) await runTool(`ip link delete ${TUNNEL_DEVICE}`);
}

/** Deletes a tunnel that is not encrypted. Without a tunnel, the range's packets are then discarded, instead of taking the default route. */
export async function forbidPlainText(devices: readonly Device[], range: string): Promise<void> {
  const isPlain = devices.some(({ ifname, link_netnsid: namespace }) => ifname === TUNNEL_DEVICE && namespace === undefined);
  await runTool("ip -batch -", [`route replace blackhole ${range} metric ${DISCARD_METRIC}`, ...(isPlain ? [`link delete ${TUNNEL_DEVICE}`] : [])]);
}

export async function removeDiscardRoute(): Promise<void> {
  for (const route of parseRoutes(await readRouteTable()).filter(isDiscardRoute)) {
    await runTool(`ip route delete blackhole ${routeText(route)} metric ${DISCARD_METRIC}`);
  }
}

export function isDiscardRoute({ device, metric }: HostRoute): boolean {
  return device === "*" && metric === DISCARD_METRIC;
}

/** Changes only the entries that differ from the kernel's. */
export async function ensurePeers(peers: Routes, verified: VerifiedListings): Promise<void> {
  for (const { program, object, marker, entry, flags } of PEER_TABLES) {
    const listing = await runTool(`${program} ${object} show dev ${TUNNEL_DEVICE}`);
    if (listing === verified.get(object)) continue;
    const listed = listing.split("\n").filter((line) => line.includes(marker));
    const stale = new Set(listed.map((line) => line.split(" ", 3).join(" ")));
    const additions: string[] = [];
    for (const [subnet, endpoint] of peers) {
      const wanted = entry(subnet, endpoint);
      if (!stale.delete(wanted)) additions.push(`${object} replace ${wanted} dev ${TUNNEL_DEVICE} ${flags}`);
    }
    const commands = [...stale.values().map((each) => `${object} delete ${each} dev ${TUNNEL_DEVICE}`), ...additions];
    if (commands.length > 0) await runTool(`${program} -force -batch -`, commands);
    else verified.set(object, listing);
  }
}

/** The kernel removes their routes and entries with them. */
export async function removeDevices(): Promise<void> {
  for (const { ifname } of await listDevices()) if (ifname === TUNNEL_DEVICE || ifname === BRIDGE_DEVICE) await runTool(`ip link delete ${ifname}`);
}
