/** Peer links over the simulated network: each master dials the others, and hears on whatever connection there is. */
import { type Random, seededRandom } from "../../../src/util/base/random.ts";
import type { PeerLinks, PeerListener } from "../../../src/core/interfaces/peers.ts";
import { PeerHeartbeat } from "../../../src/wire/gen/mesarch/v1/peers.ts";
import { PeerStream, unreached } from "../../../src/api/grpc/peer-stream.ts";
import type { Network, Wire } from "./network.ts";
import type { SimProcess } from "./virtual-time.ts";

/** Between two attempts to reach a peer: the first pause, doubled up to the longest. */
const [FIRST_PAUSE_MS, LONGEST_PAUSE_MS] = [50, 500] as const;

interface Link {
  wire: Wire | undefined;
  peer: PeerStream | undefined;
  ended: boolean;
}

/** Nothing but equality hangs on secrets and challenges. */
const anyRandom = seededRandom(1);

export class SimPeerLinks implements PeerLinks {
  readonly secret: string;
  readonly #random: Random;
  readonly #network: Network;
  readonly #process: SimProcess;
  readonly #doorOf: (address: string) => string;
  readonly #links = new Map<string, Link>();
  readonly #served = new Map<Wire, PeerStream>();
  #listener: PeerListener | undefined;
  #last: PeerHeartbeat | undefined;

  /** @param doorOf where in the network the master of an address hears its peers. */
  constructor(network: Network, process: SimProcess, address: string, doorOf: (address: string) => string, random = anyRandom) {
    this.#random = random;
    this.secret = random.hex(32);
    this.#network = network;
    this.#process = process;
    this.#doorOf = doorOf;
    network.listen(doorOf(address), process, (wire) => {
      this.#served.set(wire, this.#greet("served", wire, () => this.#served.delete(wire)));
    });
  }

  listen(listener: PeerListener): void {
    this.#listener = listener;
  }

  connect(addresses: ReadonlySet<string>): void {
    for (const [address, link] of this.#links) {
      if (addresses.has(address)) continue;
      this.#links.delete(address);
      link.ended = true;
      link.wire?.close();
    }
    for (const address of addresses) {
      if (this.#links.has(address)) continue;
      const link: Link = { wire: undefined, peer: undefined, ended: false };
      this.#links.set(address, link);
      void this.#dial(address, link, FIRST_PAUSE_MS);
    }
  }

  broadcast(beat: PeerHeartbeat): void {
    if (this.#last === undefined) for (const peer of this.#served.values()) peer.say(beat);
    this.#last = beat;
    const dialled = [...this.#links.values()].flatMap(({ peer }) => peer ?? []);
    for (const peer of dialled) peer.say(beat);
    for (const { peer } of unreached([...this.#served.values()].map((peer) => ({ peer })), dialled)) peer.say(beat);
  }

  probe(address: string, timeoutMs: number): Promise<"refused" | "accepted" | "silent"> {
    return this.#network.probe(this.#process, this.#doorOf(address), timeoutMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.connect(new Set());
    for (const wire of this.#served.keys()) wire.close();
    this.#served.clear();
  }

  async #dial(address: string, link: Link, pauseMs: number): Promise<void> {
    const wire = await this.#network.connect(this.#process, this.#doorOf(address));
    if (link.ended) return wire?.close();
    const again = (afterMs: number, nextMs: number): void => {
      this.#process.clock.after(afterMs, () => void (link.ended || this.#dial(address, link, nextMs)));
    };
    if (wire === undefined) return again(pauseMs, Math.min(pauseMs * 2, LONGEST_PAUSE_MS));
    link.wire = wire;
    link.peer = this.#greet("dialled", wire, () => {
      link.wire = undefined;
      link.peer = undefined;
      again(FIRST_PAUSE_MS, FIRST_PAUSE_MS);
    });
  }

  /** Both ends say at once who they are; later heartbeats flow from whoever dialled. */
  #greet(side: "dialled" | "served", wire: Wire, ended: () => void): PeerStream {
    const peer = new PeerStream({
      side,
      secret: this.secret,
      challenge: this.#random.hex(16),
      listener: () => this.#listener,
      write: (message) => wire.send(encoded(message)),
    });
    wire.onMessage = (bytes) => peer.hear(decoded(bytes));
    wire.onClose = () => {
      peer.end();
      ended();
    };
    if (this.#last !== undefined) peer.say(this.#last);
    return peer;
  }
}

/** One heartbeat goes to all others: it is encoded and decoded once. */
const bytesOf = new WeakMap<PeerHeartbeat, Uint8Array>();
const messageOf = new WeakMap<Uint8Array, PeerHeartbeat>();

function encoded(message: PeerHeartbeat): Uint8Array {
  let bytes = bytesOf.get(message);
  if (bytes === undefined) bytesOf.set(message, (bytes = PeerHeartbeat.encode(message).finish()));
  return bytes;
}

function decoded(bytes: Uint8Array): PeerHeartbeat {
  let message = messageOf.get(bytes);
  if (message === undefined) messageOf.set(bytes, (message = PeerHeartbeat.decode(bytes)));
  return message;
}
