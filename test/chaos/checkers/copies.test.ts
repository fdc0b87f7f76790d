import test from "ava";
import type { CopyObservations, Data } from "../../../chaos/history/copy-events.ts";
import type { SetRole, SetState } from "../../../src/core/model/volumes/copy-tasks.ts";
import { calm, type Story } from "../history-builder.ts";
import { accepted, excused, exempt, rejected, untested } from "../verdicts.ts";

const FRAMEWORK = "framework/services";
const INDEX = { service: "db", index: 0 };
const KEEP = { hourly: 0, daily: 0 };

const stateOf = (role: SetRole, generation: number, lineage = "L"): SetState => ({ lineage, generation, role });

/** Each host has one volume, which has the host's name. */
function starts(history: Story, task: string, host: string, generation: number, found: Data = {}, role: SetRole = "writer"): Story {
  return history.observe("writerStart", `agent/${host}`, { task, ...INDEX, host, volume: host, state: stateOf(role, generation), found });
}

function changed(
  history: Story,
  host: string,
  change: CopyObservations["setChanged"]["change"],
  state: SetState,
  holds: Data,
  snapshot = "1-1",
): Story {
  const snapshots = Object.keys(holds).length;
  return history.observe("setChanged", `agent/${host}`, { host, volume: host, change, state, snapshot, data: holds, snapshots, holds });
}

/** Task `a` has written on `h-s1` until `all.a`. The copy on `h-s2` has its writes until `copied.a`. */
function written(): { history: Story; copied: Data; all: Data } {
  const history = starts(calm().joins("s2"), "a", "h-s1", 1).after(1_000);
  const copied = { a: history.now };
  changed(history, "h-s2", "receive", stateOf("copy", 1), copied).after(2_000).observe("writerEnd", "agent/h-s1", { task: "a" });
  return { history, copied, all: { a: history.events.at(-1)!.t } };
}

function shown(history: Story, kind: "move" | "recovery", stage: string, from: number, until: number): Story {
  return history.observe("transferShown", FRAMEWORK, { ...INDEX, id: "r", kind, stage, lost: { from, until } });
}

/** Task `b` has started on the copy, and `h-s1` has the diverged data. */
function recovered(): ReturnType<typeof written> {
  const { history, copied, all } = written();
  history.observe("recoveryRequested", FRAMEWORK, INDEX);
  starts(shown(history, "recovery", "starting", copied["a"]!, all["a"]!), "b", "h-s2", 2, copied);
  changed(history, "h-s2", "saveState", stateOf("writer", 2), copied);
  return { history: changed(history, "h-s1", "saveState", stateOf("sealed", 1), all), copied, all };
}

test("I67: an instance starts only on a writer, and only after its predecessor has ended", (t) => {
  const { history, all } = written();
  accepted(t, starts(history, "b", "h-s2", 2, all), "I67");
  rejected(t, starts(history, "c", "h-s1", 3, all), "I67", /c started while b wrote/);
  rejected(t, starts(calm(), "a", "h-s1", 1, {}, "sealed"), "I67", /set that is sealed/);
});

test("I68: a set keeps its lineage and its generation, and another set needs a higher one", (t) => {
  const { all, copied } = written();
  accepted(t, starts(written().history, "b", "h-s2", 2, all), "I68");
  rejected(t, starts(written().history, "b", "h-s2", 1, all), "I68", /without a higher generation/);
  rejected(t, changed(written().history, "h-s2", "saveState", stateOf("copy", 0), copied), "I68", /has fallen/);
  rejected(t, changed(written().history, "h-s2", "receive", stateOf("copy", 1, "other"), copied), "I68", /changed its lineage/);
});

test("I68: a start that dissolves its set is judged by the generation of that set", (t) => {
  const dissolves = (generation: number): Story => {
    const { history, all } = written();
    changed(history, "h-s2", "dissolve", stateOf("writer", generation), all);
    return history.observe("writerStart", "agent/h-s2", { task: "b", ...INDEX, host: "h-s2", volume: "h-s2", found: all });
  };
  accepted(t, dissolves(2), "I68");
  rejected(t, dissolves(1), "I68", /without a higher generation/);
});

