import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { accepted, excused, rejected, verdictOn } from "../verdicts.ts";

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

test("I65: a switch back that precedes the first traffic allows only the change that it names", (t) => {
  const requested = (): Story => calm().observe("volumeAccepted", ACTOR, { service: "db", index: 0, from: ["v"], to: ["w"] });
  accepted(t, served(served(requested(), "v"), "w"), "I65");
  rejected(t, served(served(requested(), "v"), "x"), "I65", /on volume x in place of v/);
  rejected(t, served(served(requested(), "x"), "w"), "I65", /on volume w in place of x/);
  rejected(t, served(served(requested(), "w"), "v"), "I65", /on volume v in place of w/);
  accepted(t, served(served(released(requested(), 0, "w"), "v"), "x"), "I65");
  rejected(t, served(served(released(requested(), 0, "y"), "v"), "x"), "I65", /on volume x in place of v/);
});

test("I65: a restore of a backup that lacks the volume allows only the next change of the volume", (t) => {
  const restored = (): Story => served(first().restored(1), "w");
  excused(t, restored(), /I65: an empty volume/);
  rejected(t, served(restored(), "x"), "I65", /on volume x in place of w/);
});

/** Makes a backup, lets `lost` happen, and restores the backup. */
function acrossRestore(history: Story, lost: (history: Story) => Story): Story {
  const { revision } = history;
  return lost(history.commit()).restored(revision).observe("frameworkTerm", ACTOR, { framework: "services", term: 2, generation: 2 });
}

test("I65: after a restore, an index leaves the volume that the backup has only for a request that was not lost", (t) => {
  const wiped = (): Story => acrossRestore(first(), (history) => served(acceptedByOwner(released(history)), "w"));
  rejected(
    t,
    served(
      acrossRestore(first(), (history) => history),
      "x",
    ),
    "I65",
    /on volume x in place of v, without a request/,
  );
  rejected(t, served(wiped(), "x"), "I65", /on volume x in place of v, without a request/);
  accepted(t, served(released(wiped()), "x"), "I65");
  accepted(t, served(acceptedByOwner(wiped()), "x"), "I65");
});

test("I65: a lost wipe still counts if the index has got a volume with snapshots through it", (t) => {
  const set = { lineage: "L", generation: 1, role: "writer" };
  const starts = (history: Story, state): Story =>
    history.observe("writerStart", "agent/h-s1", { task: "b", service: "db", index: 0, host: "h-s1", volume: "w", state, found: {} });
  const after = (lost): Story => served(acrossRestore(first(), lost), "w");
  const wipedToSet = after((history) => starts(released(history), set));
  const wipedToPlain = after((history) => starts(released(history), undefined));
  const notWiped = after((history) => starts(history, set));
  accepted(t, wipedToSet, "I65");
  rejected(t, wipedToPlain, "I65", /without a request/);
  rejected(t, notWiped, "I65", /without a request/);
});

test("I65: after a restore, the replacement of a volume that the backup lacks is held if an instance on that volume was reported", (t) => {
  const restored = (): Story => acrossRestore(calm(), (history) => served(history.running("a").row("a", { volumes: ["v"] }), "v"));
  const launched = (history: Story): Story => history.launched("b").row("b", { volumes: ["w"] });
  const reported = (): Story =>
    restored()
      .row("a", { state: "TASK_RUNNING", uuid: "u-a-1", seq: 1, volumes: ["v"] })
      .told("a");
  const finding = /on volume w in place of v, although an instance on that one was reported/;
  excused(t, served(launched(restored()), "w"), /I65: an empty volume/);
  rejected(t, served(launched(reported()), "w"), "I65", finding);
  rejected(t, served(launched(restored().exits("a").journals("a", "TASK_FINISHED").told("a")), "w"), "I65", finding);
  accepted(t, served(acceptedByOwner(launched(reported())), "w"), "I65");
  accepted(t, served(launched(reported().observe("restoreAccepted", ACTOR, { framework: "services" })), "w"), "I65");
});

test("I65: after a restore, a user may create a lost service again from a snapshot", (t) => {
  const created = (as: string, seed: object | undefined): Story => {
    const history = acrossRestore(calm(), (lost) => served(lost.running("a").row("a", { volumes: ["v"] }), "v").exits("a"));
    const contact = (): Story => history.observe("agentContact", "master/m1", { agent: "s1" }, { epoch: history.epoch });
    contact().after(2_000).observe("recoveryRequested", ACTOR, { service: "source", index: 0, as });
    history.observe("copyTask", "agent/h-s1", { task: "b", host: "h-s1", instruction: { action: "write", lineage: "L", generation: 1, seed } });
    history.observe("writerStart", "agent/h-s1", { task: "b", service: "db", index: 0, host: "h-s1", volume: "w", found: {} });
    served(history, "w");
    return contact();
  };
  accepted(t, created("db", {}), "I65");
  rejected(t, created("other", {}), "I65", /a host in contact has/);
  rejected(t, created("db", undefined), "I65", /a host in contact has/);
});

