/** Numbers the pings to agents, and spreads each round of them over several turns (5.5). */
import type { AgentStream } from "./agent-streams.ts";
import type { SessionId } from "../step/input.ts";

/** Turns per ping interval, so that the replies do not all arrive together. */
export const PING_TURNS = 15;

export class Pings {
  #sequence = 0;
  /** The last turn taken; a round begins with 0. */
  #turn = -1;
  /** The open streams still to be pinged in this round. */
  #left: MapIterator<AgentStream> | undefined;

  /** Pings and probes share one sequence, so the reply to a later ping also satisfies a probe (8.6). */
  nextSequence(): number {
    return (this.#sequence += 1);
  }

  /** The streams to ping in the next turn. */
  nextTurn(open: ReadonlyMap<SessionId, AgentStream>): Iterable<AgentStream> {
    this.#turn = (this.#turn + 1) % PING_TURNS;
    if (this.#turn === 0) this.#left = open.values();
    return this.#left?.take(Math.ceil(open.size / PING_TURNS)) ?? [];
  }
}
