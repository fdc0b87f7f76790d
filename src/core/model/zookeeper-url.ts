/** The ZooKeeper location for master discovery, in the format of Mesos: `zk://user:password@host:port,…/path`. */
import { accept, type Checked, refuse } from "./checked.ts";
import type { ClientTls } from "./access/client-tls.ts";
import { defaultPorts, readAddress } from "./network/host-port.ts";

export interface ZooKeeperUrl {
  /** Each server as `host:port`. */
  readonly servers: readonly string[];
  /** Has no trailing slash. The root is the empty string. */
  readonly path: string;
  /** `user:password`, taken literally without unescaping. */
  readonly credentials?: string;
}

export interface ZooKeeperAccess extends ZooKeeperUrl {
  /** Without it, the connection is not encrypted. */
  readonly tls?: ClientTls | undefined;
}

/** Error messages never contain the credentials. */
export function readZooKeeperUrl(text: string): Checked<ZooKeeperUrl> {
  const [, given] = /^zk:\/\/(.*)$/is.exec(text) ?? [];
  if (given === undefined) return refuse("a ZooKeeper URL must have the form zk://host:port,host:port/path");
  const slash = given.indexOf("/");
  const [authority, path] = slash < 0 ? [given, ""] : [given.slice(0, slash), given.slice(slash).replace(/(?<!\/)\/+$/, "")];
  const at = authority.lastIndexOf("@");
  const credentials = authority.slice(0, Math.max(0, at));
  if (at >= 0 && !/^[^:]+:./.test(credentials)) return refuse("the credentials in a ZooKeeper URL must have the form user:password");
  const servers = authority
    .slice(at + 1)
    .split(",")
    .map((server) => readAddress(server.trim(), defaultPorts.zooKeeper, []));
  const bad = servers.find(({ ok }) => !ok);
  // Credentials with a slash look like a server.
  if (bad?.ok === false)
    return text.includes("@") ? refuse("the servers in a ZooKeeper URL must have the form host:port, and its credentials no slash") : bad;
  if (/\/(\.{0,2})(\/|$)|[\x00-\x1f\x7f-\x9f\ud800-\uf8ff\ufff0-\uffff]/.test(path)) {
    return refuse(`"${path}" is not a valid path in ZooKeeper: it must not contain empty parts, "." or ".." as a part, or control characters`);
  }
  return accept({ servers: servers.flatMap((server) => (server.ok ? [server.value] : [])), path, ...(at < 0 ? {} : { credentials }) });
}
