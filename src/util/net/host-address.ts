/** Detects this host's address from its interfaces and routes. Only `leadsHere` opens a connection. */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { BlockList, createServer, isIP } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { hostOf, isLoopback, parseHostPort } from "../../core/model/network/host-port.ts";
import { firstAddress } from "./own-address.ts";
import { acceptsConnections, sourceAddress } from "./ports.ts";

/** These addresses are reserved for documentation, so only a default route leads to them. */
const BEYOND_DEFAULT_ROUTE = { ipv4: "203.0.113.1:9", ipv6: "[2001:db8:ffff::1]:9" };

/** The address of the default route, or else the first one. IPv4 is preferred, because the cluster network needs it. */
export async function primaryAddress(): Promise<string> {
  const ipv4 = (await firstSource([BEYOND_DEFAULT_ROUTE.ipv4])) ?? firstAddress();
  return isLoopback(ipv4) ? ((await firstSource([BEYOND_DEFAULT_ROUTE.ipv6])) ?? ipv4) : ipv4;
}

/** The address from which this host reaches the masters. If a master is on loopback, the default route decides. */
async function addressTowards(masters: readonly string[]): Promise<string | undefined> {
  const source = await firstSource(masters);
  return source !== undefined && isLoopback(source) ? firstSource([BEYOND_DEFAULT_ROUTE.ipv4]) : source;
}

export async function firstSource(targets: readonly string[]): Promise<string | undefined> {
  for (const target of targets.flatMap((each) => parseHostPort(each) ?? [])) {
    const source = await sourceAddress(target);
    if (source !== undefined && !isLinkLocal(source)) return source;
  }
  return undefined;
}

/** Returns `detected` while the host has it, else the address that leads to the masters, or undefined if there is no route. */
export async function currentAddress(detected: string, masters: readonly string[]): Promise<string | undefined> {
  if (hasAddress(detected)) return detected;
  const found = await addressTowards(masters);
  // The daemon may listen on only one family.
  return found !== undefined && isIP(found) === isIP(detected) ? found : undefined;
}

export function hasAddress(address: string): boolean {
  return isLoopback(address) || interfaceAddresses().some((own) => isInSubnet(address, own.address, own.family === "IPv4" ? 32 : 128));
}

/** Whether the address is in one of this host's subnets, but is not its own. NAT does not explain that, so it must be wrong or outdated. */
export function isNeighbourAddress(address: string): boolean {
  const isInOwnSubnet = (own: NetworkInterfaceInfo): boolean => own.cidr !== null && isInSubnet(address, own.address, Number(own.cidr.split("/")[1]));
  return !hasAddress(address) && interfaceAddresses().some(isInOwnSubnet);
}

/** Returns this host's own addresses among those of a name. They may include one that no interface lists, such as Debian's 127.0.1.1. */
export async function ownAddressesOf(name: string): Promise<string[]> {
  const resolved = await lookup(hostOf(name), { all: true }).catch(() => []);
  // /etc/hosts often names ::1 on a host whose IPv6 is switched off.
  const hasIpv6 = interfaceAddresses().some(({ family }) => family === "IPv6");
  const usable = resolved.filter(({ family }) => family === 4 || hasIpv6);
  return usable.map(({ address }) => address).filter((address) => hasAddress(address) && !isLinkLocal(address));
}

/** Returns no address if the name does not resolve. */
export async function addressesOf(name: string): Promise<string[]> {
  return (await lookup(name, { all: true }).catch(() => [])).map(({ address }) => address);
}

/** Whether connections to this address or name arrive at this host. */
export async function leadsHere(address: string, port: number): Promise<boolean> {
  const resolved = await addressesOf(address);
  if (resolved.some(hasAddress)) return true;
  if (resolved.every(isNeighbourAddress)) return false;
  // NAT may forward the address to this host. If the port is free, this server takes it for the test.
  const server = createServer((socket) => socket.destroy()).listen(port);
  await once(server, "listening").catch(() => {});
  return acceptsConnections({ host: address, port }).finally(() => server.close());
}

/** The host's other addresses of the same family, as in `10.0.0.1 (eth1)`. It omits the devices that an agent creates. */
export function otherAddresses(chosen: string): string[] {
  return interfaceAddresses()
    .filter(({ address, internal }) => address !== chosen && isIP(address) === isIP(chosen) && !internal && !isLinkLocal(address))
    .filter(({ device }) => !device.startsWith("mesarch"))
    .map(({ address, device }) => `${address} (${device})`);
}

export function interfaceAddresses(): (NetworkInterfaceInfo & { readonly device: string })[] {
  return Object.entries(networkInterfaces()).flatMap(([device, addresses = []]) => addresses.map((each) => ({ ...each, device })));
}

function isInSubnet(address: string, network: string, prefix: number): boolean {
  if (isIP(address) !== isIP(network)) return false;
  const family = isIP(network) === 4 ? "ipv4" : "ipv6";
  const subnet = new BlockList();
  subnet.addSubnet(network, prefix, family);
  return subnet.check(address, family);
}

function isLinkLocal(address: string): boolean {
  return address.startsWith("169.254.") || address.startsWith("fe80:");
}
