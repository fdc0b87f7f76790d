/** The rules of HAProxy's configuration that find a request's client, and describe it to the service. They set `txn.client`. */
import type { IngressSettings } from "../settings.ts";

/** CGI and its descendants do not distinguish dashes from underscores. */
const FORWARDING_PREFIXES = ["forwarded", "x-forwarded", "x_forwarded", "x-real-ip", "x_real_ip", "x-real_ip", "x_real-ip"];
/** HAProxy has no loops, so each proxy takes one rule. */
const MAX_PROXIES = 8;

export function forwardingRules(scheme: "http" | "https", { trustedProxies }: IngressSettings): string[] {
  const hasProxies = trustedProxies.length > 0;
  const setUnlessSent = (name: string, value: string): string =>
    `http-request add-header ${name} ${value}${hasProxies ? ` unless { req.fhdr(${name}) -m found }` : ""}`;
  // Only a trusted proxy's header is still there.
  const replace = (name: string, value: string): string => `http-request ${hasProxies ? "set" : "add"}-header ${name} ${value}`;
  return [
    ...trustedProxies.flatMap((range) => [`acl trusted src ${range}`, `acl trusted_hop var(txn.hop) -m ip ${range}`]),
    ...FORWARDING_PREFIXES.map((prefix) => `http-request del-header ${prefix} -m beg${hasProxies ? " unless trusted" : ""}`),
    // CGI would turn this header into the variable HTTP_PROXY.
    "http-request del-header proxy",
    // As a string, the address is formatted only once.
    "http-request set-var(txn.client) src,lower",
    ...(hasProxies ? [...clientRules(), ...portRules()] : []),
    setUnlessSent("x-forwarded-proto", scheme),
    setUnlessSent("x-forwarded-port", "%[dst_port]"),
    setUnlessSent("x-forwarded-for", hasProxies ? "%[src]" : "%[var(txn.client)]"),
    replace("x-forwarded-host", "%[req.fhdr(host)]"),
    replace("x-real-ip", "%[var(txn.client)]"),
  ].map((rule) => `  ${rule}`);
}

/**
 * Each proxy appends its client's address to X-Forwarded-For, so the list is reliable from its end to the first address that is not
 * trusted. In `192.0.2.1, 203.0.113.9, 198.51.100.7`, with the last one trusted, the client is 203.0.113.9, and it has sent 192.0.2.1.
 * An entry that is no address ends the search too, and the proxy then counts as the client.
 */
function clientRules(): string[] {
  // Some proxies add the client's port. 192.0.2.1:4711 becomes 192.0.2.1, and [2001:db8::1]:4711 becomes 2001:db8::1.
  const withoutPort = String.raw`regsub("^([0-9.]+):[0-9]+$","\1"),regsub("^\[([^]]+)\](:[0-9]+)?$","\1")`;
  const hop = (position: number): string => `http-request set-var(txn.hop) 'req.hdr(x-forwarded-for,-${position}),${withoutPort}'`;
  return [
    `${hop(1)} if trusted`,
    ...Array.from({ length: MAX_PROXIES - 1 }, (_, index) => `${hop(index + 2)} if trusted_hop`),
    "http-request set-var(txn.client) var(txn.hop),ipmask(32,128)",
    // Newer versions of `ipmask` turn these into IPv4 addresses, such as ::1 into 0.0.0.1, and 2002:a00:1:: into 10.0.0.1.
    "http-request set-var(txn.client) var(txn.hop),lower if { var(txn.hop) -m ip ::/96 2002::/16 }",
  ];
}

/** A proxy that names no port was reached on the port in the Host header, or else on the default port of its scheme. */
function portRules(): string[] {
  const setPort = (value: string, condition: string): string =>
    `http-request set-header x-forwarded-port ${value} if trusted !{ req.fhdr(x-forwarded-port) -m found } ${condition}`;
  return [
    // The expression matches shop.example:8080 and [::1]:8080, but not [::1].
    setPort("%[req.fhdr(host),field(-1,:)]", "{ req.fhdr(host) -m reg ':[0-9]{1,5}$' }"),
    setPort("443", "{ req.hdr(x-forwarded-proto,1) -i -m str https wss }"),
    setPort("80", "{ req.hdr(x-forwarded-proto,1) -i -m str http ws }"),
  ];
}
