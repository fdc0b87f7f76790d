/** Pauses between two tries to reach a master or an agent. */
import { backoff } from "../../async/backoff.ts";
import type { Random } from "../../base/random.ts";

/** A takeover lasts as long as its clients pause: short at first. */
export function newPauses(random?: Pick<Random, "uniform">): Generator<number, never, void> {
  return backoff({ baseMs: 10, maxMs: 100, minMs: 5, random: () => random?.uniform() ?? Math.random() });
}

/** Longer, as an agent may be away for good, and each time the leader is asked where it is. */
export function newAgentPauses(): Generator<number, never, void> {
  return backoff({ baseMs: 50, maxMs: 1_000, minMs: 20, random: Math.random });
}
