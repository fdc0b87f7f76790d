/** Builds the records of a zone. The target of an SRV or NS record must be a name, so each address has one: `10-0-0-7.addr`. */
import { isIP } from "node:net";
import type { Answer } from "dns-packet";
import type { DiscoveredPort } from "./service-names.ts";

/** An instance is killed 2.5 seconds after it has left discovery. Negative answers are cached equally briefly. */
const TTL_SECONDS = 1;

/** Zones are never transferred, so only `minimum` has an effect: it is the TTL of negative answers (RFC 2308). */
export function soaRecord(domain: string, server: string): Answer {
  const timers = { refresh: 3_600, retry: 600, expire: 86_400, minimum: TTL_SECONDS };
  return {
    type: "SOA",
    name: domain,
    ttl: TTL_SECONDS,
    data: { mname: nameOfHost(server, domain), rname: `hostmaster.${domain}`, serial: 1, ...timers },
  };
}

export function nsRecord(domain: string, server: string): Answer {
  return { type: "NS", name: domain, ttl: TTL_SECONDS, data: nameOfHost(server, domain) };
}

export function cnameRecord(name: string, target: string): Answer {
  return { type: "CNAME", name, ttl: TTL_SECONDS, data: target };
}

export function srvRecords(name: string, ports: readonly DiscoveredPort[], domain: string): Answer[] {
  const distinct = new Map(ports.map((each) => [`${each.address} ${each.port}`, each]));
  return Array.from(distinct.values(), ({ address, port }) => ({
    type: "SRV",
    name,
    ttl: TTL_SECONDS,
    data: { priority: 0, weight: 1, port, target: nameOfHost(address, domain) },
  }));
}

/** Returns the records of one type. ANY gets a single type too (RFC 8482): A, if there is an IPv4 address. */
export function addressRecords(name: string, type: string, addresses: readonly string[]): Answer[] {
  const records = Array.from(new Set(addresses), (address) => addressRecord(name, address));
  const preferred = records.some((record) => record.type === "A") ? "A" : "AAAA";
  return records.filter((record) => record.type === (type === "ANY" ? preferred : type));
}

/** The address records of the targets of SRV or NS records, for the additional section. */
export function targetRecords(hosts: readonly string[], domain: string): Answer[] {
  return [...new Set(hosts)].filter((host) => isIP(host) !== 0).map((address) => addressRecord(nameOfHost(address, domain), address));
}

/** `local` is a name without its domain. Returns undefined if it is not the name of an address. */
export function addressIn(local: string): string | undefined {
  const [, label = ""] = /^([^.]+)\.addr$/.exec(local) ?? [];
  return [label.replaceAll("-", "."), label.replaceAll("-", ":")].find((address) => isIP(address) !== 0);
}

function nameOfHost(host: string, domain: string): string {
  return isIP(host) === 0 ? host : `${host.replace(/[.:]/g, "-").replace(/^-/, "0-").replace(/-$/, "-0")}.addr.${domain}`;
}

function addressRecord(name: string, address: string): Answer {
  return { type: isIP(address) === 6 ? "AAAA" : "A", name, ttl: TTL_SECONDS, data: address };
}
