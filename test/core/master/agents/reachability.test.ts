import test from "ava";
import { decideReachability } from "../../../../src/core/master/agents/reachability.ts";

const settings = { agentPingTimeoutMs: 75_000, agentPingIntervalMs: 15_000, unreachablePerMinute: 0.05 };
const NOW = 100_000;
/** An agent whose window has just ended, in a healthy cluster. */
const silent = {
  now: NOW,
  heardAt: NOW - 75_000,
  diskFailedAt: undefined,
  isStalled: false,
  isOutreached: false,
  hasWaitingStreams: false,
  isStoreFull: false,
  members: 40,
  away: 1,
  losses: [],
};
const failedDisk = { heardAt: NOW, diskFailedAt: NOW - 75_000 };
const neverHeard = { heardAt: 0, hasWaitingStreams: true };

const later = (kind, reason, reviewMs = 15_000) => ({ kind, reason, reviewMs });
const UNREACHABLE = { kind: "unreachable" };

/** The rows of the table in reachability.ts, each with its nearest cases that have another outcome. */
const rows = [
  ["an agent is unreachable when its window ends", {}, UNREACHABLE],
  ["a stalled leader waits", { isStalled: true }, later("wait", "stalled")],
  ["the leader waits for the rest of the window", { heardAt: NOW - 70_000, isStoreFull: true }, later("wait", "window", 5_000)],
  ["the leader waits for at least a millisecond", { heardAt: NOW - 74_999.99 }, later("wait", "window", 1)],
  ["the window of an agent that still answers begins when its disk fails", failedDisk, UNREACHABLE],
  ["a leader that another master outreaches waits", { isOutreached: true, ...neverHeard }, later("wait", "outreached")],
  ["an agent that may wait for its session gets one", { ...neverHeard, isStoreFull: true }, later("openSession", "sessionsWaiting")],
  ["an agent waits for its session for only two windows", { ...neverHeard, now: 150_000 }, UNREACHABLE],
  ["an agent that was heard does not wait for its session", { hasWaitingStreams: true }, UNREACHABLE],
  ["an agent is overdue while the store is full", { isStoreFull: true, away: 40 }, later("overdue", "storeFull")],
  ["an agent is overdue while more than a third are away", { away: 14 }, later("overdue", "tooManyAway")],
  ["exactly a third may be away", { members: 9, away: 3 }, UNREACHABLE],
  ["two agents may always be away", { members: 2, away: 2 }, UNREACHABLE],
  ["an agent is overdue until the oldest loss is a minute old", { losses: [NOW - 50_000, NOW] }, later("overdue", "rateLimit", 10_000)],
  ["a loss counts for only a minute", { losses: [NOW - 60_000, NOW] }, UNREACHABLE],
  ["a small cluster may lose one agent in a minute", { members: 3, losses: [NOW] }, later("overdue", "rateLimit", 60_000)],
  ["a brake does not make an agent overdue that still answers", { ...failedDisk, away: 14 }, later("wait", "tooManyAway")],
] as const;

for (const [title, facts, outcome] of rows) {
  test(`5.5: ${title}`, (t) => t.deepEqual(decideReachability({ ...silent, ...facts }, settings), outcome));
}
