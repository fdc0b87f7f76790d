/** Derives the labels of identities (25.2). Only hosts have the key, so nobody can choose groups that collide with another's label. */
import { createHmac } from "node:crypto";

/** The key of an identity (`identityKey`), or one of the following. Those are not JSON arrays, so no task can have them. */
export type Sender = string;

export const HOSTS: Sender = "hosts";
/** The network namespaces with which `mesarch doctor` tests paths. */
export const PROBES: Sender = "probes";
/** A task's user whose owner is unknown or ambiguous. */
export const ANONYMOUS: Sender = "anonymous";

/** The connection marks from here to `+ 0xffff` are those of containers. */
export const CONNECTION_MARKS = 0x6d00_0000;
const MAX_CACHED = 100_000;

interface Derived {
  readonly address: string;
  readonly mark: number;
}

export class Labels {
  readonly key: string;
  readonly #cache = new Map<string, Derived>();

  constructor(key: string) {
    this.key = key;
  }

  /** A unicast MAC address. Its first byte is never 02, with which the tunnel's own addresses begin. */
  addressOf(sender: Sender): string {
    return this.#derive(sender).address;
  }

  /** Stands for the label on a packet's way from the routing to the tunnel. */
  packetMarkOf(sender: Sender): string {
    return String(this.#derive(sender).mark);
  }

  /** Distinguishes a run's connections from those of an earlier run with the same address. */
  connectionMarkOf(runId: string): number {
    return CONNECTION_MARKS + (this.#derive(`run ${runId}`).mark & 0xffff);
  }

  #derive(text: string): Derived {
    const known = this.#cache.get(text);
    if (known !== undefined) return known;
    const digest = createHmac("sha256", this.key).update(text).digest();
    const bytes = [(digest[0]! & 0xf8) | 0x06, ...digest.subarray(1, 6)];
    const derived = { address: bytes.map((byte) => byte.toString(16).padStart(2, "0")).join(":"), mark: digest.readUInt32BE(6) };
    if (this.#cache.size >= MAX_CACHED) this.#cache.clear();
    this.#cache.set(text, derived);
    return derived;
  }
}
