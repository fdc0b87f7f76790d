import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { accepted, exempt, rejected, untested } from "../verdicts.ts";

const ACTOR = "framework/services";

const served = (history: Story, volume: string): Story => history.observe("volumeServed", ACTOR, { service: "db", index: 0, volume });
const released = (history: Story, retentionMs = 0, volume = "v"): Story =>
  history.observe("volumesReleased", ACTOR, { volumes: [volume], retentionMs });
const acceptedByOwner = (history: Story, index = 0): Story => history.observe("volumeAccepted", ACTOR, { service: "db", index });
const first = (): Story => served(calm(), "v");

test("I65: an index gets traffic on another volume only after a wipe or an acceptance", (t) => {
  accepted(t, served(released(first()), "w"), "I65");
  accepted(t, served(acceptedByOwner(first()), "w"), "I65");
  for (const history of [first(), acceptedByOwner(first(), 1), released(first(), 0, "other"), served(acceptedByOwner(calm()), "v")]) {
    rejected(t, served(history, "w"), "I65", /on volume w in place of v/);
  }
});

test("I65: a restore of etcd allows only the next change of the volume", (t) => {
  const restored = (): Story => served(first().restored(1), "w");
  untested(t, restored(), "I65");
  exempt(t, restored(), "I65");
  rejected(t, served(restored(), "x"), "I65", /on volume x in place of w/);
});

test("I65: an index that has returned to an earlier volume may leave it after a wipe of that one", (t) => {
  const returned = (): Story => served(served(first().restored(1), "w"), "v");
  accepted(t, served(released(returned()), "x"), "I65");
  rejected(t, served(returned(), "x"), "I65", /on volume x/);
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
  const operation = { agent: "s1", framework: "f1", operation: "d", state: "OPERATION_PENDING", change: {}, destroys: ["v"] };
  const destroyed = (history: Story): Story =>
    history.commit({ table: "operation", id: "u1", operation }).observe("volumeRemoved", "agent/h-s1", { writers: ["a"] });
  accepted(t, destroyed(released(kept(), 1_000).after(1_000)), "I65");
  rejected(t, destroyed(kept()), "I65", /had to be kept/);
  rejected(t, destroyed(released(kept(), 1_000).after(900)), "I65", /had to be kept/);
});
