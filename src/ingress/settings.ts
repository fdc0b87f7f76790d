/** As `ip`, it stands for all addresses of both families. */
export const ALL_ADDRESSES = "::";

export interface IngressSettings {
  readonly ip: string;
  /** With all addresses: the ports whose IPv6 side another program has. */
  readonly ipv4OnlyPorts?: ReadonlySet<number> | undefined;
  /** The previous worker had TLS passthrough, so it may still hand over connections that it has accepted. */
  readonly followsPassthrough?: boolean | undefined;
  /** 0 disables a port. */
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly healthPort: number;
  readonly connectTimeoutMs: number;
  readonly responseTimeoutMs: number;
  /** Addresses or CIDR ranges whose forwarding headers are kept. */
  readonly trustedProxies: readonly string[];
  /** Addresses or CIDR ranges whose connections begin with a header of the PROXY protocol. */
  readonly proxyProtocol?: readonly string[] | undefined;
  /** In bytes, for the first line and all headers of a request or response. */
  readonly maxHeaderSize: number;
  /** The open requests and TCP connections that the owners of routes share. */
  readonly connectionCapacity: number;
  /** A syslog server: the path of a socket, or address:port. */
  readonly accessLog?: string | undefined;
  /** Undefined if no request gets a span. */
  readonly tracing?: TraceSettings | undefined;
}

export interface TraceSettings {
  /** The share of all requests, from 0 to 1. */
  readonly share: number;
  /** Addresses or CIDR ranges that decide themselves which of their requests are traced. */
  readonly trustedClients: readonly string[];
  /** The requests a second for which they may do so, together. */
  readonly trustedRate: number;
}

/** The ports that no route can have. */
export function ownPorts({ httpPort, httpsPort, healthPort }: IngressSettings): number[] {
  return [httpPort, httpsPort, healthPort].filter((port) => port !== 0);
}

/** The address on which a port must be free. */
export function requiredAddress(ip: string): string {
  return ip === ALL_ADDRESSES ? "0.0.0.0" : ip;
}
