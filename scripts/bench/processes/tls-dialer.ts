/**
 * Gives each link of a simulated agent a TLS connection of its own. A master has the same work as with a real agent: a bare connection,
 * a TLS handshake with a client certificate, a call that asks for the master's name, and the stream.
 */
import { once } from "node:events";
import { constants } from "node:http2";
import { setTimeout as delay } from "node:timers/promises";
import { connect, type ConnectionOptions } from "node:tls";
import { HEADER_BYTES } from "../../../src/api/grpc/message-frames.ts";
import type { MasterDialer, MasterLink } from "../../../src/core/interfaces/master-links.ts";
import { parseHostPort } from "../../../src/core/model/network/host-port.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { probe } from "../../../src/wire/channel.ts";
import type { MasterBatch } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { ClusterServiceService } from "../../../src/wire/gen/mesarch/v1/cluster.ts";
import { LightConnection, LightLink, opening, RECONNECT_MS } from "./light-link.ts";

/** The lost streams of a process end at the same rate as with shared connections. */
const CLOSE_INTERVAL_MS = 1;

export class TlsDialer implements MasterDialer, Disposable {
  readonly #tls: ConnectionOptions;
  /** The agents of this dialer wait together for a master that is down. */
  readonly #waits = new Map<string, Promise<void>>();
  #isDisposed = false;

  constructor(tls: ConnectionOptions) {
    this.#tls = tls;
  }

  async dial(address: string, onBatch: (batch: MasterBatch) => void, signal: AbortSignal): Promise<MasterLink> {
    if (this.#waits.has(address)) await abortable(this.#waits.get(address)!, signal);
    await opening.acquire();
    const isDown = (await probe(address, RECONNECT_MS)) === "refused";
    if (isDown && !this.#waits.has(address)) this.#waits.set(address, this.#waitForMaster(address));
    const socket = connect({ ...this.#tls, ...parseHostPort(address), ALPNProtocols: ["h2"] }).setNoDelay();
    const connection = new LightConnection(address, socket, CLOSE_INTERVAL_MS);
    try {
      await identify(connection, signal);
      const link = new LightLink(address, connection, onBatch);
      void link.closed.then(() => connection.session.destroy());
      return link;
    } catch (error) {
      connection.session.destroy();
      opening.release();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
  }

  async #waitForMaster(address: string): Promise<void> {
    while ((await probe(address, RECONNECT_MS)) !== "accepted" && !this.#isDisposed) await delay(RECONNECT_MS);
    this.#waits.delete(address);
  }
}

async function identify(connection: LightConnection, signal: AbortSignal): Promise<void> {
  const call = connection.call(ClusterServiceService.watch.path).end(Buffer.alloc(HEADER_BYTES));
  await Promise.race([once(call, "data", { signal }), once(call, "close")]);
  call.close(constants.NGHTTP2_CANCEL);
}