test("I69: only a recovery loses writes, and only once", (t) => {
  const { all, copied } = written();
  accepted(t, starts(written().history, "b", "h-s2", 2, all), "I69");
  accepted(t, recovered().history, "I69");
  const unasked = shown(written().history, "recovery", "starting", 0, Infinity);
  rejected(t, starts(unasked, "b", "h-s2", 2, copied), "I69", /neither a request nor a lease/);
  rejected(t, starts(shown(written().history, "move", "starting", 0, Infinity), "b", "h-s2", 2, copied), "I69", /no recovery was announced/);
  rejected(t, starts(recovered().history.observe("writerEnd", "agent/h-s2", { task: "b" }), "c", "h-s2", 2, copied), "I69", /c did not find/);
});

test("I68, I69, I71: a replaced writer continues after a restore only if no disk shows its successor", (t) => {
  const revived = ({ isRestored = true, isPurged = true, isWhole = true, other = stateOf("copy", 1) }): Story => {
    const { history, copied, all } = written();
    history.observe("recoveryRequested", FRAMEWORK, INDEX);
    starts(shown(history, "recovery", "starting", copied["a"]!, all["a"]!).after(10), "b", "h-s2", 2, copied);
    changed(history, "h-s2", "saveState", stateOf("writer", 2), copied).after(1_000).observe("writerEnd", "agent/h-s2", { task: "b" });
    changed(history, "h-s3", "saveState", other, copied).observe("volumesReleased", FRAMEWORK, { volumes: ["h-s2"], retentionMs: 0 });
    if (isPurged) changed(history, "h-s2", "destroy", stateOf("writer", 2), {});
    if (isRestored) history.restored(history.revision);
    return starts(history, "c", "h-s1", 1, isWhole ? all : { a: all["a"]! - 500 });
  };
  excused(t, revived({}), /I68: a restore revives.*\nI69: a restore revives.*\nI71: a restore revives/);
  for (const options of [
    { isRestored: false },
    { isPurged: false },
    { isWhole: false },
    { other: stateOf("copy", 2) },
    { other: stateOf("sealed", 1) },
  ]) {
    rejected(t, revived(options), "I68", /without a higher generation/);
    rejected(t, revived(options), "I69", /no recovery was announced/);
    rejected(t, revived(options), "I71", /started on replaced or foreign writes/);
  }
});

test("I69: after a restore, an acceptance that follows a notice of the later volume is an announced loss", (t) => {
  const returned = (steps: string, isWhole: boolean = true): Story => {
    const { history, all } = written();
    starts(history.after(10), "b", "h-s2", 2, all).after(1_000).observe("writerEnd", "agent/h-s2", { task: "b" });
    const actions = {
      restore: () => history.restored(history.revision),
      notice: () => history.observe("volumeNamed", FRAMEWORK, { ...INDEX, volume: "h-s2" }),
      otherNotice: () => history.observe("volumeNamed", FRAMEWORK, { ...INDEX, volume: "h-s3" }),
      accept: () => history.observe("volumeAccepted", FRAMEWORK, INDEX),
      otherAccept: () => history.observe("volumeAccepted", FRAMEWORK, { ...INDEX, index: 1 }),
    };
    for (const step of steps.split(" ")) actions[step]();
    return starts(history, "c", "h-s1", 3, isWhole ? all : { a: all["a"]! - 500 });
  };
  accepted(t, returned("restore notice accept"), "I69");
  const unannounced = ["notice accept", "restore notice", "restore accept notice", "restore otherNotice accept", "restore notice otherAccept"];
  for (const history of [...unannounced.map((steps) => returned(steps)), returned("restore notice accept", false)]) {
    rejected(t, history, "I69", /no recovery was announced/);
  }
});

