/** One gRPC channel per address, shared by all that a client says to it. */
import { type ChannelCredentials, type Client, credentials, Metadata } from "@grpc/grpc-js";
import { MesarchError } from "../../util/base/errors.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { openClient } from "../../wire/channel.ts";
import { headersOf, type TraceHeaders } from "../tracing.ts";

type Channel = ReturnType<Client["getChannel"]>;

export class Channels implements Disposable {
  readonly #credentials: ChannelCredentials;
  readonly #clients = new Map<string, Client>();
  /** How many borrow each channel. */
  readonly #borrowers = new Map<string, number>();

  /** `given`: default is plain TCP. */
  constructor(given?: ChannelCredentials) {
    this.#credentials = given ?? credentials.createInsecure();
  }

  /** The channel to `host:port`; it connects when first used. Throws `unavailable` for an address that is none: a peer may name any. */
  to(address: string): Channel {
    let client = this.#clients.get(address);
    if (client === undefined) {
      if (parseHostPort(address) === undefined) throw new MesarchError("unavailable", `${JSON.stringify(address)} is not a valid address`);
      client = openClient(address, { kind: "client", credentials: this.#credentials });
      this.#clients.set(address, client);
    }
    return client.getChannel();
  }

  /**
   * A generated client over the shared channel.
   *
   *     channels.client(OperatorServiceClient, "127.0.0.1:6050")
   */
  client<C>(
    constructor: new (address: string, given: ChannelCredentials, options: { channelOverride: Channel }) => C,
    address: string,
  ): C {
    return new constructor(address, this.#credentials, { channelOverride: this.to(address) });
  }

  /**
   * The same for a peer that is needed for a while: its channel is closed when the last borrower is done.
   *
   *     using agent = channels.borrow(AgentOperatorServiceClient, address);
   */
  borrow<C>(
    constructor: new (address: string, given: ChannelCredentials, options: { channelOverride: Channel }) => C,
    address: string,
  ): Disposable & { readonly client: C } {
    const client = this.client(constructor, address);
    this.#borrowers.set(address, (this.#borrowers.get(address) ?? 0) + 1);
    let returned = false;
    const giveBack = (): void => {
      if (returned) return;
      returned = true;
      const others = (this.#borrowers.get(address) ?? 1) - 1;
      if (others > 0) return void this.#borrowers.set(address, others);
      this.#borrowers.delete(address);
      this.#close(address);
    };
    return { client, [Symbol.dispose]: giveBack };
  }

  [Symbol.dispose](): void {
    for (const address of [...this.#clients.keys()]) this.#close(address);
  }

  #close(address: string): void {
    this.#clients.get(address)?.close();
    this.#clients.delete(address);
  }
}

/** Metadata of a call that carries the caller's trace. */
export function traceMetadata(trace: TraceHeaders): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headersOf(trace))) metadata.set(name, value);
  return metadata;
}
