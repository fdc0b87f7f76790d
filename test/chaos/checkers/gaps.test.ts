import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, excused, rejected } from "../verdicts.ts";

function probes(story, count, isServed) {
  for (let sent = 0; sent < count; sent += 1) story.after(500).observe("serviceProbe", "operator/probe", { startedAt: story.now, isServed });
  return story;
}

/** A client is served for 10 s, and then fails for 10 s. m2 then leads, and records this gap. */
function outage(durationMs, uncertainMs = 0, addFaults = (story) => story) {
  const story = probes(addFaults(probes(calm(), 20, true)), 20, false).failsOver("m2", "1-20");
  const leadership = { epoch: "1-20", gaps: [{ fromMs: -durationMs, uncertainMs, toMs: 0 }] };
  return probes(story.commit({ table: "leader", id: "1", leadership }), 1, true);
}

test("I88: a gap that is shorter than the client's outage is found", (t) => {
  accepted(t, outage(10_000), "I88");
  rejected(t, outage(420), "I88", /not served for \d+ ms that no recorded gap includes/);
});

test("I88: a gap in which the client was served is found, unless its bounds allow that", (t) => {
  rejected(t, outage(15_000), "I88", /in which a client was served/);
  accepted(t, outage(15_000, 6_000), "I88");
});

test("I88: a clock that was set excuses only a leader that missed its predecessor's end", (t) => {
  const setClock = (story) => story.fault("jumpWallClock", "master/m2");
  excused(
    t,
    outage(420, 0, (story) => setClock(story).fault("stopMaster", "master/m2")),
    /wall clock was set/,
  );
  rejected(t, outage(420, 0, setClock), "I88", /not served/);
});

test("I88: a bad link excuses the client's failures only while it lasts", (t) => {
  const losePackets = (story) => story.fault("lose-packets", "link/agent/a1~master/m1");
  excused(t, outage(420, 0, losePackets), /own link/);
  rejected(
    t,
    outage(420, 0, (story) => losePackets(story).over("lose-packets")),
    "I88",
    /not served/,
  );
});
