import test from "ava";
import { timeoutMs, verdictOn } from "../../../src/core/election/verdict.ts";

const NOW = 10_000;
const own = { silenceMs: 400, barriersAt: [NOW - 300, NOW], stuckProofMs: 300 };
const peer = (facts = {}) => ({ heartbeatAt: NOW, silentSince: NOW, slowIntervalMs: 100, refusedAt: undefined, stuckSince: undefined, ...facts });
const stuck = { stuckSince: NOW - 300 };

/** The rows of the table in verdict.ts, each with its nearest case that has another result. */
const rows = [
  ["2.9: a candidate that a newer process has replaced is dead", "replacement", 0, "dead"],
  ["2.12: a damped candidate that has been replaced counts as never heard", "replacement", 1, "neverHeard"],
  ["2.9: a candidate without a heartbeat on its key was never heard", "nothing", 0, "neverHeard"],
  ["2.9: a refused candidate is dead without a timeout", peer({ refusedAt: NOW }), 0, "dead"],
  ["2.9: a candidate is silent once its timeout has passed", peer({ silentSince: NOW - 400 }), 0, "silent"],
  ["2.9: a candidate is alive until its timeout has passed", peer({ silentSince: NOW - 399 }), 0, "alive"],
  ["2.9: silence comes before being stuck", peer({ ...stuck, silentSince: NOW - 400 }), 0, "silent"],
  ["2.12: a damped candidate that is refused is silent after its timeout", peer({ refusedAt: NOW, silentSince: NOW - 800 }), 1, "silent"],
  ["2.12: until then it is alive, even if it was stuck", peer({ ...stuck, refusedAt: NOW, silentSince: NOW - 799 }), 1, "alive"],
  ["2.11: a leader is stuck if two barriers of this master have passed meanwhile", peer(stuck), 0, "stuck"],
  ["2.11: a barrier from before the stall proves nothing", peer({ stuckSince: NOW - 299 }), 0, "alive"],
  ["2.11: a heartbeat from just after the first barrier proves nothing", peer({ ...stuck, heartbeatAt: NOW - 151 }), 0, "alive"],
] as const;

for (const [title, heard, deposals, verdict] of rows) {
  test(title, (t) => t.is(verdictOn(heard, deposals, own, NOW), verdict));
}

test("2.11: two barriers that are close together prove nothing", (t) => {
  t.is(verdictOn(peer(stuck), 0, { ...own, barriersAt: [NOW - 299, NOW] }, NOW), "alive");
});

test("2.12: the timeout grows with slow heartbeats, and doubles with each of the first six deposals", (t) => {
  t.is(timeoutMs(peer({ slowIntervalMs: 150 }), 0, own), 600);
  t.deepEqual(
    [0, 1, 6, 7].map((deposals) => timeoutMs(peer(), deposals, own)),
    [400, 800, 25_600, 25_600],
  );
});
