export interface IngressSettings {
  readonly ip: string;
  /** 0 disables a port. */
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly healthPort: number;
  readonly connectTimeoutMs: number;
  readonly responseTimeoutMs: number;
  /** Addresses or CIDR ranges whose forwarding headers are kept. */
  readonly trustedProxies: readonly string[];
  /** A syslog server: the path of a socket, or address:port. */
  readonly accessLog?: string | undefined;
}

/** The ports that no route can have. */
export function ownPorts({ httpPort, httpsPort, healthPort }: IngressSettings): number[] {
  return [httpPort, httpsPort, healthPort].filter((port) => port !== 0);
}
