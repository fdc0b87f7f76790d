/** Master-to-master links: each master dials each other; heartbeats flow along the stream it opened. */
import { type ChannelCredentials, type Client, type ClientDuplexStream, type Server, type ServerDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import type { Clock } from "../../util/async/clock.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { admit } from "../permission.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { PeerLinks, PeerListener } from "../../core/interfaces/peers.ts";
import { openClient, probe } from "../../wire/channel.ts";
import { PeerHeartbeat, PeerServiceService } from "../../wire/gen/mesarch/v1/peers.ts";
import { type PeerStreamOptions, PeerStream, unreached } from "./peer-stream.ts";
import { requireCaller, endOnLostAccess } from "./authentication.ts";
import { boundedDecode } from "./bounded-decode.ts";
import { toStatus } from "./status.ts";

/** Pause before dialling a peer again. */
const REDIAL_MS = 100;
/**
 * A link to a master that hands over outlives its key by up to this long, because that master queues again or exits soon.
 * Closing the link would make it probe this process, and cost a new connection, in the middle of the takeover.
 */
export const HANDOVER_LINGER_MS = 1_000;
/** Of a secret, and of a challenge. */
const [SECRET_BYTES, CHALLENGE_BYTES] = [32, 16] as const;
/** A peer's socket that takes no more than this is not written to: heartbeats are worth nothing when late. */
const MAX_WAITING_BYTES = 64 * 1024;

const { session } = PeerServiceService;

interface Link {
  readonly client: Client;
  stream: ClientDuplexStream<PeerHeartbeat, PeerHeartbeat> | undefined;
  peer: PeerStream | undefined;
  blocked: boolean;
  ended: boolean;
  cancelRedial: () => void;
  /** When the peer last announced a handover. */
  handoverAt: number;
  /** Set while the link is kept only because of a handover. */
  cancelDrop?: (() => void) | undefined;
  /** Why the peer rejected this master, as last logged. */
  rejection?: string | undefined;
}

export class GrpcPeerLinks implements PeerLinks {
  readonly secret = systemRandom.hex(SECRET_BYTES);
  readonly #clock: Clock;
  readonly #credentials: ChannelCredentials | undefined;
  readonly #links = new Map<string, Link>();
  readonly #served = new Map<ServerDuplexStream<PeerHeartbeat, PeerHeartbeat>, PeerStream>();
  readonly #log: { warn(message: string): void } | undefined;
  #listener: PeerListener | undefined;
  #lastBeat: PeerHeartbeat | undefined;

  /** `credentials`: by which it shows others who it is; default: none, over plain TCP. */
  constructor(clock: Clock, credentials?: ChannelCredentials, log?: { warn(message: string): void }) {
    this.#log = log;
    this.#clock = clock;
    this.#credentials = credentials;
  }

  listen(listener: PeerListener): void {
    this.#listener = listener;
  }

  /** Adds the service that others dial. */
  serve(server: Server): void {
    const served = { ...session, requestDeserialize: boundedDecode(PeerHeartbeat, { bytes: MAX_WAITING_BYTES }) };
    server.addService({ session: served }, {
      session: (stream: ServerDuplexStream<PeerHeartbeat, PeerHeartbeat>) => {
        stream.on("error", () => {});
        try {
          // Which master it is the secret shows.
          admit({}, requireCaller(stream), "joinMasters");
        } catch (error) {
          return void stream.emit("error", toStatus(error));
        }
        endOnLostAccess(stream);
        const peer = this.#peerStream("served", (message) => stream.write(message));
        this.#served.set(stream, peer);
        stream.on("data", (message: PeerHeartbeat) => this.#receive(peer, message));
        const end = (): void => {
          if (!this.#served.delete(stream)) return;
          peer.end();
          stream.end();
        };
        stream.on("cancelled", end);
        stream.on("error", end);
        stream.on("end", end);
      },
    });
  }

  connect(addresses: ReadonlySet<string>): void {
    for (const [address, link] of this.#links) {
      link.cancelDrop?.();
      link.cancelDrop = undefined;
      if (addresses.has(address)) continue;
      const lingerMs = link.stream === undefined ? 0 : link.handoverAt + HANDOVER_LINGER_MS - this.#clock.now();
      if (lingerMs > 0) link.cancelDrop = this.#clock.after(lingerMs, () => this.#drop(address, link));
      else this.#drop(address, link);
    }
    for (const address of addresses) if (!this.#links.has(address) && parseHostPort(address) !== undefined) this.#dial(address);
  }

  broadcast(beat: PeerHeartbeat): void {
    if (this.#lastBeat === undefined) for (const peer of this.#served.values()) peer.say(beat);
    this.#lastBeat = beat;
    for (const link of this.#links.values()) {
      if (link.stream === undefined || link.blocked) continue;
      link.peer?.say(beat);
      if (link.stream.writableLength > MAX_WAITING_BYTES) link.blocked = true;
    }
    const served = [...this.#served].map(([stream, peer]) => ({ stream, peer }));
    for (const { stream, peer } of unreached(served, this.#dialled())) if (stream.writableLength <= MAX_WAITING_BYTES) peer.say(beat);
  }

  *#dialled(): Iterable<PeerStream> {
    for (const { stream, peer } of this.#links.values()) if (stream !== undefined && peer !== undefined) yield peer;
  }

  async probe(address: string, timeoutMs: number): Promise<"refused" | "accepted" | "silent"> {
    const outcome = await probe(address, timeoutMs);
    // Only a host that answers "nobody listens" proves anything.
    return outcome === "unreachable" ? "silent" : outcome;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const [address, link] of this.#links) this.#drop(address, link);
    for (const stream of this.#served.keys()) stream.end();
    this.#served.clear();
  }

  #dial(address: string): void {
    const link: Link = {
      client: openClient(address, { kind: "member", credentials: this.#credentials }),
      stream: undefined,
      peer: undefined,
      blocked: false,
      ended: false,
      cancelRedial: () => {},
      handoverAt: -Infinity,
    };
    this.#links.set(address, link);
    this.#open(address, link);
  }

  #open(address: string, link: Link): void {
    if (link.ended) return;
    const stream = link.client.makeBidiStreamRequest(session.path, session.requestSerialize, session.responseDeserialize);
    link.stream = stream;
    link.blocked = false;
    stream.on("drain", () => (link.blocked = false));
    const peer = this.#peerStream("dialled", (message) => stream.write(message));
    link.peer = peer;
    stream.on("data", (message: PeerHeartbeat) => this.#receive(peer, message));
    stream.once("data", () => (link.rejection = undefined));
    stream.on("error", ({ code, details }: ServiceError) => {
      if (code !== status.UNAUTHENTICATED || details === link.rejection) return;
      link.rejection = details;
      this.#log?.warn(`this master is rejected by the master at ${address}: ${details}`);
    });
    let over = false;
    const end = (): void => {
      if (over) return;
      over = true;
      stream.cancel();
      if (link.stream === stream) link.stream = undefined;
      if (link.ended) return;
      if (link.cancelDrop !== undefined) return this.#drop(address, link);
      peer.end();
      link.cancelRedial = this.#clock.after(REDIAL_MS, () => this.#open(address, link));
    };
    stream.on("error", end);
    stream.on("end", end);
  }

  #receive(peer: PeerStream, message: PeerHeartbeat): void {
    peer.hear(message);
    const link = message.handingOver ? this.#links.get(message.address) : undefined;
    if (link !== undefined && link.cancelDrop === undefined) link.handoverAt = this.#clock.now();
  }

  /** Whichever comes first, the stream or the first heartbeat, greets the other end. */
  #peerStream(side: PeerStreamOptions["side"], write: PeerStreamOptions["write"]): PeerStream {
    const { secret } = this;
    const peer = new PeerStream({ side, secret, challenge: systemRandom.hex(CHALLENGE_BYTES), listener: () => this.#listener, write });
    if (this.#lastBeat !== undefined) peer.say(this.#lastBeat);
    return peer;
  }

  #drop(address: string, link: Link): void {
    this.#links.delete(address);
    link.ended = true;
    link.cancelRedial();
    link.cancelDrop?.();
    link.stream?.cancel();
    link.client.close();
  }
}
