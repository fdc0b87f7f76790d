/** The rules that let a host forward for its containers, and for nothing else. */
import type { Tables } from "./changes.ts";

export const FORWARDING_PREFIX = "MESARCH-HOST";
/** Matches the tunnel and the bridges of the built-in networks. */
export const OWN_DEVICES = "mesarch+";

export interface ForwardingFacts {
  /** The interfaces of this host's containers, as patterns of iptables. */
  readonly taskDevices: readonly string[];
  /** The interfaces that forward only because containers need it. */
  readonly opened: readonly { readonly name: string; readonly isBridge: boolean }[];
}

export function forwardingRules({ taskDevices, opened }: ForwardingFacts): Tables {
  const [forward, input] = [`${FORWARDING_PREFIX}-FWD`, `${FORWARDING_PREFIX}-IN`];
  return {
    // Here no rule of the filter table can override a DROP, and a RETURN leaves the decision to the host's firewall.
    mangle: [
      `FORWARD -j ${forward}`,
      `${forward} -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN`,
      ...taskDevices.map((device) => `${forward} -i ${device} -j RETURN`),
      // From elsewhere, a container is reached only through a published port.
      `${forward} -o ${OWN_DEVICES} -m conntrack --ctstate DNAT -j RETURN`,
      `${forward} -o ${OWN_DEVICES} -j DROP`,
      // With br_netfilter, frames that a bridge only switches pass this chain, too.
      ...opened.filter(({ isBridge }) => isBridge).map(({ name }) => `${forward} -i ${name} -o ${name} -j RETURN`),
      ...opened.map(({ name }) => `${forward} -i ${name} -j DROP`),
    ],
    // The DNS forwarder has a link-local address, which ufw and similar firewalls do not let containers reach.
    filter: [
      `INPUT -d 169.254.0.0/17 -i ${OWN_DEVICES} -j ${input}`,
      `${input} -p udp -m udp --dport 53 -j ACCEPT`,
      `${input} -p tcp -m tcp --dport 53 -j ACCEPT`,
    ],
  };
}