test("I70: the lost writes lie within the stated interval, whose start depends on the clock of the snapshot's host", (t) => {
  const { all, copied } = written();
  const stating = (from: number, until: number, history = written().history): Story =>
    starts(shown(history.observe("recoveryRequested", FRAMEWORK, INDEX), "recovery", "starting", from, until), "b", "h-s2", 2, copied);
  accepted(t, stating(copied["a"]! + 200, all["a"]!), "I70");
  rejected(t, stating(copied["a"]! + 300, all["a"]!), "I70", /but its recovery stated/);
  rejected(t, stating(copied["a"]!, all["a"]! - 10), "I70", /but its recovery stated/);
  const jumped = (host: string): Story =>
    changed(written().history, "h-s1", "takeSnapshot", stateOf("writer", 1), copied).fault("jumpWallClock", "master/m1", `agent/${host}`);
  excused(t, stating(all["a"]!, all["a"]!, jumped("h-s1")), /I70: the clock has jumped/);
  rejected(t, stating(all["a"]!, all["a"]!, jumped("h-s2")), "I70", /but its recovery stated/);
  rejected(t, stating(copied["a"]!, all["a"]! - 10, jumped("h-s1")), "I70", /but its recovery stated/);
  const otherSnapshot = changed(jumped("h-s3"), "h-s3", "takeSnapshot", stateOf("writer", 1), all);
  rejected(t, stating(all["a"]!, all["a"]!, otherSnapshot), "I70", /but its recovery stated/);
});

test("I70: an earlier stage that a restore shows again does not replace the interval that was stated at the launch", (t) => {
  const { all, copied } = written();
  const stating = (until: number, isRestored: boolean, provisionalUntil = all["a"]! - 500): Story => {
    const history = written().history.observe("recoveryRequested", FRAMEWORK, INDEX);
    const backup = history.revision;
    shown(history, "recovery", "starting", copied["a"]!, until);
    if (isRestored) history.restored(backup);
    return starts(shown(history, "recovery", "stopping", copied["a"]!, provisionalUntil), "b", "h-s2", 2, copied);
  };
  accepted(t, stating(all["a"]!, true), "I70");
  rejected(t, stating(all["a"]!, false), "I70", /but its recovery stated/);
  rejected(t, stating(all["a"]! - 10, true, all["a"]), "I70", /but its recovery stated/);
});

test("I70: undoing a recovery removes the older writes that it brought back, and no others", (t) => {
  const undone = (request, change = {}) => {
    const { history, copied, all } = recovered();
    const recovers = (id, from, more) => {
      history.observe("recoveryRequested", FRAMEWORK, { ...INDEX, ...more });
      return history.observe("transferShown", FRAMEWORK, { ...INDEX, id, kind: "recovery", stage: "starting", lost: { from, until: history.now } });
    };
    history.after(1_000).observe("writerEnd", "agent/h-s2", { task: "b" });
    const replaced = { ...copied, b: history.events.at(-1).t };
    changed(history, "h-s2", "takeSnapshot", stateOf("writer", 2), { ...replaced, ...change }, "2-1");
    starts(recovers("r2", all.a, { snapshot: "1-1" }).after(10), "c", "h-s2", 3, all);
    changed(history, "h-s2", "takeSnapshot", stateOf("writer", 3), all, "3-1");
    history.after(1_000).observe("writerEnd", "agent/h-s2", { task: "c" });
    return starts(recovers("r3", replaced.b, request), "d", "h-s2", 4, { ...replaced, ...change });
  };
  const { copied } = written();
  excused(t, undone({ snapshot: "2-1" }), /I70: a requested return/);
  rejected(t, undone({}), "I70", /d did not find/);
  rejected(t, undone({ snapshot: "3-1" }), "I70", /d did not find/);
  rejected(t, undone({ snapshot: "2-1" }, { a: copied.a - 500 }), "I70", /d did not find/);
  rejected(t, undone({ snapshot: "2-1" }, { a: copied.a + 500 }), "I70", /d did not find/);
});

test("I71: diverged data is sent or started only on a request for its snapshot", (t) => {
  const { all, copied } = written();
  const sends = (history: Story): Story => changed(history, "h-s1", "send", stateOf("sealed", 1), all);
  accepted(t, changed(recovered().history, "h-s2", "send", stateOf("writer", 2), copied), "I71");
  accepted(t, sends(recovered().history.observe("recoveryRequested", FRAMEWORK, { ...INDEX, snapshot: "1-1", as: "staging" })), "I71");
  rejected(t, sends(recovered().history), "I71", /was sent, although b had replaced/);
  rejected(t, starts(recovered().history, "c", "h-s1", 3, all), "I71", /c started on replaced or foreign writes of a/);
});

