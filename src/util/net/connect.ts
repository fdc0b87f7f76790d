/** The one way in which a daemon connects to an address that a tenant chose (25.7). */
import { type Socket, SocketAddress } from "node:net";
import type { NetworkIdentity } from "../../core/model/network/network-policy.ts";

/** Resolves the name and connects. Rejects with a system error, a `MesarchError` if this host is at fault, or the signal's reason. */
export type Connect = (host: string, port: number, signal: AbortSignal, localAddress?: string) => Promise<Socket>;

export interface TenantConnections {
  /** Returns undefined while the network is not isolated. The daemon then connects as itself. `onWait` gets the reason if a connection must wait. */
  connectAs(tenant: NetworkIdentity, onWait?: (reason: string) => void): Connect | undefined;
  /** Whether the IP address belongs to a network of isolated containers. */
  isIsolated(address: string): boolean;
}

/** A container has refused the connection. Either nothing listens there, or its policy does not admit the tenant. */
export class ContainerRefusal extends Error {}

/** Returns the IPv4 address that an IPv4-mapped IPv6 address stands for, however that is written. */
export function unmappedAddress(ip: string): string {
  return (ip.includes(":") && SocketAddress.parse(`[${ip}]`)?.address.replace(/^::ffff:/, "")) || ip;
}
