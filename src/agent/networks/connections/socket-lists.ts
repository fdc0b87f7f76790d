/** Interprets the output of `ss --no-header --numeric --tcp --udp`. */
import { isRoutable, parseAddress } from "../../../core/model/network/cluster-network.ts";
import type { Connection } from "../../../core/model/network/network-connections.ts";

export interface ListedSocket {
  readonly protocol: Connection["protocol"];
  readonly localPort: number;
  /** Undefined for a socket that listens. */
  readonly remote: { readonly address: string; readonly port: number } | undefined;
  /** Known only with `--processes`, and only while a process has the socket open. */
  readonly pid: number | undefined;
}

/** Omits the connections over IPv6 and loopback, which the cluster network does not carry. */
export function parseSockets(lines: readonly string[]): ListedSocket[] {
  return lines.flatMap((line): ListedSocket[] => {
    const [protocol, , , , local = "", peer = ""] = line.trim().split(/\s+/, 6);
    if (protocol !== "tcp" && protocol !== "udp") return [];
    const pid = Number(/,pid=(\d+),fd=\d+\)\) *$/.exec(line)?.[1]) || undefined;
    const socket = { protocol, localPort: portOf(local), pid } as const;
    if (peer.endsWith(":*")) return [{ ...socket, remote: undefined }];
    const address = peer.slice(0, peer.lastIndexOf(":")).replace("[::ffff:", "").replace("]", "");
    return isRoutable(parseAddress(address) ?? 0) ? [{ ...socket, remote: { address, port: portOf(peer) } }] : [];
  });
}

/** A connection is incoming if another socket listens on its local port. The result has no duplicates. */
export function connectionsOf(sockets: readonly ListedSocket[]): Connection[] {
  const listening = new Set(sockets.filter(({ remote }) => remote === undefined).map(({ protocol, localPort }) => `${protocol} ${localPort}`));
  const connections = new Map<string, Connection>();
  for (const { protocol, localPort, remote } of sockets) {
    if (remote === undefined) continue;
    const [direction, port] = listening.has(`${protocol} ${localPort}`) ? (["in", localPort] as const) : (["out", remote.port] as const);
    connections.set(`${direction} ${protocol} ${remote.address} ${port}`, { direction, protocol, address: remote.address, port });
  }
  return [...connections.values()];
}

function portOf(endpoint: string): number {
  return Number(endpoint.slice(endpoint.lastIndexOf(":") + 1));
}
