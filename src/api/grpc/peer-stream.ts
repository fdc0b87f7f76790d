/**
 * One end of a stream between two masters: proves who this process is, and finds out whether the other is who it says
 * (2.19). Each side sends a challenge with its first heartbeat and answers the other's with a keyed hash over both, the
 * direction and the names; the key is the secret in the own candidate's row, which only masters can read.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import type { PeerListener } from "../../core/interfaces/peers.ts";
import type { PeerHeartbeat } from "../../wire/gen/mesarch/v1/peers.ts";

export interface PeerStreamOptions {
  readonly side: "dialled" | "served";
  /** Of this process. */
  readonly secret: string;
  /** Random, of this stream, in hex digits. */
  readonly challenge: string;
  readonly listener: () => PeerListener | undefined;
  readonly write: (message: PeerHeartbeat) => void;
}

type Named = Pick<PeerHeartbeat, "master" | "incarnation">;

const none = new Uint8Array(0);

export class PeerStream {
  readonly #options: PeerStreamOptions;
  readonly #challenge: Uint8Array;
  #own: Named | undefined;
  /** The other's, with what it called itself then. */
  #asked: { readonly challenge: Uint8Array; readonly by: Named } | undefined;
  #answered = false;
  /** A proof that could not be checked yet: the row may be seen after it. */
  #claim: (Named & { readonly proof: Uint8Array }) | undefined;
  #proved: Named | undefined;
  #said: Named | undefined;

  constructor(options: PeerStreamOptions) {
    this.#options = options;
    this.#challenge = Buffer.from(options.challenge, "hex");
  }

  say(beat: PeerHeartbeat): void {
    if (this.#own !== undefined) return this.#options.write(beat);
    this.#own = beat;
    this.#options.write({ ...beat, challenge: this.#challenge });
    this.#answer();
  }

  hear(message: PeerHeartbeat): void {
    const { master, incarnation, challenge, proof } = message;
    if (challenge.length > 0 && this.#asked === undefined) {
      this.#asked = { challenge, by: { master, incarnation } };
      this.#answer();
    }
    this.#said = { master, incarnation };
    if (proof.length > 0) this.#claim = { master, incarnation, proof };
    else this.#options.listener()?.heard(challenge.length === 0 ? message : { ...message, challenge: none }, this.#hasProved(message));
  }

  /** Incarnation of the master at the other end; undefined while it is not sure who that is. */
  get other(): string | undefined {
    return this.#said !== undefined && this.#hasProved(this.#said) ? this.#said.incarnation : undefined;
  }

  /** The stream is over. */
  end(): void {
    const said = this.#said;
    if (said !== undefined) this.#options.listener()?.closed(said.master, said.incarnation, this.#hasProved(said));
    this.#said = undefined;
  }

  #answer(): void {
    const [own, asked] = [this.#own, this.#asked];
    if (own === undefined || asked === undefined || this.#answered) return;
    this.#answered = true;
    const { secret, side, write } = this.#options;
    const proof = seal(secret, [side, text(asked.challenge), text(this.#challenge), ...names(own), ...names(asked.by)]);
    write({ ...blank, master: own.master, incarnation: own.incarnation, proof });
  }

  #hasProved(other: Named): boolean {
    if (isSame(this.#proved, other)) return true;
    const [claim, own, asked] = [this.#claim, this.#own, this.#asked];
    if (!isSame(claim, other) || own === undefined || asked === undefined) return false;
    const secret = this.#options.listener()?.secretOf?.(other.master, other.incarnation) ?? "";
    if (secret === "") return false;
    this.#claim = undefined;
    const side = this.#options.side === "dialled" ? "served" : "dialled";
    const expected = seal(secret, [side, text(this.#challenge), text(asked.challenge), ...names(other), ...names(own)]);
    if (claim!.proof.length !== expected.length || !timingSafeEqual(claim!.proof, expected)) return false;
    this.#proved = { master: other.master, incarnation: other.incarnation };
    return true;
  }
}

/** Of those who dialled this process the ones that it cannot dial: they hear it on their own streams (2.9). */
export function unreached<S extends { readonly peer: PeerStream }>(served: Iterable<S>, dialled: Iterable<PeerStream>): S[] {
  const reached = new Set([...dialled].map(({ other }) => other));
  return [...served].filter(({ peer }) => peer.other !== undefined && !reached.has(peer.other));
}

function seal(secret: string, parts: readonly string[]): Uint8Array {
  return createHmac("sha256", secret).update(JSON.stringify(["mesarch peer", ...parts])).digest();
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const names = ({ master, incarnation }: Named): [string, string] => [master, incarnation];

function isSame(a: Named | undefined, b: Named): boolean {
  return a?.master === b.master && a.incarnation === b.incarnation;
}

const blank: PeerHeartbeat = Object.freeze({
  master: "",
  incarnation: "",
  candidateKey: "",
  candidateRevision: 0,
  leading: undefined,
  foldedRevision: 0,
  stuckMs: 0,
  agentsConnected: 0,
  verdicts: [],
  handingOver: false,
  clusterId: "",
  address: "",
  challenge: none,
  proof: none,
});
