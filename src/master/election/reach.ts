/**
 * Who reaches the cluster. A leader that another candidate outreaches is the one cut off, and hands over (2.16). Masters
 * say in heartbeats whom they reach; where the leader may not hear them, a candidate says it in its own row, since both
 * reach the store (2.20).
 */
import { delay } from "../../util/async/abort.ts";
import { type Clock, untilTick } from "../../util/async/clock.ts";
import type { Reach } from "../../wire/gen/mesarch/v1/registry.ts";
import type { KnownCandidate } from "./watchtower.ts";

/** How often the own reach is looked at. */
export const REACH_LOOK_MS = 1_000;
/** Said again after this, as a late copy of an older row may have landed last. */
const REPEAT_MS = 5_000;

export interface Others {
  /** Agents that the best peer reaches of those that the leader hears; undefined when it hears none. */
  readonly heard: number | undefined;
  /** What candidates say in their rows. */
  readonly told: readonly Reach[];
}

/**
 * Whether the leader is the one cut off. A row may be some seconds old, so it counts only against a leader that hears no peer.
 * `hasLastingCut`: probes show that some host has long been reachable only for a standby. Any advantage of a peer then counts.
 */
export function isOutreached(own: Reach, { heard, told }: Others, hasLastingCut: boolean = false): boolean {
  if (hasLastingCut && own.agents < (heard ?? 0)) return true;
  if (heard !== undefined && own.agents * 2 < heard) return true;
  const agents = Math.max(0, ...told.map((reach) => reach.agents));
  if (own.agents > 0) return heard === undefined && own.agents * 2 < agents;
  // Where there are no agents, frameworks and operators still need a leader.
  return agents > 0 || (own.clients === 0 && told.some(({ clients }) => clients > 0));
}

export interface ReachTellerOptions {
  readonly clock: Clock;
  /** This long in a row, so that a failover or a slow start is none. */
  readonly patienceMs: number;
  readonly own: () => Reach;
  /** Who is first in line, if that is another one. */
  readonly first: () => KnownCandidate | undefined;
  /** Agents that it says it reaches; undefined while it is not heard. */
  readonly agentsOf: (candidate: KnownCandidate) => number | undefined;
  readonly write: (reach: Reach | undefined) => Promise<void>;
}

/** Tells in the own row whom this candidate reaches, while the first in line seems not to know. Ends when aborted. */
export async function tellReach({ clock, patienceMs, own, first, agentsOf, write }: ReachTellerOptions, signal: AbortSignal): Promise<void> {
  let since: number | undefined;
  let told = { text: "", at: 0 };
  while (!signal.aborted) {
    await delay(untilTick(clock, REACH_LOOK_MS), signal, clock).catch(() => {});
    if (signal.aborted) return;
    const now = clock.now();
    const [leader, reach] = [first(), own()];
    const theirs = leader === undefined ? Infinity : agentsOf(leader);
    if (theirs !== undefined && theirs * 2 >= reach.agents) since = undefined;
    else since ??= now;
    const saying = since !== undefined && now - since >= patienceMs ? reach : undefined;
    const text = saying === undefined ? "" : `${saying.agents} ${saying.clients}`;
    if (text === told.text && (text === "" || now - told.at < REPEAT_MS)) continue;
    // In a full store nothing can be said; it is tried again.
    await write(saying).then(() => (told = { text, at: now }), () => {});
  }
}
