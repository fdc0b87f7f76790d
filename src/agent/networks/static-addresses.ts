/** The IPAM plugin `static` needs a prefix length with each address, and Mesos frameworks request addresses without one. */
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { NetworkRequest } from "../../core/interfaces/networks.ts";
import { ipamOf, type NetworkConfiguration } from "./configurations.ts";

/** Takes the length from a configured address of the same family. Throws `invalid` if no such address is configured. */
export function withPrefixLengths(wanted: NetworkRequest, network: NetworkConfiguration): NetworkRequest {
  const ipam = network.plugins.map(ipamOf).find((each) => each?.type === "static");
  if (ipam === undefined || wanted.addresses === undefined) return wanted;
  const configured = [ipam["addresses"]].flat().map((entry) => String((entry as { readonly address?: unknown } | undefined)?.address ?? ""));
  const withLength = (address: string): string => {
    if (address.includes("/")) return address;
    const length = configured.find((other) => other.includes("/") && other.includes(":") === address.includes(":"))?.split("/")[1];
    if (length !== undefined) return `${address}/${length}`;
    throw new MesarchError("invalid", `network ${printable(network.name)} needs a prefix length for the address ${printable(address)}`, {
      remedy: "Request the address in the form 10.0.0.7/24, or list an address with a prefix length in the network's static IPAM configuration.",
    });
  };
  return { ...wanted, addresses: wanted.addresses.map(withLength) };
}
