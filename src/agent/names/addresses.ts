/** The addresses of an agent's DNS forwarder. A resolv.conf cannot name a port, so agents that share a host need different addresses. */
import { createHash } from "node:crypto";

export interface ForwarderAddresses {
  /** For the host, and for containers on its network. */
  readonly loopback: string;
  /** For containers whose gateway is the host. Routers do not forward packets to it. */
  readonly linkLocal: string;
}

const DEFAULT_WORK_DIRECTORY = "/var/lib/mesarch/agent";

/** Running containers have these addresses in their files, so this function must never change. */
export function forwarderAddresses(workDirectory: string): ForwarderAddresses {
  const hash = createHash("sha256").update(workDirectory).digest();
  // The range from 169.254.64.0 to 169.254.127.255 avoids the metadata and time services of the clouds.
  const suffix = workDirectory === DEFAULT_WORK_DIRECTORY ? "53.53" : `${64 + (hash[0]! % 64)}.${1 + (hash[1]! % 254)}`;
  return { loopback: `127.53.${suffix}`, linkLocal: `169.254.${suffix}` };
}

export function isForwarderAddress(address: string): boolean {
  return address.startsWith("127.53.");
}