test("I65: after a restore, an empty volume gets no traffic while a host in contact has the earlier one", (t) => {
  const restored = (): Story => acrossRestore(calm(), (history) => served(history.running("a").row("a", { volumes: ["v"] }), "v").exits("a"));
  const contact = (history: Story): Story => history.observe("agentContact", "master/m1", { agent: "s1" }, { epoch: history.epoch });
  const inContact = (history: Story): Story => contact(served(contact(history).after(2_000), "w"));
  rejected(t, inContact(restored()), "I65", /a host in contact has/);
  rejected(t, inContact(restored().observe("restoreAccepted", ACTOR, { framework: "services" })), "I65", /a host in contact has/);
  accepted(t, inContact(acceptedByOwner(restored())), "I65");
  excused(t, contact(served(restored(), "w")), /I65: an empty volume/);
});

const RETURN = /I65: an index returns to the volume that the backup has/;
const IN_CONTACT = /on volume v in place of w, although a host in contact has/;
const unchanged = (history: Story): Story => history;
const recorded = (history: Story, volume = "v"): Story => history.commit({ table: "meta", id: `services/volume/${volume}` });
const named = (history: Story, volume = "w", index = 0): Story => history.observe("volumeNamed", ACTOR, { service: "db", index, volume });

/** The index gets traffic on w after the backup, and its first traffic on v after the restore, while the host of w is in contact. */
function returnsAfterRestore(backup: Story, lost = unchanged, afterRestore = unchanged, notice: typeof unchanged = named): Story {
  const contact = (history: Story): Story => history.observe("agentContact", "master/m1", { agent: "s1" }, { epoch: history.epoch });
  const restored = acrossRestore(backup, (history) =>
    served(
      released(lost(history))
        .running("a")
        .row("a", { volumes: ["w"] }),
      "w",
    ).exits("a"),
  );
  return notice(contact(served(contact(afterRestore(restored)).after(2_000), "v")));
}

test("I65: after a restore, an index may return to the volume that the backup has, even if that never had traffic", (t) => {
  excused(t, returnsAfterRestore(recorded(calm())), RETURN);
  rejected(t, returnsAfterRestore(recorded(calm(), "other")), "I65", IN_CONTACT);
  rejected(t, returnsAfterRestore(calm(), recorded), "I65", IN_CONTACT);
  rejected(t, returnsAfterRestore(calm(), unchanged, recorded), "I65", IN_CONTACT);
});

test("I65: after a restore, an index returns to the volume that the backup has only if a notice about it names the later one", (t) => {
  const notices = [unchanged, (history: Story): Story => named(history, "other"), (history: Story): Story => named(history, "w", 1)];
  for (const notice of notices) rejected(t, returnsAfterRestore(recorded(calm()), unchanged, unchanged, notice), "I65", IN_CONTACT);
  rejected(t, returnsAfterRestore(recorded(calm()), named, unchanged, unchanged), "I65", IN_CONTACT);
});

test("I65: after a restore, an index does not return to a volume that it had left before the backup", (t) => {
  const switched = (history: Story, from: string, to: string): Story =>
    history.observe("volumeAccepted", ACTOR, { service: "db", index: 0, from: [from], to: [to] });
  rejected(t, returnsAfterRestore(released(recorded(calm()))), "I65", IN_CONTACT);
  rejected(t, returnsAfterRestore(switched(recorded(calm()), "v", "x")), "I65", IN_CONTACT);
  excused(t, returnsAfterRestore(switched(released(recorded(calm())), "x", "v")), RETURN);
});

test("I65: after a restore, an index does not return to the volume that the backup has if both volumes have snapshots", (t) => {
  const starts = (history: Story, volume: string): Story => {
    const state = { lineage: `L-${volume}`, generation: 1, role: "writer" } as const;
    return history.observe("writerStart", "agent/h-s1", { task: `t-${volume}`, service: "db", index: 0, host: "h-s1", volume, state, found: {} });
  };
  const outcomeOf = (backup: Story): string => verdictOn(returnsAfterRestore(backup, (lost) => starts(lost, "w")).events, "I65").outcome;
  t.is(outcomeOf(starts(recorded(calm()), "v")), "violated");
  t.is(outcomeOf(recorded(calm())), "held");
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

test("I65: after a restore, a user may wipe the later data with which an inventory has continued", (t) => {
  const writes = (history: Story, task: string, volume: string): Story => {
    const state = { lineage: "L", generation: 1, role: "writer" };
    return history.after(1).observe("writerStart", "agent/h-s1", { task, service: "db", index: 0, host: "h-s1", volume, state, found: {} });
  };
  const restored = (): Story => acrossRestore(first(), (history) => writes(served(released(history), "w"), "a", "w"));
  const continued = (): Story => writes(restored(), "b", "copy of w");
  t.is(verdictOn(served(released(continued(), 0, "copy of w"), "x").events, "I65").outcome, "held");
  rejected(t, served(continued(), "x"), "I65", /on volume x in place of v/);
  rejected(t, served(released(restored(), 0, "w"), "x"), "I65", /on volume x in place of v/);
});
