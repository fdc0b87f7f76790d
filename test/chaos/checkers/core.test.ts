/** I29: whatever is healthy does all that fits, and rests. */
import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const healed = (): Story => calm().phase("chaos").fault("broken", "master/m2").phase("healed");
const wishes = (story: Story, ...open: readonly string[]): Story => story.observe("wishes", "framework/f1", { of: "f1", open });

test("I29: what was wanted and did not come about is found", (t) => {
  rejected(t, wishes(healed(), "2 jobs missing"), "I29", /f1 did not get what it wants: 2 jobs missing/);
  accepted(t, wishes(healed()), "I29");
});

test("I29: leadership that changes when it should be calm is found", (t) => {
  const flaps = (): Story => healed().after(11_000).failsOver("m3", "1-30").commit();
  rejected(t, flaps().phase("final"), "I29", /m3 began to lead after it should have been calm/);
  accepted(t, healed().after(9_000).failsOver("m3", "1-30").commit().after(2_000).phase("final"), "I29");
  accepted(t, healed().after(11_000).phase("final").failsOver("m3", "1-30").commit(), "I29");
  untested(t, flaps().observe("hostStall", "host", { ms: 3_000 }).phase("final"), "I29");
});

test("I29: what was not healed, asked or waited for is untested", (t) => {
  untested(t, calm().after(60_000).failsOver("m3", "1-30").commit().phase("final"), "I29");
  untested(t, healed().after(60_000), "I29");
  untested(t, healed().after(5_000).phase("final"), "I29");
  untested(t, healed().after(60_000).phase("final"), "I29", { calmMs: undefined });
});

test("I29: starved masters may change their leader four times, unless another fault explains more", (t) => {
  const starved = (): Story => calm().phase("chaos").fault("starveMasters", "etcd");
  const change = (story: Story, count: number): Story =>
    Array.from({ length: count }).reduce(
      (each, _, index) =>
        each
          .after(2_000)
          .failsOver(`m${2 + (index % 2)}`, `1-${30 + index}`)
          .commit(),
      story,
    );
  accepted(t, change(starved(), 4), "I29");
  rejected(t, change(starved(), 5), "I29", /the leader changed 5 times while all masters were starved/);
  untested(t, change(starved().fault("killMaster", "master/m1"), 5), "I29");
});
