/** Ports on the host's loopback interface that lead to other services of a task's group, for a container on the host's network. */
import { isLoopback } from "../network/host-port.ts";
import { ipVersion } from "../network/ip-address.ts";
import { isDomainName } from "../network/service-dns.ts";

/** Its value is a list of `LoopbackPort` in JSON. Agents up to release 0.4.0 ignore it. */
export const LOOPBACK_PORTS_LABEL = "mesarch.loopback_ports";
export const MAX_LOOPBACK_PORTS = 64;

export interface LoopbackPort {
  /** Default: 127.0.0.1. */
  readonly address?: string | undefined;
  readonly port: number;
  /** A short name. */
  readonly service: string;
  readonly targetPort: number;
  /** The container starts even if another program has the port. */
  readonly optional?: true | undefined;
}

/** A run that has asked for loopback ports. */
export interface RelayingRun {
  readonly id: string;
  /** Identifies its owner and its group. */
  readonly project: string;
  readonly ports: readonly LoopbackPort[];
}

export function isLoopbackAddress(address: string): boolean {
  return ipVersion(address) !== undefined && isLoopback(address);
}

/** Any framework can set the label. Returns undefined unless it is valid. */
export function parseLoopbackPorts(text: string): LoopbackPort[] | undefined {
  const isPort = (value: number): boolean => Number.isInteger(value) && value >= 1 && value <= 65_535;
  const isValid = ({ address = "127.0.0.1", port, service, targetPort }: LoopbackPort): boolean =>
    isLoopbackAddress(address) && isPort(port) && isPort(targetPort) && typeof service === "string" && isDomainName(service);
  try {
    const ports = JSON.parse(text) as LoopbackPort[];
    return Array.isArray(ports) && ports.length <= MAX_LOOPBACK_PORTS && ports.every(isValid) ? ports : undefined;
  } catch {
    return undefined;
  }
}
