/** Opens the connection of an HTTP or TCP check. */
import { once } from "node:events";
import { connect } from "node:net";
import type { Duplex } from "node:stream";

export interface Connection {
  /** The caller destroys it. */
  readonly stream: Duplex;
  /** Set if a different address than the requested one accepted the connection. */
  readonly substitute?: string;
}

/** Rejects with the error of the connection, or when the signal fires. */
export type Connector = (host: string, port: number, signal: AbortSignal) => Promise<Connection>;

export const connectFromHost: Connector = async (host, port, signal) => {
  const stream = connect({ host, port });
  try {
    await once(stream, "connect", { signal });
    return { stream };
  } catch (error) {
    stream.destroy();
    throw error;
  }
};
