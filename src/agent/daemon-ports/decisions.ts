/** Decides which sockets occupy a port of one of this host's daemons. */
import { TENANT_IDS } from "../containers/host/tenant-account.ts";

export type Protocol = "tcp" | "udp";

export interface DaemonPort {
  readonly daemon: string;
  readonly protocol: Protocol;
  readonly port: number;
  /** Undefined if the daemon listens on all addresses. */
  readonly address?: string | undefined;
  /** The daemon's user, if it is known. */
  readonly uid?: number | undefined;
}

export interface BoundSocket {
  readonly protocol: Protocol;
  readonly address: string;
  readonly port: number;
  readonly uid: number;
  readonly inode: string;
}

export const FIRST_UNPRIVILEGED_PORT = 1_024;

export function occupies(socket: BoundSocket, { protocol, port, address }: DaemonPort): boolean {
  if (socket.protocol !== protocol || socket.port !== port) return false;
  return address === undefined || [address, "0.0.0.0", "::"].includes(socket.address);
}

/** An admin who offers a privileged port, such as 80, wants a task to have it. Any other may be in a wide range by accident. */
export function guardedPorts(ports: readonly DaemonPort[], isOffered: (port: number) => boolean): DaemonPort[] {
  return ports.filter(({ port }) => port >= FIRST_UNPRIVILEGED_PORT || (port > 0 && !isOffered(port)));
}

export function describePort({ daemon, protocol, port }: DaemonPort): string {
  return `${protocol.toUpperCase()} port ${port}, which belongs to this host's ${daemon} daemon`;
}

export function isTenant(uid: number): boolean {
  return uid >= TENANT_IDS.first && uid < TENANT_IDS.first + TENANT_IDS.count;
}
