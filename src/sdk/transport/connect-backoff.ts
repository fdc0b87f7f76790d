/** Backoff between attempts to connect to a master or an agent. */
import { backoff } from "../../util/base/backoff.ts";
import type { Random } from "../../util/base/random.ts";

/** The delays are short, because they add to the duration of a failover as clients see it. */
export function connectBackoff(random?: Pick<Random, "uniform">): Generator<number, never, void> {
  return backoff({ baseMs: 10, maxMs: 100, minMs: 5, random: () => random?.uniform() ?? Math.random() });
}

/** The delays are longer, because an agent may be gone permanently and each attempt queries the leader for its address. */
export function agentConnectBackoff(): Generator<number, never, void> {
  return backoff({ baseMs: 50, maxMs: 1_000, minMs: 20, random: Math.random });
}
