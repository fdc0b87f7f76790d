import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { rejected, untested, verdictOn } from "../verdicts.ts";

const ACTOR = "framework/services";

const launched = (): Story =>
  calm()
    .launch("a")
    .row("a", { volumes: ["v"] });
const written = (): Story => launched().observe("serviceProcess", "witness/a", { task: "a", service: "db", release: "1", isBroken: false });
const released = (history: Story, retentionMs = 0, volume = "v"): Story =>
  history.observe("volumesReleased", ACTOR, { volumes: [volume], retentionMs });
const destroyed = (history: Story): Story => history.observe("volumeRemoved", "agent/h-s1", { writers: ["a"] });
/** These histories leave out the reservations, so they do not satisfy the other invariants. */
const outcomeOf = (history: Story): string => verdictOn(history.events, "I47").outcome;

test("I47: a volume is destroyed only after a request that names it", (t) => {
  t.is(outcomeOf(destroyed(released(written()))), "held");
  rejected(t, destroyed(written()), "I47", /volume v was destroyed without a request/);
  rejected(t, destroyed(released(written(), 0, "other")), "I47", /without a request/);
  rejected(t, released(destroyed(written())), "I47", /volume v was destroyed/);
});

test("I47: a volume is kept for its retention, unless it is purged", (t) => {
  const removed = (): Story => released(written(), 1_000);
  t.is(outcomeOf(destroyed(removed().after(1_000))), "held");
  t.is(outcomeOf(destroyed(released(removed()))), "held");
  rejected(t, destroyed(removed().after(990)), "I47", /before its retention had ended/);
});

test("I47: restoring a service withdraws the request once the change is stored", (t) => {
  const sent = (): Story => released(written()).observe("serviceChange", ACTOR, { change: 1, service: "db", release: "1", volumes: ["v"] });
  const stored = (): Story => sent().observe("serviceChangeStored", ACTOR, { change: 1 });
  t.is(outcomeOf(destroyed(sent())), "held");
  rejected(t, destroyed(stored()), "I47", /without a request/);
  t.is(outcomeOf(destroyed(released(stored()))), "held");
});

test("I47: the volumes of other frameworks are ignored", (t) => {
  untested(t, destroyed(launched()), "I47");
});
