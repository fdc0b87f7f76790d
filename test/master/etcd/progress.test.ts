import test from "ava";
import { CommitProgress, HungLeaderDetector, MemberProgress } from "../../../src/master/etcd/progress.ts";

/** Each poll is the time in seconds, the member's index and that of the others. Returns the times at which it is stalled. */
function stalledAt(...polls) {
  const progress = new MemberProgress();
  return polls.filter(([seconds, own, others]) => progress.observe(own, others, seconds * 1_000)).map(([seconds]) => seconds);
}

test("3.22 a member is stalled from 3 s after the others have passed it, until it applies anything", (t) => {
  t.deepEqual(stalledAt([0, 40, 40], [1, 40, 42], [3, 40, 48], [4, 40, 51], [9, 40, 0], [10, 41, 70]), [4, 9]);
});

test("3.22 a slow member is not stalled, however far behind it is", (t) => {
  t.deepEqual(stalledAt(...Array.from({ length: 60 }, (_, second) => [second, 1 + Math.floor(second / 3), 1_000 * second])), []);
});

test("3.22 no member is stalled while all stand still, or when the first one continues", (t) => {
  t.deepEqual(stalledAt([0, 40, 40], [60, 40, 40], [61, 40, 90], [62, 90, 95]), []);
});

/** One letter for each second: a poll of the leader, of a follower, of a follower in a new term, or none. Returns the times of the transfers. */
function transfersAt(polls: string): number[] {
  const detector = new HungLeaderDetector();
  let term = 1;
  return polls.split("").flatMap((letter, second) => {
    if (letter === "N") term += 1;
    return letter !== "." && detector.observe({ term, isLeader: letter === "L" }, second * 1_000) ? [second] : [];
  });
}

test("3.22 a leader of etcd is asked to hand over every 3 s while only its followers are healthy", (t) => {
  t.deepEqual(transfersAt("LfffffffNLff"), [4, 7]);
});

test("3.22 neither a leader that responds now and then, nor an election, nor a pause of the master causes a transfer", (t) => {
  t.deepEqual(["fffLfffLfff", "fffNffNff", "Lf.....ffL"].map(transfersAt), [[], [], []]);
});

test("3.22 etcd commits nothing if its leader or a majority answers for 3 s with the same index", (t) => {
  const progress = new CommitProgress();
  progress.observe({ term: 2, appliedIndex: 40 }, 0);
  const members = (...times) => times.map((servedAt, i) => ({ address: `e${i}`, servedAt, status: { term: 2, isLeader: i === 0 } }));
  t.is(progress.stall(members(2_000, 2_000, 2_000), 4_000), undefined, "the quorum was lost");
  t.is(progress.stall(members(0, 0, 4_000), 4_000), undefined, "only one follower answers");
  t.deepEqual(progress.stall(members(0, 4_000, 4_000), 4_000), { leader: "e0" });
  t.deepEqual(progress.stall(members(4_000, 0, 0), 4_000), { leader: "e0" });
  t.deepEqual(progress.stall(members(0, 4_000, 4_000).with(0, { address: "never reached", servedAt: 0 }), 4_000), { leader: "never reached" });
  progress.observe({ term: 2, appliedIndex: 41 }, 3_500);
  t.is(progress.stall(members(4_000, 4_000, 4_000), 4_000), undefined);
});
