/** Where masters are looked up in ZooKeeper, as Mesos writes it: `zk://user:password@host:port,…/path`. */
import { accept, type Checked, refuse } from "./checked.ts";
import type { ClientTls } from "./client-tls.ts";
import { defaultPorts, readAddress } from "./host-port.ts";

export interface ZooKeeperUrl {
  /** `host:port` of each. */
  readonly servers: readonly string[];
  /** Without a slash at its end; empty: the root. */
  readonly path: string;
  /** `user:password`, as they are: nothing is escaped. */
  readonly credentials?: string;
}

/** How it is reached. */
export interface ZooKeeperAccess extends ZooKeeperUrl {
  /** Absent: the connection is plain. */
  readonly tls?: ClientTls | undefined;
}

/** What is wrong is said without the credentials. */
export function readZooKeeperUrl(text: string): Checked<ZooKeeperUrl> {
  const [, given] = /^zk:\/\/(.*)$/is.exec(text) ?? [];
  if (given === undefined) return refuse("a ZooKeeper URL must have the form zk://host:port,host:port/path");
  const slash = given.indexOf("/");
  const [place, path] = slash < 0 ? [given, ""] : [given.slice(0, slash), given.slice(slash).replace(/(?<!\/)\/+$/, "")];
  const at = place.lastIndexOf("@");
  const credentials = place.slice(0, Math.max(0, at));
  if (at >= 0 && !/^[^:]+:./.test(credentials)) return refuse("the credentials in a ZooKeeper URL must have the form user:password");
  const servers = place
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
