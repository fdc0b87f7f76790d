/** Makes a daemon listen where its advertised name leads, unless `--ip` is set. The default, 0.0.0.0, covers only IPv4. */
import { ownAddressesOf } from "../../util/net/host-address.ts";

interface Config {
  readonly ip: string;
  readonly advertiseHost: string | undefined;
  readonly requireSecurity: boolean;
}

export interface ImpliedIpv6 {
  /** The daemon listens on `::` although `--ip` is not set. Its socket then reports IPv4 clients as `::ffff:192.0.2.1`. */
  readonly isIpv6Implied?: true;
}

export async function withListenAddress<C extends Config>(
  { values, origins }: { readonly values: C; readonly origins: { readonly ip: string } },
  resolve: typeof ownAddressesOf = ownAddressesOf,
): Promise<C & ImpliedIpv6> {
  if (origins.ip !== "default" || values.advertiseHost === undefined) return values;
  const addresses = await resolve(values.advertiseHost);
  const ipv6 = addresses.filter((address) => address.includes(":"));
  // Clients fall back to IPv4, and an open daemon may rely on a firewall that covers only that.
  const needsIpv6 = ipv6.length > 0 && (values.requireSecurity || ipv6.length === addresses.length);
  return needsIpv6 ? { ...values, ip: "::", isIpv6Implied: true } : values;
}
