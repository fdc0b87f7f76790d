import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { rejected, verdictOn } from "../verdicts.ts";

const ACTOR = "framework/services";

const served = (history: Story, volume: string): Story => history.observe("volumeServed", ACTOR, { service: "db", index: 0, volume });
const released = (history: Story, retentionMs = 0, volume = "v"): Story =>
  history.observe("volumesReleased", ACTOR, { volumes: [volume], retentionMs });
const accepted = (history: Story, index = 0): Story => history.observe("volumeAccepted", ACTOR, { service: "db", index });
const first = (): Story => served(calm(), "v");
/** These histories leave out the reservations, so they do not satisfy the other invariants. */
const outcomeOf = (history: Story): string => verdictOn(history.events, "I65").outcome;

test("I65: an index gets traffic on another volume only after a wipe or an acceptance", (t) => {
  t.is(outcomeOf(served(released(first()), "w")), "held");
  t.is(outcomeOf(served(accepted(first()), "w")), "held");
  for (const history of [first(), accepted(first(), 1), released(first(), 0, "other"), served(accepted(calm()), "v")]) {
    rejected(t, served(history, "w"), "I65", /on volume w in place of v/);
  }
});

test("I65: a restore of etcd allows only the next change of the volume", (t) => {
  const restored = (): Story => served(first().restored(1), "w");
  t.is(outcomeOf(restored()), "untested");
  rejected(t, served(restored(), "x"), "I65", /on volume x in place of w/);
});

test("I65: a volume that was set aside is destroyed only after a later request and its retention", (t) => {
  const kept = (): Story => {
    const history = released(
      calm()
        .launch("a")
        .row("a", { volumes: ["v"] }),
    );
    return history.after(10).observe("volumeKept", ACTOR, { volume: "v", sentAt: history.events.at(-1)!.t + 1 });
  };
  const destroyed = (history: Story): Story => history.observe("volumeRemoved", "agent/h-s1", { writers: ["a"] });
  t.is(outcomeOf(destroyed(released(kept(), 1_000).after(1_000))), "held");
  rejected(t, destroyed(kept()), "I65", /had to be kept/);
  rejected(t, destroyed(released(kept(), 1_000).after(900)), "I65", /had to be kept/);
});