test("I71: a replaced writer sends its data only to a copy that does not know of the recovery either", (t) => {
  const { all, copied } = written();
  /** Neither `h-s1` nor a second copy on `h-s3` has learned that `b` has started. */
  const unaware = (): Story => {
    const history = changed(written().history, "h-s3", "receive", stateOf("copy", 1), copied).observe("recoveryRequested", FRAMEWORK, INDEX);
    starts(shown(history, "recovery", "starting", copied["a"]!, all["a"]!), "b", "h-s2", 2, copied);
    return changed(history, "h-s2", "saveState", stateOf("writer", 2), copied);
  };
  const sends = (history: Story, state = stateOf("writer", 1)): Story => changed(history, "h-s1", "send", state, all);
  const finding = /was sent, although b had replaced/;
  excused(t, changed(sends(unaware()), "h-s3", "receive", stateOf("copy", 1), all), /I71: a replaced writer/);
  rejected(t, sends(unaware(), stateOf("sealed", 1)), "I71", finding);
  rejected(t, sends(changed(unaware(), "h-s3", "saveState", stateOf("copy", 2), copied)), "I71", finding);
  rejected(t, sends(changed(unaware(), "h-s3", "saveState", stateOf("copy", 2), copied), stateOf("writer", 2)), "I71", finding);
  rejected(t, sends(changed(unaware(), "h-s3", "erase", stateOf("copy", 1), {})), "I71", finding);
  rejected(t, changed(sends(unaware()), "h-s4", "receive", stateOf("copy", 2), all), "I71", finding);
});

test("I72: a purge of kept data covers the copies that were recorded for it, once its retention has ended", (t) => {
  const purged = (copies: string[], retentionMs = 0): Story => {
    const { history, all } = recovered();
    changed(history, "h-s3", "receive", stateOf("copy", 1), all).observe("volumesReleased", FRAMEWORK, { volumes: ["h-s1"], retentionMs: 0 });
    history.observe("volumesReleased", FRAMEWORK, { volumes: ["h-s1"], copies, retentionMs });
    return changed(changed(history, "h-s1", "destroy", stateOf("sealed", 1), {}), "h-s3", "destroy", stateOf("copy", 1), {});
  };
  accepted(t, purged(["h-s3"]), "I72");
  rejected(t, purged([]), "I72", /on volume h-s3 removed the last writes of a/);
  rejected(t, purged(["h-s3"], 1_000), "I72", /on volume h-s3 removed the last writes of a/);
});

test("I47 and I72: a request covers a writer only after a restore whose backup has it as the copy of the volume that is named", (t) => {
  const { all } = written();
  /** The instance has moved to `h-s2`, and the request names `h-s1`. */
  const destroyed = ({ isRestored = true, copies = ["h-s2"], named = stateOf("copy", 2), role = "writer" }): Story => {
    const history = starts(
      written()
        .history.launch("b")
        .row("b", { volumes: ["h-s2"] }),
      "b",
      "h-s2",
      2,
      all,
    );
    history.observe("serviceProcess", "witness/b", { task: "b", service: "db", release: "1", isBroken: false });
    changed(changed(history, "h-s2", "saveState", stateOf(role, 2), all), "h-s1", "saveState", named, all);
    history.observe("writerEnd", "agent/h-s2", { task: "b" });
    if (isRestored) history.restored(history.revision);
    history.observe("volumesReleased", FRAMEWORK, { volumes: ["h-s1"], copies, retentionMs: 0 });
    const operation = { agent: "s2", framework: "f1", operation: "d", state: "OPERATION_PENDING", change: {}, destroys: ["h-s2"] };
    changed(history.commit({ table: "operation", id: "u1", operation }), "h-s2", "destroy", stateOf(role, 2), {});
    return history.observe("volumeRemoved", "agent/h-s2", { writers: ["b"] });
  };
  excused(t, destroyed({}), /I47: a request after a restore.*\nI72: a request after a restore/);
  const unrelated = [{ named: stateOf("writer", 1) }, { named: stateOf("copy", 2, "other") }];
  for (const story of [{ isRestored: false }, { copies: [] }, { role: "sealed" }, ...unrelated].map(destroyed)) {
    rejected(t, story, "I47", /volume h-s2 was destroyed without a request/);
    rejected(t, story, "I72", /removed the last writes of b/);
  }
});

