/** Derives the labels of identities (25.2). Only hosts know the key, so nobody can choose groups that collide with another's label. */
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

export class Labels {
  readonly key: string;
  readonly #digests = new Map<string, string>();

  constructor(key: string) {
    this.key = key;
  }

  /** A unicast MAC address. Its first byte is never 02, with which the tunnel's own addresses begin. */
  addressOf(sender: Sender): string {
    const digest = this.#digest(sender);
    return `${digest[0]}${"6e"[Number.parseInt(digest[1]!, 16) % 2]}:${digest.slice(2, 12).match(/../g)!.join(":")}`;
  }

  /** Stands for the label on a packet's way from the routing to the tunnel. */
  packetMarkOf(sender: Sender): string {
    return `0x${this.#digest(sender).slice(12, 20)}`;
  }

  /** Tells a run's connections from those of an earlier run with the same address. */
  connectionMarkOf(runId: string): number {
    return CONNECTION_MARKS + Number.parseInt(this.#digest(`run ${runId}`).slice(0, 4), 16);
  }

  #digest(text: string): string {
    if (this.#digests.size >= MAX_CACHED) this.#digests.clear();
    const digest = this.#digests.get(text) ?? createHmac("sha256", this.key).update(text).digest("hex").slice(0, 20);
    this.#digests.set(text, digest);
    return digest;
  }
}
