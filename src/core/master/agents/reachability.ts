/**
 * Is this agent unreachable (5.5)? Silence is weak evidence, because the fault may be the leader's own. So all times here are *listening
 * time*, which stands still while the leader is stalled or paused:
 *
 *   last message     the leader is stalled                    the window ends
 *   -----x-----------[ does not count ]------------------------------|---------------> unreachable, unless a brake holds
 *        <-- 30 s -->                  <------------ 45 s ----------->
 *
 * The *window* lasts 75 s. It begins at the agent's last message, or when the disk of its work directory failed if that is earlier (5.9).
 * An agent is *away* if it is not confirmed, or its disk has failed. The first row that applies decides:
 *
 *   the situation                                                   outcome       reason
 *   the leader is stalled (3.6)                                     wait          stalled
 *   the window has not ended                                        wait          window
 *   another master reaches far more agents (2.16)                   wait          outreached
 *   the agent may be waiting for its session (5.3)                  openSession   sessionsWaiting
 *   the store is full                                               overdue       storeFull
 *   more than two agents are away, and more than a third of all     overdue       tooManyAway
 *   the allowed share has become unreachable in the last minute     overdue       rateLimit
 *   otherwise                                                       unreachable
 *
 * The three rows with `overdue` are the *brakes*. An agent that still sends messages is never overdue, so for it they mean `wait`.
 */
import type { MasterSettings } from "../step/settings.ts";

export interface ReachabilityFacts {
  readonly now: number;
  /** The time of the agent's last message. 0 if this leader has received none. */
  readonly heardAt: number;
  readonly diskFailedAt: number | undefined;

  readonly isStalled: boolean;
  readonly isOutreached: boolean;
  /** Some agents have streams whose sessions this leader has not opened yet. */
  readonly hasWaitingStreams: boolean;
  readonly isStoreFull: boolean;

  /** The number of agents that are neither unreachable nor gone, and how many of them are away. */
  readonly members: number;
  readonly away: number;
  /** When agents have become unreachable, oldest first. */
  readonly losses: readonly number[];
}

export type ReachabilitySettings = Pick<MasterSettings, "agentPingTimeoutMs" | "agentPingIntervalMs" | "unreachablePerMinute">;

type Brake = "storeFull" | "tooManyAway" | "rateLimit";

export type Reachability =
  | { readonly kind: "unreachable" }
  | {
      readonly kind: "wait" | "openSession" | "overdue";
      readonly reason: "stalled" | "window" | "outreached" | "sessionsWaiting" | Brake;
      /** The time until the question is asked again. */
      readonly reviewMs: number;
    };

const MINUTE_MS = 60_000;
/** This many agents may be away, whatever share of the cluster they are. */
const FEW_AWAY = 2;
/** A remaining time can be a rounding error. Without a minimum, its review would be due immediately, again and again. */
const MIN_REVIEW_MS = 1;

export function decideReachability(facts: ReachabilityFacts, settings: ReachabilitySettings): Reachability {
  const { now, heardAt, diskFailedAt = Infinity, members, away } = facts;
  const { agentPingTimeoutMs: windowMs, agentPingIntervalMs: reviewMs } = settings;
  const remainingMs = windowMs - (now - Math.min(heardAt, diskFailedAt));
  if (facts.isStalled) return { kind: "wait", reason: "stalled", reviewMs };
  if (remainingMs > 0) return { kind: "wait", reason: "window", reviewMs: Math.max(MIN_REVIEW_MS, remainingMs) };
  if (facts.isOutreached) return { kind: "wait", reason: "outreached", reviewMs };

  // An agent cannot report before its session opens. So while streams wait, one without any contact gets a second window.
  const mayAwaitSession = facts.hasWaitingStreams && heardAt === 0 && now < 2 * windowMs;
  if (mayAwaitSession) return { kind: "openSession", reason: "sessionsWaiting", reviewMs };

  const kind = now - heardAt >= windowMs ? "overdue" : "wait";
  if (facts.isStoreFull) return { kind, reason: "storeFull", reviewMs };
  if (away > FEW_AWAY && 3 * away > members) return { kind, reason: "tooManyAway", reviewMs };

  const losses = recentLosses(facts.losses, now);
  const allowed = Math.max(1, Math.floor(settings.unreachablePerMinute * members));
  if (losses.length >= allowed) return { kind, reason: "rateLimit", reviewMs: Math.max(MIN_REVIEW_MS, losses[0]! + MINUTE_MS - now) };
  return { kind: "unreachable" };
}

/** The losses that count for the rate limit. */
export function recentLosses(losses: readonly number[], now: number): number[] {
  return losses.filter((at) => now - at < MINUTE_MS);
}
