import test from "ava";
import { findGapStart, updateKnownLeader } from "../../../src/core/election/gap-start.ts";

const epoch = { generation: 1, revision: 5 };
const WALL_AHEAD_MS = 1_000_000;
const head = { epoch, ledMs: 18_000, wallMs: WALL_AHEAD_MS + 19_000 };
const leader = { epoch, beganAt: 1_000, ledMs: 20_000 };
const stalled = { ...leader, gap: { fromMs: 16_000, uncertainMs: 900 } };
const loaded = { afterAt: -Infinity, beforeAt: 50_000 };
const watched = { afterAt: 18_500, beforeAt: 19_500 };
const restored = { leader: undefined, generation: 2 };
const HOUR_MS = 3_600_000;
const evidence = {
  headCommit: loaded,
  now: 60_000,
  wallMs: WALL_AHEAD_MS + 60_000,
  heartbeatMs: 100,
  generation: 1,
  head,
  leader,
  newestRow: { epoch },
};

const cases = [
  ["without a heartbeat, the last batch bounds the beginning", { leader: undefined }, [19_000, 25_000]],
  ["a later leader that sent no heartbeat counts by its batch", { head: { ...head, epoch: { ...epoch, revision: 9 } } }, [19_000, 25_000]],
  ["after a restore, the beginning has no upper bound", restored, [19_000, 60_000]],
  ["the last batch of an earlier release gives no upper bound", { leader: undefined, head: { ...head, ledMs: undefined } }, [19_000, 60_000]],
  ["a wall clock that is behind gives no negative gap", { leader: undefined, wallMs: 0, head: { ...head, ledMs: undefined } }, [60_000, 60_000]],
  ["a restored batch continues a stall that the row lacks", { ...restored, head: { ...head, gap: stalled.gap } }, [17_000, 60_000]],
  [
    "a restored batch continues the failover of a leader without a row",
    { ...restored, newestRow: undefined, head: { ...head, gap: { fromMs: -900, uncertainMs: 0 } } },
    [100, 60_000],
  ],
  ["a restored batch is not younger than this master's copy of it", { ...restored, wallMs: 0 }, [50_000, 60_000]],
  ["a restored batch can be older than its revision", { ...restored, headCommit: { afterAt: 49_000, beforeAt: 50_000 } }, [19_000, 60_000]],
  ["a silent leader may have served until a restore", { generation: 2 }, [21_000, 60_000]],
  ["a leader may have recovered from its reported gap before a restore", { leader: stalled, generation: 2 }, [17_000, 60_000]],
  [
    "a leader that was elected after a restore bounds the beginning again",
    { leader: { ...stalled, epoch: { ...epoch, generation: 2 } }, generation: 2 },
    [17_000, 17_900],
  ],
  ["a batch is not younger than this master's copy of it", { leader: undefined, wallMs: 0 }, [50_000, 56_000]],
  ["wall clocks that agree with the revisions seen date the batch", { leader: undefined, headCommit: watched }, [19_000, 25_000]],
  ["the revisions seen overrule a wall clock that is behind", { leader: undefined, headCommit: watched, wallMs: 0 }, [13_500, 25_500]],
  ["the revisions seen overrule a wall clock that is ahead", { leader: undefined, headCommit: watched, wallMs: HOUR_MS }, [13_500, 25_500]],
  ["a batch alone continues a stall that the row lacks", { leader: undefined, head: { ...head, gap: stalled.gap } }, [17_000, 17_900]],
  [
    "a batch alone continues the failover of a leader without a row",
    { leader: undefined, newestRow: undefined, head: { ...head, gap: { fromMs: -900, uncertainMs: 0 } } },
    [100, 100],
  ],
  [
    "a batch that is newer than the last heartbeat continues its gap",
    { head: { ...head, ledMs: 23_000, gap: { fromMs: 20_500, uncertainMs: 0 } }, crashedAt: 21_050 },
    [21_500, 21_500],
  ],
  ["a later heartbeat without a gap overrules the batch", { head: { ...head, gap: stalled.gap }, crashedAt: 21_050 }, [21_050, 21_050]],
  [
    "a stall that is stored in part continues from there",
    { leader: undefined, head: { ...head, gap: stalled.gap }, newestRow: { epoch, stalls: { listed: [{ ledMs: 16_000, durationMs: 600 }] } } },
    [17_600, 25_000],
  ],
  ["a reported gap counts, even if the leader then crashes", { leader: stalled, crashedAt: 21_050 }, [17_000, 17_900]],
  [
    "a stored stall does not count twice",
    { leader: stalled, newestRow: { epoch, stalls: { listed: [{ ledMs: 16_000, durationMs: 2_000 }] } } },
    [19_000, 25_000],
  ],
  ["a crash has an exact beginning", { crashedAt: 21_050 }, [21_050, 21_050]],
  ["a link that closed before the last batch was no crash", { head: { ...head, ledMs: 22_000 }, crashedAt: 21_050 }, [23_000, 29_000]],
  ["a hang before the crash is part of the gap", { crashedAt: 24_000 }, [21_000, 27_000]],
  ["a silent leader that still wrote has served, whatever its wall clock says", { head: { epoch, ledMs: 50_000, wallMs: 0 } }, [51_000, 57_000]],
] as const;

for (const [title, given, [earliestAt, latestAt]] of cases) {
  test(`5.6 ${title}`, (t) => t.deepEqual(findGapStart({ ...evidence, ...given }), { earliestAt, latestAt }));
}

test("5.6 a heartbeat that has waited in a queue counts from when it was sent", (t) => {
  const late = updateKnownLeader(leader, epoch, { ledMs: 20_100 }, 59_000);
  t.is(findGapStart({ ...evidence, leader: late }).earliestAt, 21_101);
});

test("5.6 a leader that reports after its successor is ignored", (t) => {
  t.is(updateKnownLeader(leader, { ...epoch, revision: 4 }, { ledMs: 90_000 }, 21_010), leader);
});
