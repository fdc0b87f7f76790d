import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested, verdictOn } from "../verdicts.ts";

const ACTOR = "framework/services";
const SUBJECT = "service//db";

/** The first letter of the id gives the event: `p` for a problem, and `r` for a recovery. A repeated id keeps its time. */
function receive(history, ids, more = {}) {
  for (const id of ids.split(" ")) {
    const createdAt = history.events.find(({ op, value }) => op === "alertReceived" && value.id === id)?.value.createdAt ?? history.now;
    const event = id.startsWith("p") ? "problem" : "recovery";
    history.observe("alertReceived", ACTOR, { channel: "ops", term: "0-1", id, event, subjects: [SUBJECT], createdAt, isStored: true, ...more });
  }
  return history;
}

const settle = (history, ...channels) => history.observe("alertsSettled", ACTOR, { channels });
const restore = (history) => history.restored(history.revision).after(1);
const fullStore = () => calm().fault("frameworkStoreFull", "etcd").over("frameworkStoreFull", "etcd");
const outage = (history, on) => history.observe("serviceOutage", ACTOR, { service: "/db", on });
const outcomeOf = ({ events }) => verdictOn(events, "I76").outcome;

test("I76: problems and recoveries alternate, and a repeated id is not a second incident", (t) => {
  untested(t, calm(), "I76");
  accepted(t, settle(receive(calm(), "p1 p1 r1 p2 r2"), "ops"), "I76");
  rejected(t, receive(calm(), "p1 p2"), "I76", /service\/\/db as a second incident/);
  rejected(t, receive(calm(), "r1"), "I76", /which was not open/);
  rejected(t, receive(calm(), "p1 r1 r2"), "I76", /which was not open/);
});

test("I76: a notification is given up only after its channel has received a substitute", (t) => {
  const substituted = (channel) => calm().observe("alertSubstituted", ACTOR, { channel, id: "p1" });
  accepted(t, receive(substituted("ops"), "p1", { isRefused: true }), "I76");
  rejected(t, receive(substituted("chat"), "p1", { isRefused: true }), "I76", /given up without a substitute/);
});

test("I76: a service in the notification of a host opens no incident, but the host does", (t) => {
  const ofHost = () => receive(calm(), "p1", { subjects: ["host/a", SUBJECT] });
  accepted(t, receive(ofHost(), "p2"), "I76");
  rejected(t, receive(ofHost(), "p2", { subjects: ["host/a"] }), "I76", /host\/a as a second incident/);
});

test("I76: a host that takes no new tasks is reported again only when it is lost", (t) => {
  const lost = { subjects: ["host/a"] };
  const impaired = { ...lost, impaired: ["host/a"] };
  accepted(t, receive(receive(calm(), "p1", impaired), "p2", lost), "I76");
  rejected(t, receive(receive(calm(), "p1", lost), "p2", impaired), "I76", /second incident/);
  rejected(t, receive(calm(), "p1 p2", impaired), "I76", /second incident/);
});

test("I76: a recovery comes without its problem only after a burst of ten notifications", (t) => {
  accepted(t, receive(calm(), "p1 r1 p2 r2 p3 r3 p4 r4 p5 r5 r6"), "I76");
  rejected(t, receive(calm(), "p1 r1 p2 r2 p3 r3 p4 r4 r5"), "I76", /which was not open/);
});

test("I76: a restore excuses a second incident and a missing recovery only for a problem from before it", (t) => {
  accepted(t, receive(restore(receive(calm(), "p1")), "p2"), "I76");
  accepted(t, settle(restore(receive(calm(), "p1")), "ops", "chat"), "I76");
  rejected(t, receive(restore(calm()), "p1 p2"), "I76", /second incident/);
  rejected(t, settle(receive(restore(calm()), "p1"), "ops"), "I76", /ops got no recovery/);
});

test("I76: only a full store allows a notification that is not stored, and only that one may be reported again", (t) => {
  accepted(t, receive(receive(fullStore(), "p1", { isStored: false }), "p2"), "I76");
  rejected(t, receive(calm(), "p1", { isStored: false }), "I76", /sent before it was stored/);
  rejected(t, receive(fullStore(), "p1 p2"), "I76", /second incident/);
});

