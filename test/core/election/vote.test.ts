import test from "ava";
import { countVotes, votesOf } from "../../../src/core/election/vote.ts";

const NOW = 10_000;
const vote = (verdict, at = NOW) => ({ verdict, at });
const other = (facts) => ({ isDead: false, heartbeatAt: NOW - 399, verdict: "silent", ...facts });

const voters = [
  ["a dead candidate is no voter", other({ isDead: true }), []],
  ["a candidate that was never heard is a voter that has not voted", other({ heartbeatAt: undefined }), [vote(undefined)]],
  ["an old heartbeat is no vote, whatever it said", other({ heartbeatAt: NOW - 400, verdict: "neverHeard" }), [vote(undefined)]],
  ["a candidate that never heard the accused is no voter", other({ verdict: "neverHeard" }), []],
  ["any other candidate votes with its latest verdict", other({}), [vote("silent", NOW - 399)]],
] as const;

for (const [title, candidate, votes] of voters) {
  test(`2.10: ${title}`, (t) => t.deepEqual(votesOf([candidate], 400, NOW), votes));
}

const results = [
  ["a dead candidate may be deposed immediately if no voter objects", NOW, [vote(undefined), vote(undefined)], "dead"],
  ["an objection from before the death holds for 50 ms", NOW - 49, [vote("alive", NOW - 50)], "noMajority"],
  ["an objection that is not repeated within 50 ms is overruled", NOW - 50, [vote("alive", NOW - 50)], "deadAfterWait"],
  ["an objection from after the death still holds", NOW - 50, [vote("alive", NOW - 49)], "noMajority"],
  ["a majority overrules an objection to a death", NOW, [vote("alive"), vote("dead")], "majority"],
  ["two of three voters depose a silent candidate", undefined, [vote("stuck"), vote("alive")], "majority"],
  ["the only voter decides alone", undefined, [], "majority"],
  ["half of the voters are no majority", undefined, [vote("silent"), vote("alive"), vote(undefined)], "noMajority"],
] as const;

for (const [title, deadSince, votes, result] of results) {
  test(`2.10: ${title}`, (t) => t.is(countVotes({ deadSince, votes, contradictionMs: 50 }, NOW), result));
}
