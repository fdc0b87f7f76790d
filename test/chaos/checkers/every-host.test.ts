import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const start = (history, task, more = {}) => history.observe("everyHostProcess", `witness/${task}`, { task, agent: "a1", release: "1", ...more });
const wanted = (history, ...agents) => history.observe("everyHostWanted", "operator/services", { release: "1", agents });

test("I62: an agent with two instances, none, or an outdated one is a violation", (t) => {
  untested(t, calm(), "I62");
  accepted(t, wanted(start(start(calm(), "old", { endedAt: 0 }), "new"), "a1"), "I62");
  rejected(t, start(start(calm(), "old", { endedAt: 1e9 }), "new"), "I62", /started beside another/);
  rejected(t, wanted(start(calm(), "a"), "a1", "a2"), "I62", /a2 runs nothing/);
  rejected(t, wanted(start(calm(), "a", { release: "0" }), "a1"), "I62", /a1 runs 0 instead/);
});

test("I62: after a restore, an instance may overlap only with one whose launch was lost, and both may not stay", (t) => {
  const replaced = (backup, old) => wanted(start(start(calm().running("old"), "old", old).restored(backup), "new"), "a1");
  accepted(t, replaced(calm().revision, { endedAt: 1e9 }), "I62");
  rejected(t, replaced(calm().running("old").revision, { endedAt: 1e9 }), "I62", /started beside another/);
  rejected(t, replaced(calm().revision, {}), "I62", /a1 runs 1 and 1/);
});
