import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const ACTOR = "framework/services";

const launched = (): Story =>
  calm()
    .launch("a")
    .row("a", { volumes: ["v"] });
const written = (): Story => launched().observe("serviceProcess", "witness/a", { task: "a", service: "db", release: "1", isBroken: false });
const released = (history: Story, retentionMs = 0, volume = "v"): Story =>
  history.observe("volumesReleased", ACTOR, { volumes: [volume], retentionMs });
const destroy = { agent: "s1", framework: "f1", operation: "d", state: "OPERATION_PENDING", change: {}, destroys: ["v"] };
const destroyed = (history: Story): Story =>
  history.commit({ table: "operation", id: "u1", operation: destroy }).observe("volumeRemoved", "agent/h-s1", { writers: ["a"] });

test("I47: a volume is destroyed only after a request that names it", (t) => {
  accepted(t, destroyed(released(written())), "I47");
  rejected(t, destroyed(written()), "I47", /volume v was destroyed without a request/);
  rejected(t, destroyed(released(written(), 0, "other")), "I47", /without a request/);
  rejected(t, released(destroyed(written())), "I47", /volume v was destroyed/);
});

test("I47: a volume is kept for its retention, unless it is purged", (t) => {
  const removed = (): Story => released(written(), 1_000);
  accepted(t, destroyed(removed().after(1_000)), "I47");
  accepted(t, destroyed(released(removed())), "I47");
  rejected(t, destroyed(removed().after(990)), "I47", /before its retention had ended/);
});

test("I47: restoring a service withdraws the request once the change is stored", (t) => {
  const sent = (): Story => released(written()).observe("serviceChange", ACTOR, { change: 1, service: "db", release: "1", volumes: ["v"] });
  const stored = (): Story => sent().observe("serviceChangeStored", ACTOR, { change: 1 });
  accepted(t, destroyed(sent()), "I47");
  rejected(t, destroyed(stored()), "I47", /without a request/);
  accepted(t, destroyed(released(stored())), "I47");
});

test("I47: a change withdraws the request only if it is stored before the DESTROY, however late the files are removed", (t) => {
  const changed = (history: Story): Story =>
    history
      .after(10)
      .observe("serviceChange", ACTOR, { change: 1, service: "db", release: "1", volumes: ["v"] })
      .observe("serviceChangeStored", ACTOR, { change: 1 })
      .after(10);
  const ordered = (history: Story): Story => history.commit({ table: "operation", id: "u1", operation: destroy });
  const removed = (history: Story): Story => history.observe("volumeRemoved", "agent/h-s1", { writers: ["a"] });
  accepted(t, removed(changed(ordered(released(written())))), "I47");
  rejected(t, removed(ordered(changed(released(written())))), "I47", /without a request/);
});

test("I47: the volumes of other frameworks are ignored", (t) => {
  untested(t, destroyed(launched()), "I47");
});
