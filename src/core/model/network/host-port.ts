/**
 * Addresses: as people write them, and as they are dialled, which is host and port in the alphabet of DNS. What a master or
 * agent says of itself may be any text, and gRPC throws for some of it, or asks the network for it.
 */
import type { Address } from "../../../wire/gen/mesos/v1/mesos.ts";
import { accept, type Checked, refuse } from "../checked.ts";

export interface HostPort {
  /** An IPv6 address has no brackets here. */
  readonly host: string;
  readonly port: number;
}

/** The ports that are meant where an address names none; `http`: of a master's HTTP API, as that of Mesos. */
export const defaultPorts = Object.freeze({ master: 6050, http: 5050, etcd: 2379, zooKeeper: 2181 });

const NAME = /^[A-Za-z0-9._-]{1,253}$/;
const BRACKETED = /^\[([0-9A-Fa-f:.]{2,45})\]$/;
const SCHEME = /^([a-z][a-z0-9+.-]*):\/\//i;

/** A name of ASCII letters, an IPv4 address, or an IPv6 address in brackets. */
export function isHost(text: string): boolean {
  return NAME.test(text) || BRACKETED.test(text);
}

/** As it is dialled and listened on: an IPv6 address gets its brackets. */
export function hostPort(host: string, port: number): string {
  return host.includes(":") && !host.startsWith("[") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Where an HTTP API is, as its master or agent says it. */
export function httpText({ hostname, ip, port }: Address): string {
  return hostPort(hostname || ip || "", port ?? 0);
}

/** Of `host:port`; undefined for what nobody can be connected to. */
export function parseHostPort(address: string): HostPort | undefined {
  const colon = address.lastIndexOf(":");
  const [host, digits] = [address.slice(0, colon), address.slice(colon + 1)];
  const port = Number(digits);
  if (colon < 0 || !isHost(host) || !/^\d{1,5}$/.test(digits) || port < 1 || port > 65_535) return undefined;
  return { host: BRACKETED.exec(host)?.[1] ?? host, port };
}

/** Splits a `host:port` to listen on. Unlike `parseHostPort` it checks nothing: port 0 is any free port. */
export function splitListenAddress(address: string): HostPort {
  const colon = address.lastIndexOf(":");
  return { host: hostOf(address.slice(0, colon)), port: Number(address.slice(colon + 1)) };
}

/** Of an address that may name no port; without brackets. */
export function hostOf(address: string): string {
  return parseHostPort(address)?.host ?? BRACKETED.exec(address)?.[1] ?? address;
}

/**
 * `host`, `host:port`, `[ipv6]:port`, an IPv6 address, or a URL of one of these schemes, as `host:port`.
 *
 *     readAddress("http://m1.example/", 6050, ["http"])   // "m1.example:6050"
 */
export function readAddress(text: string, port: number, schemes: readonly string[]): Checked<string> {
  const [prefix = "", scheme] = SCHEME.exec(text) ?? [];
  const bad = (why: string): Checked<string> => refuse(`"${text}" must have the form host:port${why}`);
  if (scheme !== undefined && !schemes.includes(scheme.toLowerCase())) return bad(`: ${scheme}:// is not supported here`);
  const place = text.slice(prefix.length).replace(/(?<!\/)\/+$/, "");
  if (isIpv6(place)) {
    const [, host = "", last = ""] = /^(.*):(\d{4,5})$/.exec(place) ?? [];
    return isIpv6(host) ? bad(`: write [${host}]:${last} if ${last} is the port, else [${place}]`) : accept(hostPort(place, port));
  }
  const [, host = "", digits] = /^(\[.*\]|[^:]*)(?::(\d*))?$/.exec(place) ?? [];
  if (host === "") return bad("");
  if (!isHost(host)) return bad(foreignName(host));
  const value = digits === undefined ? hostPort(host, port) : `${host}:${digits}`;
  return parseHostPort(value) === undefined ? bad(": the port must be between 1 and 65535") : accept(value);
}

/** Of a master, as `host:port`. */
export function readMaster(text: string): Checked<string> {
  return readAddress(text, defaultPorts.master, ["http", "grpc"]);
}

/** Listened on, it is every address of the machine: nothing that others could dial. */
export function isAnyAddress(host: string): boolean {
  const url = `http://${hostPort(host, 80)}`;
  return URL.canParse(url) && ["0.0.0.0", "[::]"].includes(new URL(url).hostname);
}

export function isIpv6(text: string): boolean {
  return text.includes(":") && URL.canParse(`http://[${text}]`);
}

/** An address of either kind, and no name. */
export function isIp(host: string): boolean {
  return /^\d{1,3}(\.\d{1,3}){3}$/.test(host) || isIpv6(host);
}

/** Listened on, it is reached from this machine only. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || host === "[::1]" || /^127(\.\d{1,3}){3}$/.test(host);
}

/** DNS, gRPC and HTTP know ASCII names only; people write others. */
export function foreignName(host: string): string {
  if (/^[ -~]*$/.test(host) || !URL.canParse(`http://${host}`)) return "";
  return `: write ${new URL(`http://${host}`).hostname} instead, its name in DNS`;
}
