/** Builds the MasterInfo that describes a master to Mesos clients, in SUBSCRIBED and other messages. */
import { type Address, type DomainInfo, type MasterInfo, MasterInfo_Capability_Type as CapabilityType } from "../../wire/gen/mesos/v1/mesos.ts";
import { parseHostPort } from "./network/host-port.ts";

/** The version of the Mesos API that is implemented. Clients parse it, so it must be three plain integers. */
export const MESOS_VERSION = "1.11.0";

export interface MasterEndpoints {
  /** The `host:port` of the gRPC server. */
  readonly address: string;
  /** The address of the HTTP API. If the master has none, the gRPC address is reported instead. */
  readonly http?: Address | undefined;
  readonly domain?: DomainInfo | undefined;
}

/** Clients expect a new master to have a new `id`. */
export function masterInfo(id: string, { address, http, domain }: MasterEndpoints): MasterInfo {
  const { hostname, ip, port } = http ?? grpcAddress(address);
  return {
    id,
    ip: networkOrderIp(ip ?? ""),
    port,
    pid: `master@${ip ?? hostname}:${port}`,
    hostname,
    version: MESOS_VERSION,
    address: { hostname, ...(ip === undefined ? {} : { ip }), port },
    ...(domain !== undefined && { domain }),
    capabilities: [{ type: CapabilityType.AGENT_UPDATE }, { type: CapabilityType.AGENT_DRAINING }, { type: CapabilityType.QUOTA_V2 }],
  };
}

function grpcAddress(address: string): Address {
  const { host, port } = parseHostPort(address) ?? { host: address, port: 0 };
  return networkOrderIp(host) === 0 ? { hostname: host, port } : { hostname: host, ip: host, port };
}

/** Encodes an IPv4 address for MasterInfo.ip: network byte order, read as a little-endian number. Returns 0 for other strings. */
function networkOrderIp(host: string): number {
  const match = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(host);
  if (match === null) return 0;
  const [a, b, c, d] = match.slice(1).map(Number) as [number, number, number, number];
  return a + b * 2 ** 8 + c * 2 ** 16 + d * 2 ** 24;
}
