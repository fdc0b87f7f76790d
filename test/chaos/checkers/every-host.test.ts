import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const start = (history, task, more = {}) => history.observe("everyHostProcess", `witness/${task}`, { task, agent: "a1", release: "1", ...more });
const wanted = (history, ...agents) => history.observe("everyHostWanted", "operator/services", { release: "1", agents });
const restored = (history) => history.observe("restored", "nemesis", {});

test("I62: an agent with two instances, none, or an outdated one is a violation", (t) => {
  untested(t, calm(), "I62");
  accepted(t, wanted(start(start(calm(), "old", { endedAt: 0 }), "new"), "a1"), "I62");
  rejected(t, start(start(calm(), "old", { endedAt: 1e9 }), "new"), "I62", /started beside another/);
  rejected(t, wanted(start(calm(), "a"), "a1", "a2"), "I62", /a2 runs nothing/);
  rejected(t, wanted(start(calm(), "a", { release: "0" }), "a1"), "I62", /a1 runs 0 instead/);
});

test("I62: after a restore, two instances may overlap, but may not both stay", (t) => {
  accepted(t, wanted(start(restored(start(calm(), "old", { endedAt: 1e9 })), "new"), "a1"), "I62");
  rejected(t, wanted(start(restored(start(calm(), "old")), "new"), "a1"), "I62", /a1 runs 1 and 1/);
});
