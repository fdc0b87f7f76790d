import test from "ava";
import { recordedTerm } from "../../../chaos/sim/built-in/recorded-term.ts";
import { Recorder } from "../../../chaos/history/recorder.ts";

/** Makes one kill, during which a later term begins at the latest. Returns what was recorded as unfenced. */
async function unfencedKills({ isSuperseded, isAccepted }) {
  const events = [];
  const recorder = new Recorder(() => 0, { write: (event) => events.push(event), close: () => {} });
  let isSent = false;
  const kill = async () => {
    isSent = true;
    if (!isAccepted) throw new Error("the term has ended");
  };
  const term = { number: 1, signal: new AbortController().signal, session: { kill } };
  const options = { framework: "cron", recorder, process: { alive: true }, transport: {}, isSuperseded: () => isSuperseded || isSent };
  await Promise.allSettled([recordedTerm(term, options).session.kill("a")]);
  return events.filter(({ op }) => op === "frameworkUnfenced").map(({ value }) => value);
}

test("a call is recorded as unfenced only if it was sent after a later term had begun, and succeeded", async (t) => {
  t.deepEqual(await unfencedKills({ isSuperseded: true, isAccepted: true }), [{ framework: "cron", term: 1, call: "kill" }]);
  t.deepEqual(await unfencedKills({ isSuperseded: true, isAccepted: false }), []);
  t.deepEqual(await unfencedKills({ isSuperseded: false, isAccepted: true }), []);
});
