/**
 * Keeps a flood of agents' handshakes from delaying the leader's other inputs (3.17). A handshake is the start or end of a session,
 * or a report. Only a few are in the inbox's queue at a time, and the others wait here in their order.
 *
 * Example: 500 reports have arrived when a confirmed agent sends a status update. The update is handled after 32 of them.
 */
import type { Input, SessionId } from "../../core/master/step/input.ts";
import { count } from "../../core/registry/count.ts";
import { Fifo } from "../../util/async/fifo.ts";

/** More are admitted while they are fewer than the other inputs, so that a busy leader still confirms its agents. */
export const ADMITTED_HANDSHAKES = 32;

export class HandshakeQueue<Item extends { readonly input: Input }> {
  readonly #admit: (item: Item) => void;
  readonly #queueLength: () => number;
  readonly #held = new Fifo<{ readonly item: Item; readonly session: SessionId }>();
  readonly #heldBySession = new Map<SessionId, number>();
  /** The handshakes in the inbox's queue. */
  #admitted = 0;

  /** `admit` appends an item to the inbox's queue. */
  constructor(admit: (item: Item) => void, queueLength: () => number) {
    this.#admit = admit;
    this.#queueLength = queueLength;
  }

  get size(): number {
    return this.#held.length;
  }

  /** Any input may be added. One that follows a waiting handshake of its own session stays behind it. */
  add(item: Item): void {
    const { input } = item;
    if (!("session" in input)) return this.#admit(item);
    const { session } = input;
    if (!isHandshake(input) && !this.#heldBySession.has(session)) return this.#admit(item);
    this.#held.push({ item, session });
    count(this.#heldBySession, session, 1);
    this.#admitMore();
  }

  /** Call it for each input that leaves the inbox's queue. */
  onTaken(input: Input): void {
    if (isHandshake(input)) this.#admitted -= 1;
    this.#admitMore();
  }

  #admitMore(): void {
    while (this.#held.length > 0 && this.#hasRoom()) {
      const { item, session } = this.#held.shift()!;
      count(this.#heldBySession, session, -1);
      if (isHandshake(item.input)) this.#admitted += 1;
      this.#admit(item);
    }
  }

  #hasRoom(): boolean {
    const otherInputs = this.#queueLength() - this.#admitted;
    return this.#admitted < Math.max(ADMITTED_HANDSHAKES, otherInputs);
  }
}

/** These decide together which process is an agent (8.6), so they keep their order across sessions. */
function isHandshake({ kind }: Input): boolean {
  return kind === "agentOpened" || kind === "agentReport" || kind === "agentClosed";
}
