import test from "ava";
import { findOpposition } from "../../../../src/core/master/agents/rivals.ts";

const A = { starts: 1, nonce: "a" };
const B = { starts: 2, nonce: "b" };
const CLONE_OF_B = { starts: 2, nonce: "c" };
const stream = (session, incarnation, phase, contest?) => ({ session, phase, contest, greeting: { incarnation } });

/** The rows of the table in rivals.ts. Process B reports in session 5. A number is the session that is to be probed. */
const rows = [
  ["a report is outdated once a newer stream of its process is led", A, [stream(1, A, "confirmed"), stream(6, B, "led")], "outdated"],
  ["a newer stream that is not led yet changes nothing", B, [stream(6, B, "greeted")], "unopposed"],
  ["a report waits while its own stream is probed", A, [stream(1, A, "confirmed"), stream(6, B, "spare", { asked: 5 })], "wait"],
  ["a spare stream without a probe changes nothing", B, [stream(6, B, "spare")], "unopposed"],
  ["the recorded process is probed on its newest active stream", A, [stream(2, A, "led"), stream(1, A, "confirmed"), stream(3, A, "refused")], 2],
  ["without an active stream, the recorded process is probed on its newest", A, [stream(2, A, "refused"), stream(3, A, "greeted")], 3],
  ["an older active stream of the recorded process is probed before that reports again", B, [stream(1, B, "confirmed")], 1],
  ["an older active stream is also probed if no process is recorded", undefined, [stream(1, B, "led"), stream(2, B, "refused")], 1],
  ["a new process is unopposed if the recorded one has no stream", A, [stream(1, B, "led")], "unopposed"],
  ["a process that is not recorded is no rival", B, [stream(1, A, "led"), stream(6, CLONE_OF_B, "led")], "unopposed"],
  ["the only stream of an agent is unopposed", B, [], "unopposed"],
] as const;

for (const [title, recorded, others, expected] of rows) {
  test(`8.6: ${title}`, (t) => {
    const rival = others.find(({ session }) => session === expected);
    t.deepEqual(findOpposition({ session: 5, incarnation: B }, recorded, others), rival ? { kind: "probe", rival } : { kind: expected });
  });
}