test("I76: each channel gets every notification, in order", (t) => {
  const toChat = (ids) => settle(receive(receive(calm(), "p1 r1"), ids, { channel: "chat" }), "ops", "chat");
  accepted(t, toChat("p1 r1"), "I76");
  rejected(t, toChat("r1 p1"), "I76", /reached chat after a later notification/);
  rejected(t, toChat("p1"), "I76", /recovery of service\/\/db never reached chat/);
});

test("I76: a term repeats at most one answered notification, unless the store was full", (t) => {
  const again = (history, ids) => receive(history, ids, { term: "0-2" });
  accepted(t, again(receive(calm(), "p1 r1"), "r1"), "I76");
  accepted(t, again(receive(receive(calm(), "p1"), "r1", { isUnanswered: true }), "p1 r1"), "I76");
  accepted(t, again(receive(fullStore(), "p1 r1"), "p1 r1"), "I76");
  rejected(t, again(receive(calm(), "p1 r1"), "p1 r1"), "I76", /term 0-2 repeated 2 notifications/);
});

test("I76: a late delivery of a replaced term counts as a repetition by its successor", (t) => {
  const first = () => receive(receive(calm(), "p1", { term: "0-8" }), "p1", { term: "0-9" });
  const late = (ids) => receive(receive(first(), ids, { term: "0-10" }), ids, { term: "0-9" });
  accepted(t, late("r1"), "I76");
  rejected(t, late("r1 p2"), "I76", /term 0-10 repeated 2 notifications/);
});

test("I76: an outage that outlasts the faults by two minutes must be reported", (t) => {
  const lasting = (ms, meanwhile = (history) => history) => {
    const history = outage(calm(), true).after(200_000).observe("phase", "nemesis", { name: "healed" });
    return outage(meanwhile(history).after(ms), false);
  };
  t.is(outcomeOf(lasting(119_000)), "untested");
  t.is(outcomeOf(lasting(121_000, (history) => receive(history, "p1"))), "held");
  rejected(t, lasting(121_000), "I76", /outage of \/db was not reported/);
});

test("I76: a service is resolved only while its framework knows of a running instance", (t) => {
  const resolved = (...updates) => {
    const history = receive(outage(calm(), true), "p1");
    for (const [framework, state] of updates) history.observe("update", ACTOR, { framework, task: "db.1", agent: "s1", state, uuid: "" });
    return receive(history, "r1");
  };
  t.is(outcomeOf(resolved(["services", "TASK_RUNNING"], ["f1", "TASK_UNKNOWN"])), "held");
  rejected(t, resolved(["services", "TASK_RUNNING"], ["services", "TASK_FAILED"]), "I76", /resolved while no instance ran/);
});

test("I76: in a stable cluster, a host that is down for 26 s has an open problem", (t) => {
  const subjects = ["host/a"];
  const reach = (history, reachedBy) =>
    history.observe("hostReachability", "nemesis", { host: "a", reachedBy, canSend: reachedBy.length > 0, isAgentRunning: true });
  const down = (ms) => reach(calm().after(2_000).observe("hostEpisodes", ACTOR, { on: true }), []).after(ms);
  const back = (history) => reach(history.after(10_000), ["m1"]);
  const reported = (ms) => settle(receive(back(receive(down(ms), "p1", { subjects })), "r1", { subjects }), "ops");
  t.is(outcomeOf(reported(20_000)), "held");
  t.is(outcomeOf(settle(back(down(15_000)), "ops")), "untested");
  rejected(t, reported(27_000), "I76", /a is down, but has no open problem/);
  const onlyImpaired = receive(down(20_000), "p1", { subjects, impaired: subjects });
  rejected(t, settle(receive(back(onlyImpaired), "r1", { subjects }), "ops"), "I76", /a is down, but has no open problem/);
  rejected(t, settle(back(receive(down(20_000), "p1 r1", { subjects })), "ops"), "I76", /a is down, but has no open problem/);
});
