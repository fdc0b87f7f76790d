/** Numbers the pings to agents, and spreads each round of them over several turns (5.5). */
import type { AgentStream } from "./agent-streams.ts";
import type { SessionId } from "../step/input.ts";

/** The fewest turns per ping interval, so that the replies do not all arrive together. */
const MIN_TURNS = 15;
/** The same for the short rounds of host checks (5.8). */
const MIN_FAST_TURNS = 4;
/** A large cluster has more turns, because the pings of one turn and their replies each take one turn of the event loop (13.8). */
export const PINGS_PER_TURN = 250;

export class Pings {
  #sequence = 0;
  /** The last turn taken; a round begins with 0. */
  #turn = -1;
  /** The open streams still to be pinged in this round. */
  #left: MapIterator<AgentStream> | undefined;
  /** The number of turns in the current round. */
  #turns: number;
  #dueAt = -Infinity;
  readonly #minTurns: number;

  constructor(checksHosts: boolean = false) {
    this.#minTurns = checksHosts ? MIN_FAST_TURNS : MIN_TURNS;
    this.#turns = this.#minTurns;
  }

  /** Returns when the next turn is due. Short turns catch up on their delays, so that more turns do not make a round longer. */
  schedule(now: number, intervalMs: number): number {
    const turnMs = intervalMs / this.#turns;
    const catchUpMs = Math.max(0, intervalMs / MIN_TURNS - turnMs);
    return (this.#dueAt = Math.max(Math.min(this.#dueAt, now), now - catchUpMs) + turnMs);
  }

  /** Pings and probes share one sequence, so the reply to a later ping also satisfies a probe (8.6). */
  nextSequence(): number {
    return (this.#sequence += 1);
  }

  /** The streams to ping in the next turn. */
  nextTurn(open: ReadonlyMap<SessionId, AgentStream>): Iterable<AgentStream> {
    this.#turn = (this.#turn + 1) % this.#turns;
    if (this.#turn === 0) {
      this.#left = open.values();
      this.#turns = Math.max(this.#minTurns, Math.ceil(open.size / PINGS_PER_TURN));
    }
    return this.#left?.take(Math.ceil(open.size / this.#turns)) ?? [];
  }
}