test("I72: diverged data is destroyed only on a request for its own volume", (t) => {
  const destroys = (history: Story): Story => changed(history, "h-s1", "destroy", stateOf("sealed", 1), {});
  const released = (volume: string): Story => recovered().history.observe("volumesReleased", FRAMEWORK, { volumes: [volume], retentionMs: 0 });
  accepted(t, destroys(released("h-s1")), "I72");
  rejected(t, destroys(released("h-s2")), "I72", /removed the last writes of a/);
  const full = recovered().history.fault("fullSnapshots", "snapshots/h-s1");
  rejected(t, changed(full, "h-s1", "deleteSnapshot", stateOf("sealed", 1), {}), "I72", /removed the last writes of a/);
});

test("I72: the last copy goes only with its writer's volume, or when it is no longer wanted", (t) => {
  const { copied } = written();
  const destroys = (history: Story): Story => changed(history, "h-s2", "destroy", stateOf("copy", 1), {});
  accepted(t, destroys(changed(written().history, "h-s3", "receive", stateOf("copy", 1), copied)), "I72");
  accepted(t, destroys(written().history.observe("volumesReleased", FRAMEWORK, { volumes: ["h-s1"], retentionMs: 0 })), "I72");
  excused(t, destroys(written().history.observe("copiesWanted", FRAMEWORK, { service: "db", isWanted: false })), /I72: .* no longer wanted/);
  rejected(t, destroys(written().history), "I72", /removed the last copy/);
  const full = written().history.fault("fullSnapshots", "snapshots/h-s2");
  rejected(t, changed(full, "h-s2", "deleteSnapshot", stateOf("copy", 1), {}), "I72", /removed the last copy/);
});

test("I72: a copy with the last writes goes only if it was switched off while its writer was in contact", (t) => {
  const contact = (history: Story): Story => history.observe("agentContact", "master/m1", { agent: "s1" }, { epoch: history.epoch });
  const switchOff = (history: Story): Story => history.observe("copiesWanted", FRAMEWORK, { service: "db", isWanted: false });
  const copied = (): Story => written().history.running("a");
  const destroys = (history: Story): Story =>
    changed(changed(history, "h-s1", "erase", stateOf("writer", 1), {}), "h-s2", "destroy", stateOf("copy", 1), {});
  excused(t, destroys(contact(switchOff(copied()))), /I72: a copy was switched off while/);
  rejected(t, destroys(switchOff(contact(copied()))), "I72", /removed the last writes of a/);
});

test("I72: writes that a recovery has replaced may go with a copy, but only if the copy was switched off", (t) => {
  const destroys = (isWanted) => {
    const { history, copied, all } = written();
    changed(history, "h-s3", "receive", stateOf("copy", 1), all).observe("recoveryRequested", FRAMEWORK, INDEX);
    starts(shown(history, "recovery", "starting", copied["a"], all["a"]), "b", "h-s2", 2, copied);
    changed(history, "h-s1", "restore", stateOf("copy", 2), copied).observe("copiesWanted", FRAMEWORK, { service: "db", isWanted });
    return changed(history, "h-s3", "destroy", stateOf("copy", 1), {});
  };
  accepted(t, destroys(false), "I72");
  rejected(t, destroys(true), "I72", /removed the last writes of a/);
});

test("I73: a lease outlasts the loss of the masters or of the copy, but not of both", (t) => {
  const set = { lineage: "L", generation: 1, keep: KEEP };
  const source = { agentId: "s1", address: "h-s1:6051", volumeId: "v" };
  const leased = (...targets: string[]): Story => {
    const history = calm().joins("s2").running("f", { agent: "s2" });
    history.observe("copyTask", "agent/h-s2", {
      task: "f",
      host: "h-s2",
      instruction: { ...set, action: "follow", source, everySeconds: 1, leaseSerial: 1 },
    });
    history.observe("copyTask", "agent/h-s1", { task: "a", host: "h-s1", instruction: { ...set, action: "write", leaseSeconds: 10 } });
    return starts(history, "a", "h-s1", 1).fault("some", ...targets);
  };
  const ends = (history: Story): Story => history.observe("leaseExpired", "agent/h-s1", { task: "a", host: "h-s1" });
  const expires = (...targets: string[]): Story => ends(leased(...targets).beats("f", 10_000));
  accepted(t, ends(leased("master/m1").killed("f").after(10_000)), "I73");
  rejected(t, expires("master/m1"), "I73", /its copy could renew it/);
  rejected(t, expires("host/h-s2"), "I73", /the framework could renew it/);
  rejected(t, expires("h-s1>h-s2"), "I73", /the framework could renew it/);
  accepted(t, expires("master/m1", "host/h-s2"), "I73");
  accepted(t, expires("master/m1", "h-s1>h-s2"), "I73");
  exempt(t, expires("agent/h-s1"), "I73");
  exempt(t, expires("h-s1>m1"), "I73");
});

