/** How the framework `services` announces its DNS servers to agents. */
import type { ServiceDnsServer } from "../../../wire/gen/mesarch/v1/service_dns.ts";
import { parseHostPort } from "./host-port.ts";

/** Each instance subscribes with this framework label. Its value is the server's host:port and its domains, separated by spaces. */
export const DNS_SERVER_LABEL = "mesarch.dns_server";

/** A task's variable with the domain in which its container looks up short names. */
export const DNS_SEARCH_VARIABLE = "MESARCH_DNS_SEARCH";

const MAX_DOMAINS = 16;

export function isDomainName(text: string): boolean {
  return text.length <= 253 && text.split(".").every((label) => /^[a-z0-9_-]{1,63}$/.test(label));
}

/** Drops invalid domains. Returns undefined if the address is invalid or no domain is left. */
export function validDnsServer({ address, domains }: ServiceDnsServer): ServiceDnsServer | undefined {
  const valid = domains.slice(0, MAX_DOMAINS).filter(isDomainName);
  return parseHostPort(address) === undefined || valid.length === 0 ? undefined : { address, domains: valid };
}

export function parseDnsServerLabel(value: string): ServiceDnsServer | undefined {
  const [address = "", ...domains] = value.split(" ", 1 + MAX_DOMAINS);
  return validDnsServer({ address, domains });
}
