/** What options name: addresses, URLs, names. Each is read in the forms that people write, or it is said what is wrong. */
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import { defaultPorts, foreignName, isHost, isIpv6, parseHostPort, readAddress } from "../../core/model/network/host-port.ts";

export function checkName(name: string): string | undefined {
  if (/^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$/.test(name)) return undefined;
  return `"${name}" is not a valid name: use at most 63 letters, digits, "-" and "_"`;
}

/** The own host, or an address of it: others dial it with a port of ours. */
export function checkHost(host: string): string | undefined {
  if (isHost(host) || isIpv6(host)) return undefined;
  if (isHost(host.replace(/:\d+$/, ""))) return `"${host}" includes a port: write only the host, and set the port with --grpc-port`;
  return `"${host}" is not a valid host${foreignName(host) || ': use letters, digits, "-", "_" and ".", or an IP address'}`;
}

/** `http://host:port` or `https://host:port` of a member of etcd. */
export function readEtcdUrl(text: string): Checked<string> {
  const read = readAddress(text, defaultPorts.etcd, ["http", "https"]);
  if (!read.ok) return refuse(read.error.replace("host:port", "http://host:port or https://host:port"));
  return accept(`${/^https:/i.test(text) ? "https" : "http"}://${read.value}`);
}

/** Of container images: `host` or `host:port`, as its images are named, with `http://` or `https://` if need be. */
export function readRegistry(text: string): Checked<string> {
  const [, scheme = "", host = ""] = /^(https?:\/\/)?([^/]+)\/*$/i.exec(text) ?? [];
  if (isHost(host) || parseHostPort(host) !== undefined) return accept(`${scheme.toLowerCase()}${host}`);
  return refuse(`"${text}" is not a valid registry address: write host:port`);
}

/** Like `readRegistry`, with an optional path that is put before the names of images. */
export function readDefaultRegistry(text: string): Checked<string> {
  const [, address = "", path = ""] = /^((?:https?:\/\/)?[^/]*)(.*)$/is.exec(text) ?? [];
  const segments = path.split("/").filter((segment) => segment !== "");
  const registry = readRegistry(address);
  // As in image names, only a dot or a port distinguishes a host from the first part of a path.
  const isValid = segments.length === 0 || (/[.:]|^localhost$/.test(address) && segments.every((segment) => /^[a-z0-9][a-z0-9._-]*$/.test(segment)));
  if (registry.ok && isValid) return accept([registry.value, ...segments].join("/"));
  return refuse(`"${text}" is not a valid registry address: write host:port, optionally followed by a path in lower case`);
}

/** `URL` for a mirror of Docker Hub, or `registry=URL`. */
export function readMirror(text: string): Checked<string> {
  const [address = "", registry = "docker.io", ...extra] = text.split("=").toReversed();
  const url = URL.parse(address.includes("://") ? address : `https://${address}`);
  // The text is not quoted, because it may contain a password.
  if (text.includes("@")) return refuse("a mirror's URL cannot contain credentials: put them into --docker-config");
  const isValid = url !== null && /^https?:$/.test(url.protocol) && extra.length === 0 && !registry.includes("/") && readRegistry(registry).ok;
  return isValid ? accept(text) : refuse(`"${text}" is not a valid mirror: write https://host/path for Docker Hub, or registry=https://host/path`);
}