test("I74: another host has lately received the instance's data", (t) => {
  const expects = (history: Story, maxAgeMs: number, task = "a"): Story => history.observe("copyExpected", FRAMEWORK, { task, maxAgeMs });
  accepted(t, expects(written().history, 3_000), "I74");
  rejected(t, expects(written().history, 1_000), "I74", /no other host has received the data of a/);
  rejected(t, expects(recovered().history, 3_000, "b"), "I74", /the data of b/);
});

const atRest = (hosts: string[], kept: string[]): Story => written().history.observe("copiesAtRest", FRAMEWORK, { ...INDEX, hosts, kept });

test("I74: a further copy may stay if the status shows it as kept", (t) => {
  excused(t, atRest(["h-s2", "h-s3"], ["h-s3"]), /I74: the status shows/);
});

test("I74: of several copies, the status must show all but one as kept", (t) => {
  rejected(t, atRest(["h-s2", "h-s3"], []), "I74", /has copies on h-s2, h-s3/);
  rejected(t, atRest(["h-s2", "h-s3"], ["h-s4"]), "I74", /shows \[h-s4\] as kept/);
  rejected(t, atRest(["h-s2", "h-s3"], ["h-s2", "h-s3"]), "I74", /has copies on h-s2, h-s3/);
  rejected(t, atRest(["h-s2", "h-s3", "h-s4"], ["h-s3"]), "I74", /has copies on h-s2, h-s3, h-s4/);
});

test("I65: an index may get traffic on another volume with the same lineage", (t) => {
  const { history } = recovered();
  for (const volume of ["h-s1", "h-s2"]) history.observe("volumeServed", FRAMEWORK, { ...INDEX, volume });
  exempt(t, history, "I65");
  rejected(t, history.observe("volumeServed", FRAMEWORK, { ...INDEX, volume: "empty" }), "I65", /on volume empty in place of h-s1/);
});

test("I75: a guest starts beside its holder, and has ended before the next writer starts", (t) => {
  const withGuest = (host: string): Story =>
    starts(calm().joins("s2"), "a", "h-s1", 1).observe("guestStart", `agent/${host}`, { task: "g", holder: "a", host }).after(1_000);
  const holderEnds = (): Story => withGuest("h-s1").observe("writerEnd", "agent/h-s1", { task: "a" });
  const guestEnds = (history: Story): Story => history.observe("guestEnd", "agent/h-s1", { task: "g" });
  accepted(t, guestEnds(holderEnds().after(1_000)), "I75");
  rejected(t, guestEnds(starts(holderEnds(), "b", "h-s2", 2).after(10)), "I75", /g still ran when b started/);
  rejected(t, guestEnds(holderEnds().after(5_000)), "I75", /g has outlasted its holder a/);
  rejected(t, withGuest("h-s2"), "I75", /its holder a had not started/);
});

test("I80: a move stops its instance only after the target's task has pulled its images", (t) => {
  const instruction = { action: "follow", lineage: "L", generation: 1, images: [{ reference: "app", isCached: true }] };
  const follows = (history: Story): Story => history.observe("copyTask", "agent/h-s2", { task: "db_.copy-1", host: "h-s2", instruction }).after(10);
  const pulls = (history: Story, host = "h-s2"): Story => history.observe("imagePulled", `agent/${host}`, { host, reference: "app" }).after(10);
  const stops = (history: Story, kind = "move", images = ["app"]): Story =>
    history.observe("transferShown", FRAMEWORK, { service: "/db", index: 0, id: "m", kind, stage: "stopping", toHost: "h-s2", images });
  untested(t, stops(follows(calm()), "move", []), "I80");
  accepted(t, stops(pulls(follows(calm()))), "I80");
  rejected(t, stops(follows(pulls(calm()))), "I80", /before h-s2 had the image app/);
  rejected(t, stops(pulls(follows(calm()), "h-s1")), "I80", /before h-s2 had the image app/);
  untested(t, stops(follows(calm()), "recovery"), "I80");
});
