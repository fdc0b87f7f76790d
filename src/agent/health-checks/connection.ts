/** Opens the connection of an HTTP or TCP check. */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { connect, type TcpNetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import { hostOf } from "../../core/model/network/host-port.ts";
import { abortable } from "../../util/async/abort.ts";
import type { Connect } from "../../util/net/connect.ts";
import { rethrowHostError } from "./host-error.ts";

export interface Connection {
  /** The caller destroys it. */
  readonly stream: Duplex;
  /** Set if a different address than the requested one accepted the connection. */
  readonly substitute?: string;
}

/** Rejects with the error of the connection, or when the signal fires. */
export type Connector = (host: string, port: number, signal: AbortSignal) => Promise<Connection>;

const LOOPBACK_FAMILIES: ReadonlyMap<string, number> = new Map([
  ["127.0.0.1", 4],
  ["::1", 6],
]);

export const connectFromHost: Connector = async (host, port, signal) => ({ stream: await open({ host, port }, signal) });

/**
 * For tasks on the host's network. A connection to the loopback address falls back to the addresses of `agentHosts` of the same IP
 * version, for servers that bind only those. If none accepts, it rejects with the error of the loopback address.
 *
 * With `tenant`, the agent connects as itself only to the port that it has allocated to the task, so a usual check needs no process.
 */
export function connectorOnHost(
  agentHosts: readonly string[],
  tenant?: { readonly connect: Connect; readonly ownPort: number | undefined },
): Connector {
  return async (host, port, signal) => {
    const asTenant = LOOPBACK_FAMILIES.has(host) && port === tenant?.ownPort ? undefined : tenant?.connect;
    try {
      return { stream: await (asTenant?.(host, port, signal) ?? open({ host, port }, signal)) };
    } catch (error) {
      signal.throwIfAborted();
      rethrowHostError(error);
      const family = LOOPBACK_FAMILIES.get(host);
      if (family === undefined) throw error;
      for await (const substitute of addressesOf(agentHosts, family, signal)) {
        // An advertised address may be a NAT gateway's. Binding to it then fails, so the check never leaves this host.
        const connecting = asTenant?.(substitute, port, signal, substitute) ?? open({ host: substitute, port, localAddress: substitute }, signal);
        const stream = await connecting.catch(rethrowHostError);
        if (stream !== undefined) return { stream, substitute };
        signal.throwIfAborted();
      }
      throw error;
    }
  };
}

/** Resolves a name only when the addresses before it have been tried. A name that does not resolve has no addresses. */
async function* addressesOf(hosts: readonly string[], family: number, signal: AbortSignal): AsyncGenerator<string> {
  const seen = new Set(LOOPBACK_FAMILIES.keys());
  for (const host of hosts) {
    const resolved = lookup(hostOf(host), { all: true }).catch(() => []);
    for (const found of await abortable(resolved, signal)) {
      if (found.family === family && !seen.has(found.address)) yield found.address;
      seen.add(found.address);
    }
  }
}

async function open(options: TcpNetConnectOpts, signal: AbortSignal): Promise<Duplex> {
  const stream = connect(options);
  try {
    await once(stream, "connect", { signal });
    return stream;
  } catch (error) {
    stream.destroy();
    throw error;
  }
}
