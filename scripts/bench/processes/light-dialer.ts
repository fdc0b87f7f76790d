/** Connects simulated agents to masters without TLS. All links of one dialer share one connection to each master. */
import { once } from "node:events";
import { createConnection } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { MasterDialer, MasterLink } from "../../../src/core/interfaces/master-links.ts";
import { parseHostPort } from "../../../src/core/model/network/host-port.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import type { MasterBatch } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { LightConnection, LightLink, opening, RECONNECT_MS } from "./light-link.ts";

const CLOSE_INTERVAL_MS = 1_000;

export class LightDialer implements MasterDialer, Disposable {
  readonly #connections = new Map<string, Promise<LightConnection>>();
  /** Masters to which a connection has failed or ended. */
  readonly #lost = new Set<string>();
  #isDisposed = false;

  async dial(address: string, onBatch: (batch: MasterBatch) => void, signal: AbortSignal): Promise<MasterLink> {
    // A master that is down must not use up the permits. The first streams keep their order, so that all masters gain agents equally.
    if (this.#lost.has(address)) await abortable(this.#connection(address), signal);
    await opening.acquire();
    try {
      const connection = await abortable(this.#connection(address), signal);
      return new LightLink(address, connection, onBatch);
    } catch (error) {
      opening.release();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    for (const connection of this.#connections.values()) void connection.then(({ session }) => session.destroy()).catch(() => {});
  }

  #connection(address: string): Promise<LightConnection> {
    const connection = this.#connections.get(address) ?? this.#connect(address);
    this.#connections.set(address, connection);
    return connection;
  }

  async #connect(address: string): Promise<LightConnection> {
    while (!this.#isDisposed) {
      const socket = createConnection({ ...parseHostPort(address)!, noDelay: true }).once("close", () => this.#lost.add(address));
      const connection = new LightConnection(address, socket, CLOSE_INTERVAL_MS);
      try {
        await once(connection.session, "remoteSettings");
        socket.once("close", () => this.#connections.delete(address));
        return connection;
      } catch {
        await delay(RECONNECT_MS);
      }
    }
    throw new Error("the dialer is closed");
  }
}
